/** Everything that the checker knows of a run. All times are ms since 1970 on the machine's true clock, which brokers and processes share. */
import type { Outcome } from '../../../support/raw-log.js'
import type { FaultKind } from '../schedule.js'
import type { Answer, Attempt, Placement } from '../wallets/workload.js'
import type { Stream } from '../workload.js'

export interface RunOptions {
  readonly minutes: number
  readonly seed: number
  readonly leaseMs: number
  readonly transactionVersion: 0 | 2
  readonly hasEagerCleaner: boolean
  /** That of the wallets. */
  readonly placement: Placement
  readonly hasOnlyWallets: boolean
  /** Whether messages and timers change the wallets, instead of calls over HTTP. The wallets then run alone, by partition. */
  readonly hasTransfers: boolean
  /** Whether callers use the methods and reads of a definition. The wallets then run alone, by partition. */
  readonly hasCalls: boolean
  /** Whether members set `exitNotice` and crash, in place of their other faults. */
  readonly hasCrashes?: boolean
}

export interface Evidence extends RunOptions {
  readonly streams: readonly Stream[]
  readonly wallets: readonly string[]
  /** When the last fault had ended. */
  readonly healedAt: number
  /** When the reading of the logs began. The journals were read after the logs. */
  readonly readAt: number
  /** In the order of offsets within each partition. */
  readonly records: readonly LogRecord[]
  /** What Java's `read_committed` consumer found in the wallets' topics. */
  readonly consumed: readonly Consumed[]
  /** What it read there while they were written, with the records that the cleaner removed later. Only by partition. */
  readonly followed: readonly Followed[]
  /** In the order of writing within each process. */
  readonly journal: readonly Entry[]
}

/** Bytes are Latin-1 strings, which JSON keeps. */
export interface LogRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly at: number
  readonly key: string
  readonly value: string
  readonly termHeader?: string | undefined
  readonly exitedHeader?: string | undefined
  /** Producer id and epoch of the batch, which the broker has checked. */
  readonly token: string
  readonly outcome: Outcome
}

export type Consumed = Pick<LogRecord, 'topic' | 'key' | 'value'>

/** Java's consumer does not show a batch's producer, so `term` and `token` are those of the record's headers. */
export interface Followed extends Consumed, Pick<LogRecord, 'partition' | 'at' | 'token'> {
  readonly offset: string
  readonly term: string
}

/** Counts of the state topic's committed records since the last sample. A record that came and went in between is missed. */
export interface Sample {
  readonly removed: number
  readonly idRecords: number
  readonly idTombstones: number
}

/** A fault hits everything that a member owns, or some streams, or a broker. */
export interface Target {
  readonly member?: string
  readonly streams?: readonly string[]
  readonly detail?: string
  /** When no pod ran. */
  readonly allDown?: { readonly from: number; readonly until: number }
  /** The keys of the messages that a stale broker has as pending, while another broker has no trace of them. */
  readonly cameBack?: readonly string[]
  /** How many of them the owners reported as stopped, which shows that they read the stale copy. */
  readonly stopped?: number
  /** The members of a move that was requested, and did not complete. */
  readonly unfinished?: { readonly from: string | undefined; readonly to: string }
}

export type Note =
  | { readonly event: 'tried'; readonly id: string; readonly stream: string }
  | { readonly event: 'acknowledged'; readonly id: string; readonly offset: number }
  | { readonly event: 'rejected'; readonly id: string; readonly code: string }
  | {
      readonly event: 'watched'
      readonly stream: string
      readonly state: string
      readonly owner?: string | undefined
      readonly term?: number | undefined
    }
  | ({
      readonly event: 'fault'
      readonly kind: FaultKind
      readonly beganAt: number
      readonly failure?: string
    } & Target)
  | ({ readonly event: 'called' } & Attempt)
  | ({ readonly event: 'answered' } & Pick<Attempt, 'id' | 'attempt' | 'wallet'> & Answer)
  | ({ readonly event: 'sampled' } & Sample)
  | { readonly event: 'cleaned'; readonly topic: string; readonly removed: number }
  | { readonly event: 'outlived'; readonly id: string }
  | { readonly event: 'killed'; readonly member: string }
  | { readonly event: 'crashed'; readonly message: string }
  | { readonly event: 'logged'; readonly message: string }

export type Entry = Note & { readonly process: string; readonly at: number }
export type EntryOf<Event extends Note['event']> = Extract<Entry, { event: Event }>

export function entriesOf<Event extends Note['event']>(journal: readonly Entry[], event: Event): EntryOf<Event>[] {
  return journal.filter((entry): entry is EntryOf<Event> => entry.event === event)
}

export function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): ReadonlyMap<string, readonly T[]> {
  const groups = new Map<string, T[]>()
  for (const item of items) {
    const group = groups.get(keyOf(item)) ?? []
    group.push(item)
    groups.set(keyOf(item), group)
  }
  return groups
}

export function* neighbours<T>(items: readonly T[]): Generator<readonly [earlier: T, later: T]> {
  for (const [index, later] of items.entries()) {
    const earlier = items[index - 1]
    if (earlier !== undefined) yield [earlier, later]
  }
}
