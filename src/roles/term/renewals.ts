/**
 * The renewals of one term: one is due by the clock, or a caller asks for it. Callers that wait at the same time share a renewal.
 *
 * The lane decides when a renewal runs.
 */

import type { Deferred } from '../../base/deferred.js'
import { isCoordinationError, isPermanent } from '../../base/errors.js'
import { backoffMs } from '../../kafka/requests/retry.js'
import type { Job } from '../../producer/lane.js'
import type { Transactions } from '../../producer/transactions.js'
import type { Services } from '../../services/services.js'
import { traced } from '../../telemetry/tracing.js'
import type { LeaseClock } from './lease-clock.js'
import type { TermState } from './term-state.js'

type RenewalCaller = Omit<Deferred<void>, 'promise'>

export class Renewals {
  readonly #services: Services
  readonly #clock: LeaseClock
  readonly #state: TermState
  readonly #transactions: Transactions
  readonly #callers: RenewalCaller[] = []
  #failures = 0

  constructor(services: Services, clock: LeaseClock, state: TermState, transactions: Transactions) {
    this.#services = services
    this.#clock = clock
    this.#state = state
    this.#transactions = transactions
  }

  /** Resolves after a renewal that begins later than this call. */
  next(): Promise<void> {
    return new Promise((resolve, reject) => this.#callers.push({ resolve, reject }))
  }

  /** A renewal for the lane; undefined where none is due and nobody has asked for one. */
  job(): Job | undefined {
    if (!this.#state.isUp) return undefined
    if (this.#callers.length === 0 && !this.#clock.isRenewalDue) return undefined
    const callers = this.#callers.splice(0)
    const refuse = (error: unknown): void => {
      for (const { reject } of callers) reject(error)
    }
    return { run: () => this.#renewOnce(callers, refuse), refuse }
  }

  /** Rejects the callers whose renewal has not begun. */
  refuse(error: unknown): void {
    for (const { reject } of this.#callers.splice(0)) reject(error)
  }

  async #renewOnce(callers: readonly RenewalCaller[], refuse: (error: unknown) => void): Promise<void> {
    try {
      // An empty transaction carries the lease.
      const renew = (): Promise<void> => this.#transactions.run(this.#clock.deadline, async () => undefined)
      // Each caller of `renew` has a span of its own.
      if (callers.length > 0) await renew()
      else await traced(this.#services.diagnostics, 'renew', { ...this.#state.fields, isBackground: true }, renew)
      this.#failures = 0
      this.#state.noteSuccess()
      for (const { resolve } of callers) resolve()
    } catch (failure) {
      const error = await this.#transactions.explain(failure)
      refuse(error)
      if (isCoordinationError(error) && isPermanent(error)) this.#state.end(error)
      // The lease still lasts: try again until it has expired.
      this.#clock.renewIn(backoffMs(this.#services.runtime, this.#failures++))
    }
  }
}
