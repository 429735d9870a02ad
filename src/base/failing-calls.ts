/**
 * Remembers calls that keep failing, so that `health` reports what their callers see, whatever the cause. Each subject,
 * such as an entity or a topic, has its own run of failures, because successes of other callers would hide it.
 */
import { isCoordinationError } from './errors.js'
import type { Runtime } from './runtime.js'
import { thrownText } from './thrown.js'

interface FailureRun {
  /** When the first failed call began, in monotonic ms. */
  readonly firstAt: number
  /** The same, for the last term in which a call failed. */
  readonly since: number
  readonly lastAt: number
  /** The failures of that term. */
  readonly count: number
  /** In how many terms a call has failed. */
  readonly terms: number
  /** How long the first failed call of each of those terms took, in sum. */
  readonly waitedMs: number
  readonly why: string
  /** A single refusal is never a run, even if it took long, as for a missing topic. */
  readonly fewest: number
  /** The first call failed because its term was lost, as after a frozen process. */
  readonly isOfLostTerm: boolean
}

const lostTermCodes = ['LEASE_EXPIRED', 'FENCED', 'COMMIT_UNKNOWN'] as const

/** Subjects may come from HTTP clients. Further ones count only among all calls. */
const maxSubjects = 1_000
/** Twice the longest pause between two attempts of the library's own loops. */
const shortestMemoryMs = 10_000
/** Any lost term fails its last calls, so two terms with short failures can be chance. */
const fewestTerms = 3

export class FailingCalls {
  readonly #runtime: Runtime
  readonly #leaseMs: number
  readonly #memoryMs: number
  readonly #fewestFailures: number
  /** In the order of their last failures. */
  readonly #runs = new Map<string, FailureRun>()
  /** Covers a caller that never names a subject twice. */
  #all: FailureRun | undefined
  #hasForgottenLostTerm = false
  /** When the newest term began, for the calls of a role. */
  #termBeganAt = Number.NEGATIVE_INFINITY

  /** By default a run needs two failures, because one long call, such as a user's long poll, may break at any time. */
  constructor(runtime: Runtime, leaseMs: number, fewestFailures = 2) {
    this.#fewestFailures = fewestFailures
    this.#runtime = runtime
    this.#leaseMs = leaseMs
    this.#memoryMs = Math.max(leaseMs, shortestMemoryMs)
  }

  /** Names calls that have failed for a lease without a success. A run ends a lease after its last failure. */
  get problem(): string | undefined {
    const now = this.#runtime.monotonicNow()
    const runs = this.#all === undefined ? this.#runs : [...this.#runs, ['calls', this.#all] as const]
    for (const [subject, { firstAt, since, lastAt, count, terms, waitedMs, why, fewest }] of runs) {
      if (now - lastAt > this.#memoryMs) continue
      const isLong = (from: number): boolean => now - from >= this.#leaseMs && lastAt - from >= this.#leaseMs / 2
      if (since >= this.#termBeganAt && count >= fewest && isLong(since)) {
        return `All ${subject} have failed for ${Math.round(now - since)} ms: ${why}`
      }
      // A write that hangs ends its term before a lease has passed, so a third term would be too late.
      const hasHung = terms > 1 && waitedMs >= this.#leaseMs
      if (hasHung || (terms >= fewestTerms && isLong(firstAt)))
        return `All ${subject} have failed in ${terms} terms: ${why}`
    }
    return undefined
  }

  /** Failures count their time from here on, because no call is made between two terms. */
  beginTerm(): void {
    this.#termBeganAt = this.#runtime.monotonicNow()
  }

  /** `subject` is a plural, such as `sends to 'orders'`. It is a function, so that calm calls build no text. */
  succeeded(subject: () => string): void {
    this.#all = undefined
    this.#hasForgottenLostTerm = false
    if (this.#runs.size === 0) return
    this.#runs.delete(subject())
    this.#dropOld()
  }

  failed(subject: string, cause: unknown, beganAt: number = this.#runtime.monotonicNow()): void {
    this.#dropOld()
    const lastAt = this.#runtime.monotonicNow()
    const why = thrownText(cause)
    const fewest = isCoordinationError(cause, 'REFUSED') ? 2 : this.#fewestFailures
    const longer = (run?: FailureRun): FailureRun => {
      const isSameTerm = run !== undefined && (run.since >= this.#termBeganAt || beganAt < this.#termBeganAt)
      return {
        firstAt: run?.firstAt ?? beganAt,
        since: isSameTerm ? run.since : beganAt,
        count: isSameTerm ? run.count + 1 : 1,
        terms: isSameTerm ? run.terms : (run?.terms ?? 0) + 1,
        waitedMs: isSameTerm ? run.waitedMs : (run?.waitedMs ?? 0) + lastAt - beganAt,
        lastAt,
        why,
        fewest,
        isOfLostTerm: run?.isOfLostTerm ?? lostTermCodes.some((code) => isCoordinationError(cause, code)),
      }
    }
    const run = this.#runs.get(subject)
    this.#runs.delete(subject)
    if (this.#runs.size < maxSubjects) this.#runs.set(subject, longer(run))
    this.#all = longer(this.#all)
  }

  /**
   * Forgets the failures that a lost term caused. It does so once between two successes, so failing in every term stays
   * a problem.
   */
  forgetLostTerm(): void {
    if (this.#hasForgottenLostTerm || this.#all === undefined) return
    this.#hasForgottenLostTerm = true
    if (this.#all.isOfLostTerm) this.#all = undefined
    for (const [subject, { isOfLostTerm }] of this.#runs) if (isOfLostTerm) this.#runs.delete(subject)
  }

  // A run is kept for longer than it is reported, because the next call may itself take a lease to fail.
  #dropOld(): void {
    const oldest = this.#runtime.monotonicNow() - 2 * this.#memoryMs
    if (this.#all !== undefined && this.#all.lastAt < oldest) this.#all = undefined
    for (const [subject, { lastAt }] of this.#runs) {
      if (lastAt >= oldest) return
      this.#runs.delete(subject)
    }
  }
}

/** Whether a call failed through its caller: a bad argument, a closed object, or an abort other than by a timeout. */
export function isCallersDoing(error: unknown, signal?: AbortSignal): boolean {
  if (isCoordinationError(error, 'CONFIG') || isCoordinationError(error, 'CLOSED')) return true
  return signal?.aborted === true && error === signal.reason && Object(error).name !== 'TimeoutError'
}
