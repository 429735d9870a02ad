/** Tracks how this process's calls for entities end, for `health`. */

import type { ServerResponse } from 'node:http'
import { isCoordinationError } from '../../base/errors.js'
import { FailingCalls, isCallersDoing } from '../../base/failing-calls.js'
import { trackNoEffect } from '../../base/http-errors.js'
import type { Runtime } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'
import type { Delivery } from './destination.js'
import { hasBrokenOff } from './exchange.js'

/** A burst that a working owner soon serves is no problem. */
const refusedMs = 1_000
const refusalMemoryMs = 10_000

export class CallHealth {
  readonly #runtime: Runtime
  // Each kind of call has its own record. A request that the router has delivered may still end with 502.
  readonly #opens: FailingCalls
  readonly #deliveries: FailingCalls
  readonly #responses: FailingCalls
  readonly #methods: FailingCalls
  /** The calls that have got no permit since an owner last ended a call. In monotonic ms. */
  #refusals: { readonly since: number; readonly lastAt: number; readonly why: string } | undefined

  constructor({ runtime, settings }: Services) {
    this.#runtime = runtime
    this.#opens = new FailingCalls(runtime, settings.policy.leaseMs)
    this.#deliveries = new FailingCalls(runtime, settings.policy.leaseMs)
    this.#responses = new FailingCalls(runtime, settings.policy.leaseMs)
    this.#methods = new FailingCalls(runtime, settings.policy.leaseMs, 1)
  }

  get problem(): string | undefined {
    const failures = this.#opens.problem ?? this.#deliveries.problem ?? this.#responses.problem ?? this.#methods.problem
    return failures ?? this.#refusalProblem
  }

  get #refusalProblem(): string | undefined {
    if (this.#refusals === undefined) return undefined
    const { since, lastAt, why } = this.#refusals
    const now = this.#runtime.monotonicNow()
    if (now - since < refusedMs || now - lastAt > refusalMemoryMs) return undefined
    return `Calls are refused as overloaded, and none has been served for ${Math.round(now - since)} ms: ${why}`
  }

  /** Call it when a call of a method has got no permit. */
  trackRefused(entity: string, why: string): void {
    const lastAt = this.#runtime.monotonicNow()
    this.#refusals = { since: this.#refusals?.since ?? lastAt, lastAt, why }
    this.trackFailed(entity, why, lastAt)
  }

  /** Call it when a call of a method has reached its deadline. */
  trackFailed(entity: string, why: string, beganAt: number): void {
    this.#methods.failed(attemptsFor(entity), why, beganAt)
  }

  /** Call it when an owner has ended a call of a method. A local call does not pass `deliver`. */
  trackResponded(entity: string): void {
    this.#refusals = undefined
    this.#deliveries.succeeded(() => requestsFor(entity))
    this.#methods.succeeded(() => attemptsFor(entity))
  }

  /** An `open` that names another member as the owner has done its job. */
  async open<T>(entity: string, signal: AbortSignal | undefined, open: () => Promise<T>): Promise<T> {
    const beganAt = this.#runtime.monotonicNow()
    const subject = (): string => `calls of open('${entity}')`
    try {
      const handle = await open()
      this.#opens.succeeded(subject)
      return handle
    } catch (error) {
      trackNoEffect(signal)
      if (isCoordinationError(error, 'NOT_OWNER') && error.reason === 'served') this.#opens.succeeded(subject)
      else if (!isCallersDoing(error, signal)) this.#opens.failed(subject(), error, beganAt)
      throw error
    }
  }

  /** `deliver` calls `unreachable` for each address that did not take the request. HTTP clients are not told those. */
  async deliver<T>(
    entity: string,
    signal: AbortSignal | undefined,
    deliver: (unreachable: (origin: string) => void) => Promise<Delivery<T>>,
  ): Promise<Delivery<T>> {
    const beganAt = this.#runtime.monotonicNow()
    const subject = (): string => requestsFor(entity)
    let addresses = ''
    try {
      const delivery = await deliver((origin) => {
        addresses += `; ${origin} cannot be reached`
      })
      if (delivery.kind === 'delivered') this.#deliveries.succeeded(subject)
      else this.#deliveries.failed(subject(), delivery.why + addresses, beganAt)
      return delivery
    } catch (error) {
      if (!isCallersDoing(error, signal)) this.#deliveries.failed(subject(), error, beganAt)
      throw error
    }
  }

  async forward(entity: string, response: ServerResponse, forward: () => Promise<boolean>): Promise<boolean> {
    const beganAt = this.#runtime.monotonicNow()
    const isHandled = await forward()
    const subject = (): string => requestsFor(entity)
    if (isHandled && hasBrokenOff(response)) {
      this.#responses.failed(subject(), 'the connection to the owner broke off', beganAt)
    } else if (isHandled && !response.headersSent) {
      this.#responses.failed(subject(), 'the owner had not answered when the caller gave up', beganAt)
    } else this.#responses.succeeded(subject)
    return isHandled
  }
}

function attemptsFor(entity: string): string {
  return `attempts of a call to '${entity}'`
}

function requestsFor(entity: string): string {
  return `requests for '${entity}'`
}
