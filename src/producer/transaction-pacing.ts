/**
 * Decides whether waiting sends are held back for a moment, so that more of them share a transaction.
 *
 * A transaction costs the process and the broker milliseconds of CPU, however little it holds. Holding sends back saves
 * CPU if further calls come meanwhile. But callers in a closed loop await each send before they make the next, so it
 * only slows them down. Pacing therefore ends when it lowers the rate of calls.
 */
import type { Runtime, Timer } from '../base/runtime.js'

/** The time between the starts of two paced transactions. One starts sooner if enough calls or bytes are waiting. */
export const paceMs = 25
const enoughCalls = 32
const enoughBytes = 32 * 1024
/** The load is judged anew after this time. */
const periodMs = 1_000
const minCallsPerMs = 0.2
/**
 * Pacing starts only if the event loop is busy for this share of the time. It goes on down to half of that, because
 * pacing itself lowers the share.
 */
const minBusyShare = 0.1
/** Pacing needs more than this many calls to be unsettled at once. */
const fewCalls = 4
/**
 * Paced calls are expected at this share of their earlier rate. Pacing ends when they fall `maxMissingCalls` short of
 * that, which is more than chance explains.
 */
const keptRateShare = 0.8
const maxMissingCalls = 24
/**
 * Pacing also ends if all callers were waiting for this many transactions of one period. Only a closed loop causes
 * that.
 */
const maxWithAllCallers = 24
/** Pacing that has slowed its callers is not tried again for this time. */
const restMs = 10_000

interface Period {
  readonly beganAt: number
  /**
   * The event loop's total busy time at the start of the period. Undefined if the runtime does not measure it, or the
   * previous period had too few calls.
   */
  readonly busyMs: number | undefined
  calls: number
  bytes: number
  /** The calls that came while a transaction was in flight. A caller who awaits its sends makes none. */
  overlapping: number
  transactions: number
  withAllCallers: number
  mostUnsettled: number
}

interface Pace {
  readonly callsPerMs: number
  /**
   * Estimates the number of callers: the most calls that were unsettled at once in the previous period. Once that many
   * wait, a closed loop makes no further call.
   */
  readonly callers: number
  missingCalls: number
}

export class TransactionPacing {
  readonly #runtime: Runtime
  readonly #wake: () => void
  #period: Period
  #pace: Pace | undefined
  #restsUntil = Number.NEGATIVE_INFINITY
  #unsettledCalls = 0
  #unsettledBytes = 0
  #isInFlight = false
  #lastBeganAt = Number.NEGATIVE_INFINITY
  #callsSinceLast = 0
  /** Set while sends are held back. */
  #timer: Timer | undefined

  /** `wake` is called when `holdsBack` is to be asked again. */
  constructor(runtime: Runtime, wake: () => void) {
    this.#runtime = runtime
    this.#wake = wake
    this.#period = newPeriod(runtime.monotonicNow(), undefined)
  }

  called(bytes: number): void {
    const period = this.#period
    this.#unsettledCalls += 1
    this.#unsettledBytes += bytes
    this.#callsSinceLast += 1
    period.calls += 1
    period.bytes += bytes
    if (this.#isInFlight) period.overlapping += 1
    period.mostUnsettled = Math.max(period.mostUnsettled, this.#unsettledCalls)
    if (this.#timer !== undefined && !this.#wantsMore) this.#wake()
  }

  settled(bytes: number): void {
    this.#unsettledCalls -= 1
    this.#unsettledBytes -= bytes
    this.#isInFlight = false
  }

  /** Whether the waiting sends are to wait longer. If not, the caller must begin their transaction. */
  holdsBack(): boolean {
    const now = this.#runtime.monotonicNow()
    const leftMs = this.#lastBeganAt + paceMs - now
    const wasHeld = this.#timer !== undefined
    this.#timer?.cancel()
    this.#timer = leftMs > 0 && this.#wantsMore ? this.#runtime.setTimer(leftMs, this.#wake) : undefined
    if (this.#timer !== undefined) return true
    this.#checkRate(now, wasHeld)
    if (now - this.#period.beganAt >= periodMs) this.#judgeLoad(now)
    this.#period.transactions += 1
    this.#isInFlight = true
    this.#lastBeganAt = now
    this.#callsSinceLast = 0
    return false
  }

  get #wantsMore(): boolean {
    if (this.#pace === undefined || this.#unsettledBytes >= enoughBytes) return false
    return this.#unsettledCalls < enoughCalls && !this.#areAllWaiting(this.#pace)
  }

  #areAllWaiting({ callers }: Pace): boolean {
    return this.#unsettledCalls >= Math.max(callers, this.#period.mostUnsettled)
  }

  #checkRate(now: number, wasHeld: boolean): void {
    const pace = this.#pace
    if (pace === undefined) return
    // Expect calls only while sends were held back, so that pacing is not blamed for a pause of this process.
    const expected = wasHeld ? keptRateShare * pace.callsPerMs * Math.min(paceMs, now - this.#lastBeganAt) : 0
    pace.missingCalls = Math.max(0, pace.missingCalls + expected - this.#callsSinceLast)
    if (this.#areAllWaiting(pace)) this.#period.withAllCallers += 1
    if (pace.missingCalls < maxMissingCalls && this.#period.withAllCallers < maxWithAllCallers) return
    this.#pace = undefined
    this.#restsUntil = now + restMs
  }

  #judgeLoad(now: number): void {
    const { beganAt, busyMs: busyBeforeMs, calls, bytes, overlapping, transactions, mostUnsettled } = this.#period
    const callsPerMs = calls / (now - beganAt)
    const hasManyCalls = callsPerMs >= minCallsPerMs && mostUnsettled > fewCalls
    const busyMs = hasManyCalls ? this.#runtime.usage?.().busyMs : undefined
    const busyShare = busyMs === undefined || busyBeforeMs === undefined ? 0 : (busyMs - busyBeforeMs) / (now - beganAt)
    const sharesLittle = calls < (transactions * enoughCalls) / 2 && bytes < (transactions * enoughBytes) / 2
    const isWorthIt =
      this.#pace === undefined
        ? busyShare >= minBusyShare && sharesLittle && overlapping >= calls / 5 && now >= this.#restsUntil
        : busyShare >= minBusyShare / 2
    const missingCalls = this.#pace?.missingCalls ?? 0
    this.#pace = isWorthIt ? { callsPerMs, callers: mostUnsettled, missingCalls } : undefined
    this.#period = newPeriod(now, busyMs)
  }
}

function newPeriod(beganAt: number, busyMs: number | undefined): Period {
  return { beganAt, busyMs, calls: 0, bytes: 0, overlapping: 0, transactions: 0, withAllCallers: 0, mostUnsettled: 0 }
}
