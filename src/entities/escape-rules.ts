/** What follows when the library's error of an inner call escapes its method. Pure. */
import { isCoordinationError } from '../base/errors.js'
import type { Sequel } from '../fleet/durable/methods.js'
import { isOfOutage } from '../fleet/messages/attempt-rules.js'

/** `slow`: a living owner runs or queues the call. `outage`: it has no living owner, Kafka is away, or this process stops. */
export type Obstacle = 'slow' | 'outage' | 'other'

/** An inner call, as its run remembers it. */
export interface InnerCall {
  readonly origin: string
  /** Equal calls have the same digest. */
  readonly digest: string
  readonly target: string
  /** `none` for a read, or after a failure without an effect. */
  effect: 'none' | 'possible' | 'committed'
  isOpen: boolean
  /** The last two findings of the probes of its owner. */
  findings: readonly Obstacle[]
  isProbing?: boolean
  hasTimedOut?: boolean
  /** `begun` is the number of inner calls that the run had begun by then. */
  failure?: { readonly error: unknown; readonly begun: number }
}

type CallTest = (call: InnerCall) => boolean
const isCommitted: CallTest = ({ effect }) => effect === 'committed'

/** Undefined if no inner call has failed with this error of the library. */
export function sequelOf(calls: readonly InnerCall[], error: unknown): Sequel | undefined {
  const failed = calls.find(({ failure }) => failure?.error === error)
  if (failed?.failure === undefined || !isCoordinationError(error)) return undefined
  const obstacle = obstacleOf(failed)
  const usesAttempt = obstacle === 'slow' || (obstacle === 'other' && !isOfOutage(error))
  if (undoes(calls, failed.failure.begun)) return { usesAttempt, hasNewIds: true, repeatsCall: false }
  if (obstacle === 'slow') return { usesAttempt, hasNewIds: false, repeatsCall: false }
  if (obstacle === 'outage') return { usesAttempt, hasNewIds: false, repeatsCall: !mayHaveUndone(calls) }
  return { usesAttempt, hasNewIds: usesAttempt, repeatsCall: false }
}

/** An owner that has come since the last probe but one has had no time to be slow. */
function obstacleOf({ findings, isProbing, hasTimedOut, failure }: InnerCall): Obstacle {
  if ([failure?.error, Object(failure?.error).cause].some((one) => isCoordinationError(one, 'CLOSED'))) return 'outage'
  if (failure !== undefined && !hasTimedOut) return 'other'
  return isProbing || findings.includes('outage') ? 'outage' : (findings.at(-1) ?? 'other')
}

/** Whether a call from `begun` on changes an entity that an earlier call has changed, and repeats no failed call. */
export function undoes(calls: readonly InnerCall[], begun: number, changes: CallTest = isCommitted): boolean {
  const before = calls.slice(0, begun)
  const changed = new Set(before.map((one) => changes(one) && one.target))
  const failed = new Set(before.map(({ failure, digest }) => failure && digest))
  return calls.slice(begun).some((one) => changes(one) && changed.has(one.target) && !failed.has(one.digest))
}

/** Whether this run, or a method that it has called, may have undone a call. A repeat would skip that call. */
function mayHaveUndone(calls: readonly InnerCall[]): boolean {
  const committed = new Set(calls.map(({ effect, digest }) => effect === 'committed' && digest))
  const failures = new Set(calls.map(({ failure, digest }) => (committed.has(digest) ? undefined : failure?.begun)))
  const hasReachedOwner = (one: InnerCall): boolean =>
    (one.failure !== undefined || one.findings.length > 0) && obstacleOf(one) !== 'outage'
  return (
    calls.some((one) => one.effect === 'possible' && hasReachedOwner(one)) ||
    [...failures].some((begun) => begun !== undefined && undoes(calls, begun, ({ effect }) => effect !== 'none'))
  )
}
