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
  /** Since when all probes have found an outage, in monotonic ms, and the longest such time. `hasNoOwner` is of the last probe. */
  outage?: { readonly since: number | undefined; readonly longestMs: number; readonly hasNoOwner?: boolean }
  /** `begun` is the number of inner calls that the run had begun by then. `hasAged`: the event loop has gone on since. */
  failure?: { readonly error: unknown; readonly begun: number; hasAged?: boolean }
}

/** Undefined if no inner call has failed with this error of the library. */
export function sequelOf(calls: readonly InnerCall[], error: unknown, timeoutMs: number): Sequel | undefined {
  const failed = calls.find(({ failure }) => failure?.error === error)
  if (failed === undefined || !isCoordinationError(error)) return undefined
  const obstacle = obstacleOf(failed)
  const usesAttempt = obstacle === 'slow' || (obstacle === 'other' && !isOfOutage(error))
  if (compensationIn(calls, error)) return { usesAttempt, hasNewIds: true, repeatsCall: false }
  if (obstacle === 'outage') return { usesAttempt, hasNewIds: false, repeatsCall: mayRepeat(calls, failed, timeoutMs) }
  return { usesAttempt, hasNewIds: usesAttempt && obstacle !== 'slow', repeatsCall: false }
}

/** An outage in either of the last two probes counts, because an owner that has just taken over has had no time to be slow. */
function obstacleOf({ findings, isProbing, phase, failure }: InnerCall): Obstacle {
  if ([failure?.error, Object(failure?.error).cause].some((one) => isCoordinationError(one, 'CLOSED'))) return 'outage'
  if (failure !== undefined && phase !== 'timedOut') return 'other'
  return isProbing || findings.includes('outage') ? 'outage' : (findings.at(-1) ?? 'other')
}

/** A repeat skips the calls that were undone. Whatever a run or its callee has done after a failure may be an undo. */
function mayRepeat(calls: readonly InnerCall[], failed: InnerCall, timeoutMs: number): boolean {
  const isCertain = failed.phase !== 'timedOut' || failed.outage?.hasNoOwner === true
  // A commit, or a probe that is on its way, looks like an outage for a moment.
  const hasLasted = calls.some(({ outage }) => outage && outage.longestMs >= Math.min(2_000, timeoutMs / 4))
  const hasGoneOn = calls.some(({ failure }) => failure && (failure.hasAged || failure.begun < calls.length))
  const reached = calls.filter((one) => (one.failure || one.findings.length > 0) && obstacleOf(one) !== 'outage')
  return (isCertain || hasLasted) && !hasGoneOn && reached.every((one) => one.effect !== 'possible')
}

/** The entity that a run has changed between a failure and the throw of this error. A retry of the call is no change. */
export function changedAfter(calls: readonly InnerCall[], error: unknown): string | undefined {
  const failed = calls.find(({ failure }) => failure?.error === error)
  const later = calls.slice(failed?.failure?.begun).filter(({ digest }) => digest !== failed?.digest)
  const change = later.find((one) => one.effect === (one.failure || one.phase === 'open' ? 'possible' : 'committed'))
  return (compensationIn(calls, error) ?? change)?.target
}

/**
 * The first call that changes an entity which the run had also changed before a failure that no retry has mended. If the
 * library's error has ended the run, a quick failure that it has got over does not count.
 */
export function compensationIn(calls: readonly InnerCall[], error: unknown): InnerCall | undefined {
  const isLast = (one: InnerCall): boolean =>
    one.failure?.error === error || one.phase === 'timedOut' || obstacleOf(one) === 'outage'
  const lastCommitOf = new Map<string, number>()
  for (const [at, { effect, digest }] of calls.entries()) if (effect === 'committed') lastCommitOf.set(digest, at)
  const unmended = calls.filter(({ digest, failure }) => failure && (lastCommitOf.get(digest) ?? -1) < failure.begun)
  const failures = isCoordinationError(error) ? unmended.filter(isLast) : unmended
  const firstAfterFailure = new Set(failures.map(({ failure }) => failure?.begun))
  const firstChangeOf = new Map<string, number>()
  const failedDigests = new Set<string>()
  let lastFailureAt = 0
  for (const [at, call] of calls.entries()) {
    if (firstAfterFailure.has(at)) lastFailureAt = at
    const wasChangedBefore = (firstChangeOf.get(call.target) ?? at) < lastFailureAt
    // The retry of a failed call undoes nothing. A failed undo is not noted, so that its retry counts.
    if (wasChangedBefore && !failedDigests.has(call.digest)) {
      if (call.effect === 'committed') return call
      continue
    }
    if (call.failure !== undefined) failedDigests.add(call.digest)
    if (call.effect === 'committed' && !firstChangeOf.has(call.target)) firstChangeOf.set(call.target, at)
  }
  return undefined
}
