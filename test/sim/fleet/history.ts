/** The calls of a fleet's users and their answers, which the checkers hold against the logs. */
import type { LastTerm } from '../../../src/fleet/index.js'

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

export interface FleetHistory {
  readonly writes: Write[]
  readonly starts: Start[]
  readonly finishes: Finish[]
  readonly forgets: { readonly entity: string; readonly member: string }[]
  /** Found while the seed runs. */
  readonly violations: string[]
}
