/** Decides about attempts, ids and retries when the library's error of an inner call escapes its method. Pure. */
import { isCoordinationError } from '../../base/errors.js'
import type { Sequel } from '../../fleet/durable/turns/methods.js'
import { isOfOutage } from '../../fleet/messages/attempt-rules.js'

/**
 * `slow`: a living owner runs or queues the call. `outage`: it has no living owner, Kafka is away, or this process
 * stops.
 */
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
  /**
   * Since when all probes have found an outage, in monotonic ms, and the longest such time. `hasNoOwner` is of the last
   * probe.
   */
  outage?: { readonly since: number | undefined; readonly longestMs: number; readonly hasNoOwner?: boolean }
  failure?: {
    readonly error: unknown
    /** How many inner calls the run had begun by then. So it is the index of the first call after the failure. */
    readonly callsBegun: number
    /** Set at the next tick. A method that throws after that has awaited a timer or I/O since the failure. */
    hasTickPassed?: boolean
  }
}

/** Undefined if no inner call has failed with this error of the library. */
export function sequelOf(calls: readonly InnerCall[], error: unknown, timeoutMs: number): Sequel | undefined {
  const failed = calls.find(({ failure }) => failure?.error === error)
  if (failed === undefined || !isCoordinationError(error)) return undefined
  const obstacle = obstacleOf(failed)
  const usesAttempt = obstacle === 'slow' || (obstacle === 'other' && !isOfOutage(error))
  // With the same ids, the next run would skip the step that was refunded.
  if (compensationIn(calls, error)) return { usesAttempt, hasNewIds: true, repeatsCall: false }
  if (obstacle === 'outage') return { usesAttempt, hasNewIds: false, repeatsCall: mayRepeat(calls, failed, timeoutMs) }
  return { usesAttempt, hasNewIds: usesAttempt && obstacle !== 'slow', repeatsCall: false }
}

/**
 * An outage in either of the last two probes counts, because an owner that has just taken over has had no time to be
 * slow.
 */
function obstacleOf({ findings, isProbing, phase, failure }: InnerCall): Obstacle {
  if ([failure?.error, Object(failure?.error).cause].some((one) => isCoordinationError(one, 'CLOSED'))) return 'outage'
  if (failure !== undefined && phase !== 'timedOut') return 'other'
  return isProbing || findings.includes('outage') ? 'outage' : (findings.at(-1) ?? 'other')
}

/**
 * A repeat keeps its ids, so it skips each committed call, even an undone one. It is safe only if nothing can have been
 * undone.
 */
function mayRepeat(calls: readonly InnerCall[], failed: InnerCall, timeoutMs: number): boolean {
  // Whatever the method has done after a failure may be an undo.
  const calledAfterFailure = calls.some(({ failure }) => failure && failure.callsBegun < calls.length)
  const waitedAfterFailure = calls.some(({ failure }) => failure?.hasTickPassed)
  if (calledAfterFailure || waitedAfterFailure) return false
  // A callee that no outage has stopped may have run, and undone something itself.
  const failedOrProbed = calls.filter((one) => one.failure || one.findings.length > 0)
  if (failedOrProbed.some((one) => one.effect === 'possible' && obstacleOf(one) !== 'outage')) return false
  const isOutageCertain = failed.phase !== 'timedOut' || failed.outage?.hasNoOwner === true
  // A commit, or a probe that is on its way, looks like an outage for a moment.
  const minOutageMs = Math.min(2_000, timeoutMs / 4)
  return isOutageCertain || calls.some(({ outage }) => outage && outage.longestMs >= minOutageMs)
}

/**
 * The entity that a run has changed between a failure and the throw of this error. A retry of the call is no change.
 */
export function changedAfter(calls: readonly InnerCall[], error: unknown): string | undefined {
  const failed = calls.find(({ failure }) => failure?.error === error)
  const later = calls.slice(failed?.failure?.callsBegun).filter(({ digest }) => digest !== failed?.digest)
  const change = later.find((one) => one.effect === (one.failure || one.phase === 'open' ? 'possible' : 'committed'))
  return (compensationIn(calls, error) ?? change)?.target
}

/**
 * The failed calls that no retry has mended. If the library's error has ended the run, a quick failure that it has got
 * over does not count.
 */
function unmendedFailures(calls: readonly InnerCall[], error: unknown): readonly InnerCall[] {
  const lastCommitOf = new Map<string, number>()
  for (const [at, { effect, digest }] of calls.entries()) if (effect === 'committed') lastCommitOf.set(digest, at)
  const unmended = calls.filter((one) => one.failure && (lastCommitOf.get(one.digest) ?? -1) < one.failure.callsBegun)
  if (!isCoordinationError(error)) return unmended
  const isQuick = (one: InnerCall): boolean => one.phase !== 'timedOut' && obstacleOf(one) !== 'outage'
  return unmended.filter((one) => one.failure?.error === error || !isQuick(one))
}

/**
 * The first call that looks like a refund: after an unmended failure, it changes an entity that the run had changed
 * before that failure.
 */
export function compensationIn(calls: readonly InnerCall[], error: unknown): InnerCall | undefined {
  const firstAfterFailure = new Set(unmendedFailures(calls, error).map(({ failure }) => failure?.callsBegun))
  const firstChangeOf = new Map<string, number>()
  const failedDigests = new Set<string>()
  let lastFailureAt = 0
  for (const [at, call] of calls.entries()) {
    if (firstAfterFailure.has(at)) lastFailureAt = at
    const wasChangedBefore = (firstChangeOf.get(call.target) ?? at) < lastFailureAt
    // The retry of a failed call undoes nothing. A failed undo is not recorded, so that its retry counts.
    if (wasChangedBefore && !failedDigests.has(call.digest)) {
      if (call.effect === 'committed') return call
      continue
    }
    if (call.failure !== undefined) failedDigests.add(call.digest)
    if (call.effect === 'committed' && !firstChangeOf.has(call.target)) firstChangeOf.set(call.target, at)
  }
  return undefined
}
