/** Names, sizes and messages of the workload of transfers between wallets. */
import type { Wallet } from '../wallets/workload.js'

/** The name of the topic, of its set of shards and of its consumer group. */
export const feedTopic = 'transfers'
export const feedPartitions = 4

export const transfersIdMs = 10_000
/** Longer than `idMs`, than each timer, and than the state topic keeps tombstones. */
export const outageMs = 25_000
export const longestTimerMs = 20_000

/** The JSON value of a record of the feed. A step whose delay is above 0 is a timer. */
export interface Order {
  readonly from: string
  readonly to: string
  readonly amount: number
  readonly afterMs: { readonly debit: number; readonly credit: number }
}

/** The body of a message. */
export interface Step extends Order {
  readonly id: string
  readonly step: 'debit' | 'credit'
}

/** The JSON value of a record of the ledger. The key is the wallet. A refusal leaves the state as it is. */
export type Posting =
  | ({ readonly id: string; readonly step: Step['step']; readonly change: number } & Wallet)
  | { readonly id: string; readonly step: 'refusal' }

/** A transfer is known by its place in the feed, so an order that the producer has written twice is two transfers. */
export function transferIdOf(partition: number, offset: string | bigint): string {
  return `${partition}@${offset}`
}

/** The exit code of a pod whose `receive` has ended it. */
export const killedByMessage = 66

/** The first one comes after half a minute of orders, and then one every five minutes. */
export function isKiller({ id, step }: Step): boolean {
  const [partition, offset] = id.split('@').map(Number)
  return step === 'debit' && partition === 0 && (offset ?? 0) % 3_000 === 300
}
