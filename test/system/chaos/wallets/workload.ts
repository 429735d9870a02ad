/** Names, sizes and messages of the workload of durable wallets. */
import { topics } from '../workload.js'

export const walletFleet = 'wallets'

export type Placement = 'count' | 'partition'

/** By partition there are so many that most calls find their wallet idle. */
export function walletsOf(placement: Placement): readonly string[] {
  return Array.from({ length: placement === 'partition' ? 300 : 30 }, (_, index) => `wallet-${index}`)
}

/**
 * Porcupine's memory grows with the square of one wallet's history, so the wallets are hot one after another. The id
 * records of one that has cooled are left to the sweep.
 */
export function hotWalletOf(wallets: readonly string[]): string {
  return wallets[Math.floor(Date.now() / 60_000) % wallets.length] ?? ''
}

/** Three pods get unequal shares of these. */
export const partitionShards: readonly string[] = Array.from({ length: 8 }, (_, index) => `/@state/${index}`)

/** The options in which the pods of a run may differ. */
export interface Profile {
  readonly placement: Placement
  readonly idleMs: number
  readonly cache?: keyof typeof cacheBytes
  /** Whether the fleet has `start` and `finish`. A partition then ends in another way. */
  readonly hasHooks?: boolean
}

/** The small cache has three pages for up to eight partitions, so it drops values all the time. */
export const cacheBytes: Readonly<Record<'no' | 'a small' | 'the default', number | undefined>> = {
  no: 0,
  'a small': 200_000,
  'the default': undefined,
}

/** Quiet wallets go idle now and then, and are loaded again from the compacted log. */
export const countProfile: Profile = { placement: 'count', idleMs: 2_000 }

export const partitionProfiles: readonly Profile[] = [
  { placement: 'partition', idleMs: 100, cache: 'no' },
  // The hot wallet is loaded again before the marker of its last commit is written.
  { placement: 'partition', idleMs: 0, cache: 'the default' },
  { placement: 'partition', idleMs: 1_000, cache: 'a small', hasHooks: true },
]

export const walletTopics: { readonly state: string; readonly ledger: string } = {
  state: `${topics.fleet}-${walletFleet}`,
  /** Has one record for each debit and credit, and is never compacted. */
  ledger: 'ledger',
}

/** The library's topics in a run of chaos. */
export const compactedTopics: readonly string[] = [topics.coordination, topics.fleet, walletTopics.state]

export const idMs = 60_000
/** No function of a call runs later than this after the first attempt, so no repeat meets an id that may have expired. */
export const repeatMs: number = idMs - 5_000

export interface Wallet {
  readonly balance: number
  /** Counts the debits and credits. */
  readonly version: number
}

export const initialWallet: Wallet = { balance: 100, version: 0 }

export interface Call {
  /** A read gives it to the journal only, because an update with an id always writes. */
  readonly id: string
  readonly wallet: string
  readonly kind: 'debit' | 'credit' | 'read'
  readonly amount: number
  readonly isAsync: boolean
  /** How the function refuses a debit. An id remembers a returned answer, and no throw. */
  readonly refusal: 'refused' | 'thrown'
  /** On the machine's true clock. */
  readonly notAfter: number
  /** Such a call of a method has no id of the caller's, so only the library may repeat it. */
  readonly isPlain?: boolean
}

export interface Attempt extends Call {
  /** From 0. */
  readonly attempt: number
}

/** What the wallet's function said, and the state that it left. */
export interface Verdict extends Wallet {
  readonly result: 'done' | 'refused' | 'thrown'
}

export interface Served extends Verdict {
  /** False if the answer was remembered. */
  readonly hasRun: boolean
  /** Of a method's remembered answer, it is the member that ran the method. */
  readonly owner: string
  readonly ownerProcess: string
  readonly cache?: Profile['cache']
}

/** An attempt that has `failed` is said to have no effect. */
export type Answer = Served | { readonly result: 'failed' | 'unknown'; readonly reason: string }

/** The JSON value of a record of the ledger, with the state that the change left. The key is the wallet. */
export interface Booking extends Wallet {
  readonly id: string
  /** A method does not know it, because all attempts with one id must have one input. */
  readonly attempt?: number | undefined
  /** Negative for a debit. */
  readonly change: number
}
