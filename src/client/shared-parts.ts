/** The parts of one client that fleets, lease stores and metrics borrow. They get them through `internals.ts`. */

import { coordinationError } from '../base/errors.js'
import type { TestTime } from '../base/test-time.js'
import type { Role } from '../format/names.js'
import type { AskOptions, Question } from '../options/call-options.js'
import type { LeaseAges } from '../roles/observe/lease-ages.js'
import type { Leadership } from '../roles/term/leadership.js'
import type { Services } from '../services/services.js'

export interface FleetStats {
  readonly fleet: string
  readonly isHealthy: boolean
  readonly entities: number
  /** The owned partitions. Absent unless this process takes partitions. */
  readonly partitions?: number | undefined
  /** Entities and shards of members whose lease has expired. */
  readonly orphans: number
  readonly unservedMs: number
  /** These are absent until the process has joined. */
  readonly load?: number
  readonly isSaturated?: boolean
  readonly isStranded?: boolean
  /** These are absent unless the fleet is durable. */
  readonly indexedKeys?: number | undefined
  readonly cachedBytes?: number | undefined
  /** Absent unless this process takes partitions. */
  readonly messages?: MessageStats | undefined
}

/** The messages to the entities of a member's partitions. */
export interface MessageStats {
  /** The number of pending messages, with the timers that are not due. */
  readonly pending: number
  /** For how long the oldest due message has been due, or 0. */
  readonly overdueMs: number
  /** The number of entities whose next message keeps failing, and the names of the first ten. */
  readonly stuck: number
  readonly stuckEntities: readonly string[]
  /** The number of entities whose next message waits by the retry policy or by `turn.postpone`. */
  readonly paused: number
  /** The fullest ten of them, while all hold half of the messages at which feeds stop. */
  readonly crowding: readonly { readonly entity: string; readonly due: number }[]
  /** The number of entities whose next message waits or runs as a suspect of having ended a process. */
  readonly suspects: number
  /** The number of messages that have come back below the message watermark. */
  readonly stopped: number
}

/** Gets the time that it may take in ms, if the caller of `close` named one. It must not reject. */
export type Closer = (timeoutMs: number | undefined) => Promise<void>

/** A fleet of which the client is a member, or which it is joining. */
export interface JoinedFleet {
  readonly name: string
  readonly leave: Closer
  /** It is cheaper than `stats`. */
  isHealthy(): boolean
  stats(): FleetStats
}

export interface ClientInternals {
  /** Only `testEntities` sets it, before the client joins a fleet. */
  testTime?: TestTime
  readonly services: Services
  /** Only for statuses that are shown. No decision may rest on the brokers' clocks. */
  readonly leaseAges: LeaseAges
  /** Aborts with `CLOSED` once the closers have settled. */
  readonly closing: AbortSignal
  /** Campaigns for a member's role until it is won. Throws as `CoordinationClient.acquire`. */
  acquire(role: Role, signal: AbortSignal, exitNotice: boolean): Promise<Leadership>
  /** Runs a query within the caller's time, as `describe` does. `what` names the call in the error. */
  ask<T>(options: AskOptions, what: string, question: Question<T>): Promise<T>
  /** Lets `close` await `closer` before it resigns any role. Returns how to undo that. */
  onClose(closer: Closer): () => void
  /**
   * Those with calls to entities that have no outcome yet. A shutdown awaits these calls before it closes the client.
   */
  readonly busyCallers: Set<{ untilCallsEnd(): Promise<unknown> }>
  /** Set when the shutdown begins that wait. A later call would be cut off with an unknown outcome. */
  refusesCalls: boolean
  /** Returns how to undo the registration. */
  registerFleet(fleet: JoinedFleet): () => void
  /** Leaves all fleets for good, as the first step of a shutdown. */
  leaveFleets(timeoutMs: number): Promise<void>
  /** Whether `leaveFleets` was called. No fleet may be joined after that. */
  isShuttingDown(): boolean
  /** As `CoordinationClient.close`, but the closers and the roles share `timeoutMs`. Never rejects. */
  closeWithin(timeoutMs: number): Promise<void>
  /** The fleets of which the client is a member, for the metrics. */
  fleets(): readonly FleetStats[]
}

const internals = new WeakMap<object, ClientInternals>()

/** Called once, by the constructor of the client. */
export function lendInternals(client: object, lent: ClientInternals): void {
  internals.set(client, lent)
}

/** @throws `CONFIG` for anything that the constructor of this copy of the package did not make. */
export function internalsOf(client: object): ClientInternals {
  const lent = internals.get(client)
  if (lent === undefined) {
    throw coordinationError(
      'CONFIG',
      'client is not a CoordinationClient from this copy of the package; if two copies are installed, import both classes from one',
      { option: 'client' },
    )
  }
  return lent
}
