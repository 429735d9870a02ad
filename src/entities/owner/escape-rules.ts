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
  isOpen: boolean
  /** The last two findings of the probes of its owner. */
  findings: readonly Obstacle[]
  isProbing?: boolean
  hasTimedOut?: boolean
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
function obstacleOf({ findings, isProbing, hasTimedOut, failure }: InnerCall): Obstacle {
  if ([failure?.error, Object(failure?.error).cause].some((one) => isCoordinationError(one, 'CLOSED'))) return 'outage'
  if (failure !== undefined && !hasTimedOut) return 'other'
  return isProbing || findings.includes('outage') ? 'outage' : (findings.at(-1) ?? 'other')
}

/** Whether a run has undone a call. If the library's error has ended it, a quick failure that it has got over does not count. */
export function hasCompensated(calls: readonly InnerCall[], error: unknown): boolean {
  const isLast: Filter = (one) => one.failure?.error === error || one.hasTimedOut || obstacleOf(one) === 'outage'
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
  const commits = new Map(calls.map(({ effect, digest }, at) => [effect === 'committed' && digest, at]))
  const standing = calls.filter((one) => (commits.get(one.digest) ?? -1) < (one.failure?.begun ?? -1) && counts(one))
  const starts = new Set(standing.map(({ failure }) => failure?.begun))
  const [firstChanges, failed] = [new Map<string, number>(), new Set<string>()]
  let start = 0
  return calls.some((one, at) => {
    if (starts.has(at)) start = at
    if ((firstChanges.get(one.target) ?? at) < start && !failed.has(one.digest)) return changes(one)
    if (one.failure !== undefined) failed.add(one.digest)
    if (changes(one) && !firstChanges.has(one.target)) firstChanges.set(one.target, at)
    return false
  })
}
