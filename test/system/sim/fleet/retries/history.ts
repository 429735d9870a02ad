/** The functions that have run in the world `retries`, and which of those runs the raw log says have taken effect. */
import { committedIn, textOf } from '../ledger.js'
import { effectsTopic } from '../names.js'
import type { FleetWorld } from '../world.js'
import type { DispatcherLife } from './life.js'

/** `old` lacks the migration and the method `greet`. `reversible` has the migration with `down`, and `final` without. */
export type Release = 'old' | 'reversible' | 'final'

export type Gate = 'pause' | 'resume'

/** The input of a message or a named timer. */
export interface Parcel {
  readonly number: number
  readonly entity: string
  readonly by: 'deliver' | 'greet' | 'timer'
  readonly endpoint: 'sound' | 'flaky' | 'dead' | 'hanging' | 'in an outage' | 'throttled'
  /** Without it, the method is synchronous. */
  readonly callMs?: number
}

/** One run of a method or of `giveUp`. Its place in the history is its number. Times are true wall times. */
export interface Run {
  readonly number: number
  readonly kind: 'post' | 'attempt' | 'giveUp'
  readonly entity: string
  readonly life: DispatcherLife
  readonly term: bigint
  /** Those that a `post` sends, or the one that is received. */
  readonly parcels: readonly Parcel[]
  readonly isAsync: boolean
  /** The runs and the note that the state had. */
  readonly saw: readonly number[]
  readonly sawNote: number | null
  /** The note that it leaves. The old shape has no place for one. */
  readonly note: number | null
  readonly at: number
  endedAt?: number
  /** It has thrown an error of its own. */
  hasThrown?: boolean
  /** The `afterMs` with which it has postponed its parcel. */
  postponedMs?: number
  /** A `post` may pause its entity, or resume it with `retryNow`. */
  readonly gate?: Gate | undefined
}

export const nameOf = ({ number, kind, parcels, entity }: Run): string =>
  `run ${number} (${kind} of [${parcels.map((parcel) => parcel.number)}] in ${entity})`

/** The runs of one entity are in the order of its turns. */
export function committedRuns({ logs, history }: FleetWorld): readonly Run[] {
  logs.gather()
  return committedIn(logs.of(effectsTopic, 0))
    .toSorted((one, next) => Number(one.offset - next.offset))
    .flatMap(({ value }) => history.runs[Number(textOf(value))] ?? [])
}

export function sentBy(runs: readonly Run[]): readonly Parcel[] {
  return runs.flatMap(({ kind, parcels }) => (kind === 'post' ? parcels : []))
}

/** The attempts of a parcel, and the runs of `giveUp` for it. */
export function runsFor({ number }: Parcel, runs: readonly Run[]): readonly Run[] {
  return runs.filter(({ kind, parcels }) => kind !== 'post' && parcels[0]?.number === number)
}
