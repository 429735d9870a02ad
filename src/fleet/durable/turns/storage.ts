/** What the updates of an entity need from Kafka. A member of a fleet provides it, and so does `fakeEntity`. */
import type { PreparedSend } from '../../../client/internals.js'
import type { WriteClocks } from '../../../format/fleet/state.js'
import type { StoredTimer } from '../../../format/fleet/timers.js'
import type { Sendable } from '../../../index.js'
import type { EntityNames } from './encoding.js'
import type { LoadedIds } from './remembered-ids.js'

export interface LoadedState {
  readonly value: Uint8Array
  readonly shape: number
  readonly ids: LoadedIds
}

export interface LoadedEntity {
  /** Undefined if the entity has no state. */
  readonly state: LoadedState | undefined
  /** Undefined if the entity has no record of named timers. */
  readonly timers: readonly StoredTimer[] | 'void' | undefined
}

/** A record for the entity's partition of the state topic. */
export interface StateRecord {
  /** The number of an id record, or `timers` for the record of named timers. Undefined for the entity's own record. */
  readonly number?: number | 'timers'
  readonly value: string | Uint8Array | null
  readonly stateHeader?: string | undefined
}

/** It serves one entity for one term. */
export interface EntityStorage {
  readonly names: EntityNames
  /**
   * Reads what earlier terms and this one have committed. It may leave out ids that had expired at `calledAt`, in
   * monotonic ms. It may leave the id records unread if all their calls have deadlines before `deadline`.
   */
  load(calledAt: number, deadline?: number): LoadedEntity | Promise<LoadedEntity>
  /** False while a load would wait for the first read of its partition. */
  readonly isIndexed?: boolean
  /** The size of the stored state. Undefined if only a request to Kafka could tell. */
  readonly knownBytes?: number | undefined
  /** Reads the answers in an id record, by id. Only the entities of definitions need it. */
  answersIn?(record: number): Promise<ReadonlyMap<string, string | undefined>>
  /** The times that a write stores with its ids, so that a later owner can date them. */
  clocks(): WriteClocks | undefined
  /**
   * The brokers' time, in ms since 1970.
   * @throws `CONFIG` if the entity cannot have named timers; `TOPIC` without that time
   */
  timersNow(): number
  /** Whether `timersNow` may be far too high. */
  readonly isTimeInDoubt?: boolean
  /** The record that ends the pause of the entity's first message. */
  wake?(): Sendable
  /** Call it when a turn has forgotten the entity, and has not woken its messages. */
  trackForgotten?(): void
  /** Checks and copies records of the user. @throws `CONFIG` */
  prepare(records: Sendable): readonly PreparedSend[]
  /** Commits all records in one transaction, which begins after this call. Without any, it only checks the token. */
  commit(state: readonly StateRecord[], sends: readonly PreparedSend[]): Promise<unknown>
}
