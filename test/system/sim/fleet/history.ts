/** The calls of a fleet's users and their results, which the checkers hold against the logs. */
import type { LastTerm } from '../../../../src/fleet/index.js'
import type { LifecycleHistory } from './lifecycle/history.js'
import type { MessageHistory } from './messages/history.js'
import type { Run } from './retries/history.js'

/** A term of an entity, as one process knows it. */
export interface KnownTerm {
  readonly entity: string
  readonly term: bigint
  readonly life: string
}

/** A call of `send`. Its place in the history is the value of its record. */
export interface Write extends KnownTerm {
  outcome: 'unknown' | 'acked' | 'refused'
}

/** A call of `start`. */
export interface Start extends KnownTerm {
  readonly last: LastTerm | undefined
  /** The high watermark of the entity's partition at the call. */
  readonly readableBelow: bigint
}

/** A call of `finish` that returned. */
export interface Finish extends KnownTerm {
  readonly note: string | undefined
}

/** A call of `update`. `began` and `ended` are numbers of events. */
export interface UpdateCall {
  readonly entity: string
  readonly life: string
  /** `keep` changes nothing, and forces a write by an id or a record. */
  readonly kind: 'change' | 'read' | 'keep' | 'throw'
  readonly id: string | undefined
  readonly began: number
  ended?: number
  /** True wall times. */
  readonly calledAt: number
  ranAt?: number
  endedAt?: number
  /** When its function ran, the clocks of brokers differed, and so did those of members. */
  hadNoClock?: boolean
  outcome: 'unknown' | 'answered' | 'rejected'
  /** How often its function has run. */
  runs: number
  /** The state that its answer, or the error of its function, showed. */
  saw?: readonly number[]
}

/** A call of `forget`. `ended` is set only if it resolved. */
export interface Forget {
  readonly entity: string
  readonly member: string
  readonly began: number
  ended?: number
}

export interface FleetHistory extends MessageHistory, LifecycleHistory {
  /** Counts the beginnings and ends of updates and of `forget`, which orders them. */
  events: number
  readonly updates: UpdateCall[]
  readonly writes: Write[]
  readonly starts: Start[]
  readonly finishes: Finish[]
  readonly forgets: Forget[]
  readonly runs: Run[]
  /** By producer id, the true wall times at which brokers were done with its EndTxn requests. */
  readonly transactionEnds: Map<bigint, number[]>
  /** Found while the seed runs. */
  readonly violations: string[]
}
