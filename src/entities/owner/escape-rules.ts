/** Decides about attempts, ids and retries when the library's error of an inner call escapes its method. Pure. */
import { isCoordinationError } from '../../base/errors.js'
import type { Sequel } from '../../fleet/durable/turns/methods.js'
import { isOfOutage } from '../../fleet/messages/attempt-rules.js'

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
  /** `timedOut`: it has ended at its own deadline, or at that of its method. */
  phase: 'open' | 'ended' | 'timedOut'
  /** The last two findings of the probes of its owner. */
  findings: readonly Obstacle[]
  /** The newest probe has had no reply yet. */
  isProbing?: boolean
  /** `begun` is the number of inner calls that the run had begun by then. */
  failure?: { readonly error: unknown; readonly begun: number }
}

type Filter = (call: InnerCall) => boolean | undefined

/** Undefined if no inner call has failed with this error of the library. */
export function sequelOf(calls: readonly InnerCall[], error: unknown): Sequel | undefined {
  const failed = calls.find(({ failure }) => failure?.error === error)
  if (failed === undefined || !isCoordinationError(error)) return undefined
  const obstacle = obstacleOf(failed)
  const usesAttempt = obstacle === 'slow' || (obstacle === 'other' && !isOfOutage(error))
  if (hasCompensated(calls, error)) return { usesAttempt, hasNewIds: true, repeatsCall: false }
  if (obstacle === 'slow') return { usesAttempt, hasNewIds: false, repeatsCall: false }
  if (obstacle === 'outage') return { usesAttempt, hasNewIds: false, repeatsCall: !mayHaveUndone(calls) }
  return { usesAttempt, hasNewIds: usesAttempt, repeatsCall: false }
}

/** An outage in either of the last two probes counts, because an owner that has just taken over has had no time to be slow. */
function obstacleOf({ findings, isProbing, phase, failure }: InnerCall): Obstacle {
  if ([failure?.error, Object(failure?.error).cause].some((one) => isCoordinationError(one, 'CLOSED'))) return 'outage'
  if (failure !== undefined && phase !== 'timedOut') return 'other'
  return isProbing || findings.includes('outage') ? 'outage' : (findings.at(-1) ?? 'other')
}

/** Whether a run has undone a call. If the library's error has ended it, a quick failure that it has got over does not count. */
export function hasCompensated(calls: readonly InnerCall[], error: unknown): boolean {
  const isLast: Filter = (one) =>
    one.failure?.error === error || one.phase === 'timedOut' || obstacleOf(one) === 'outage'
  return undoes(calls, isCoordinationError(error) ? isLast : () => true, ({ effect }) => effect === 'committed')
}

/** Whether this run, or a method that it has called, may have undone a call. A repeat would skip that call. */
function mayHaveUndone(calls: readonly InnerCall[]): boolean {
  const hasReachedOwner: Filter = (one) => (one.failure || one.findings.length > 0) && obstacleOf(one) !== 'outage'
  const changes: Filter = ({ effect }) => effect !== 'none'
  return calls.some((one) => one.effect === 'possible' && hasReachedOwner(one)) || undoes(calls, () => true, changes)
}

/** Whether the run changes one entity both before and after a failure that `counts`, and that no retry has mended. */
function undoes(calls: readonly InnerCall[], counts: Filter, changes: Filter): boolean {
  const firstAfterFailure = new Set(
    unmendedIn(calls)
      .filter(counts)
      .map(({ failure }) => failure?.begun),
  )
  const firstChangeOf = new Map<string, number>()
  const failedDigests = new Set<string>()
  let lastFailureAt = 0
  for (const [at, call] of calls.entries()) {
    if (firstAfterFailure.has(at)) lastFailureAt = at
    const wasChangedBefore = (firstChangeOf.get(call.target) ?? at) < lastFailureAt
    // The retry of a failed call undoes nothing. A failed undo is not noted, so that its retry counts.
    if (wasChangedBefore && !failedDigests.has(call.digest)) {
      if (changes(call)) return true
      continue
    }
    if (call.failure !== undefined) failedDigests.add(call.digest)
    if (changes(call) && !firstChangeOf.has(call.target)) firstChangeOf.set(call.target, at)
  }
  return false
}

/** The failed calls, except those for which an equal call has begun after the failure and has committed. */
function unmendedIn(calls: readonly InnerCall[]): readonly InnerCall[] {
  const lastCommitOf = new Map<string, number>()
  for (const [at, { effect, digest }] of calls.entries()) if (effect === 'committed') lastCommitOf.set(digest, at)
  return calls.filter(
    ({ digest, failure }) => failure !== undefined && (lastCommitOf.get(digest) ?? -1) < failure.begun,
  )
}
