/**
 * Remembers why requests to the cluster fail: as the cause of calls that get no response in time, and to alert a
 * program that has waited for some seconds. A cluster that responds slowly is reported as slow, and not as silent.
 */
import { advertisedHint, brokerName } from '../base/broker-list.js'
import { isCoordinationError } from '../base/errors.js'
import type { Runtime } from '../base/runtime.js'
import { WarningLimit } from '../base/warning-limit.js'
import type { Node } from '../kafka/requests/api-table.js'
import { RequestFailure } from '../kafka/requests/connection.js'
import type { ResponseTimes } from '../kafka/requests/response-times.js'
import type { Settings } from '../options/settings.js'
import type { Diagnostics } from '../telemetry/diagnostics.js'

const silentForMs = 5_000
/** A renewal takes three responses, and may wait behind a write and a dial. */
const responsesInLease = 12
/** The advice leaves room for the other requests of a fleet's member, and for a dial with SASL. */
const responsesInAdvice = 20
const slowResponses = "Kafka's responses are slow"

interface Pace {
  readonly responseTimes: Pick<ResponseTimes, 'responseMs' | 'lastSlowMs'>
  readonly settings: Pick<Settings, 'policy' | 'requestTimeoutMs' | 'requestTimeoutIsFixed'>
}

/** Names only what is too short, because the advised value would lower the other option. */
function stepOf(isLeaseShort: boolean, isTimeoutShort: boolean): string | undefined {
  if (isLeaseShort) return isTimeoutShort ? 'raise leaseMs and requestTimeoutMs' : 'raise only leaseMs'
  return isTimeoutShort ? 'raise requestTimeoutMs' : undefined
}

export class RequestFailures {
  readonly #runtime: Runtime
  readonly #diagnostics: Diagnostics
  readonly #pace: Pace
  readonly #slowAlerts: WarningLimit
  #last: { readonly error: Error; readonly at: number } | undefined
  #failingSince: number | undefined
  /** The names of the brokers whose requests have failed since `#failingSince`. */
  readonly #failing = new Set<string>()
  /** The newest failure to connect or log in since then. Unlike a timeout, it names its cause. */
  #connectFailure: Error | undefined
  /** Whether an address in the user's list has responded since then, so that a part of the cluster is up. */
  #hasSeedResponded = false
  #hasAlerted = false
  #waitingSince: number | undefined
  /** The first advertised address that was asked; null once any has responded. */
  #unreached: Node | null | undefined

  constructor(runtime: Runtime, diagnostics: Diagnostics, pace: Pace) {
    this.#runtime = runtime
    this.#diagnostics = diagnostics
    this.#pace = pace
    this.#slowAlerts = new WarningLimit({ runtime, everyMs: 60_000 })
  }

  /** Monotonic instant of the newest failure. */
  get lastAt(): number | undefined {
    return this.#last?.at
  }

  /** The newest failure since a monotonic instant. */
  since(instant: number): Error | undefined {
    return this.#last !== undefined && this.#last.at >= instant ? this.#last.error : undefined
  }

  /**
   * Adds to a call's error that responses are slow, or that no advertised address has responded. A call can time out
   * before its request fails.
   */
  explain(error: unknown): void {
    if (!isCoordinationError(error, 'TRANSPORT') || error.message.includes(slowResponses)) return
    const slowMs = this.#pace.responseTimes.lastSlowMs
    if (slowMs !== undefined)
      error.message += `; ${slowText(slowMs)}, so raise requestTimeoutMs or the call's timeoutMs`
    else if (this.#unreached && !error.message.includes(advertisedHint))
      error.message += `; ${brokerName(this.#unreached)} has not responded${advertisedHint}`
  }

  /** No advertised address has responded for some seconds, and the program was alerted. */
  get isClusterSilent(): boolean {
    return this.#hasAlerted
  }

  /** Whether requests have waited a second longer than usual. It shows a frozen cluster before they time out. */
  get isSilent(): boolean {
    if (this.#waitingSince === undefined) return false
    return this.#runtime.monotonicNow() - this.#waitingSince >= 1_000 + this.#pace.responseTimes.responseMs
  }

  /** A Fetch does not count, because a healthy broker may hold it. */
  trackSent(api: string, to: Node | 'seed'): void {
    if (to !== 'seed' && this.#unreached === undefined) this.#unreached = to
    if (api !== 'Fetch') this.#waitingSince ??= this.#runtime.monotonicNow()
  }

  /** A request got no response. */
  trackFailure(to: Node | 'seed', error: Error): void {
    const now = this.#runtime.monotonicNow()
    this.#last = { error, at: now }
    this.#failingSince ??= now
    if (to !== 'seed') this.#failing.add(brokerName(to))
    if (error instanceof RequestFailure && error.kind === 'unreachable') this.#connectFailure = error
    const slowMs = this.#pace.responseTimes.lastSlowMs
    const isLong = now - this.#failingSince >= silentForMs
    // On a slow cluster, responses and timeouts alternate, so the failures need not last.
    if (slowMs !== undefined && (isLong || this.#pace.responseTimes.responseMs > 0)) {
      this.#alertSlow(slowMs)
      return
    }
    if (!isLong || this.#hasAlerted) return
    this.#hasAlerted = true
    const seconds = Math.round((now - this.#failingSince) / 1_000)
    const named = `Kafka ${[...this.#failing].join(' and ')} ${this.#failing.size > 1 ? 'have' : 'has'} not`
    const reason = (this.#connectFailure ?? error).message
    const message = `${this.#hasSeedResponded ? named : 'No Kafka broker has'} answered for ${seconds} s${this.#unreached ? ' at its advertised address' : ''}: ${reason}; trying again. Check the brokers and the network`
    this.#diagnostics.alert({}, message)
  }

  /** Responses that are too slow for the lease can end each term without a single timeout. */
  trackSlow(responseMs: number): void {
    if (responsesInLease * responseMs > this.#pace.settings.policy.leaseMs) this.#alertSlow(responseMs)
  }

  #alertSlow(responseMs: number): void {
    if (!this.#slowAlerts.allows()) return
    const neededMs = Math.ceil((responsesInAdvice * responseMs) / 1_000) * 1_000
    const { policy, requestTimeoutMs, requestTimeoutIsFixed } = this.#pace.settings
    const step = stepOf(policy.leaseMs < neededMs, !requestTimeoutIsFixed || requestTimeoutMs < neededMs)
    const advice = step === undefined ? '' : `. If calls fail or terms end, ${step} to ${neededMs}`
    this.#diagnostics.alert({}, `${slowText(responseMs)}. Check the load of the brokers and the network${advice}`)
  }

  /**
   * A broker responded. A response to the address in the user's list clears no broker's failure: the addresses that
   * brokers advertise may still be wrong.
   */
  trackResponse(from: Node | 'seed'): void {
    this.#hasSeedResponded = from === 'seed' && this.#failing.size > 0
    if (this.#hasSeedResponded) return
    this.#failing.clear()
    this.#failingSince = undefined
    this.#connectFailure = undefined
    this.#hasAlerted = false
    if (from === 'seed') return
    this.#unreached = null
    this.#waitingSince = undefined
  }
}

function slowText(responseMs: number): string {
  return `${slowResponses}: the quickest recent one took ${(responseMs / 1_000).toFixed(1)} s`
}
