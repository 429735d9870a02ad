/** Names, sizes and messages of the workload of durable wallets. */
import { topics } from '../workload.js'

export const walletFleet = 'wallets'
export const wallets: readonly string[] = Array.from({ length: 30 }, (_, index) => `wallet-${index}`)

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
  readonly owner: string
  readonly ownerProcess: string
}

/** An attempt that has `failed` is said to have no effect. */
export type Answer = Served | { readonly result: 'failed' | 'unknown'; readonly reason: string }

/** The JSON value of a record of the ledger, with the state that the change left. The key is the wallet. */
export interface Booking extends Wallet {
  readonly id: string
  readonly attempt: number
  /** Negative for a debit. */
  readonly change: number
}
