/**
 * The renewals of one term: one is due by the clock, or a caller asks for it. Callers that wait at the same time share
 * a renewal.
 *
 * The lane decides when a renewal runs.
 */

import { type Deferred, deferred } from '../../base/deferred.js'
import { isCoordinationError, isPermanent } from '../../base/errors.js'
import { backoffMs } from '../../kafka/requests/retry.js'
import type { Job } from '../../producer/lane.js'
import type { Transactions } from '../../producer/transactions.js'
import type { Services } from '../../services/services.js'
import { traced } from '../../telemetry/tracing.js'
import type { LeaseClock } from './lease-clock.js'
import type { TermState } from './term-state.js'

export class Renewals {
  readonly #services: Services
  readonly #clock: LeaseClock
  readonly #state: TermState
  readonly #transactions: Transactions
  #asked: Deferred<void> | undefined
  #failures = 0

  constructor(services: Services, clock: LeaseClock, state: TermState, transactions: Transactions) {
    this.#services = services
    this.#clock = clock
    this.#state = state
    this.#transactions = transactions
  }

  /** Resolves after a renewal that begins later than this call. */
  next(): Promise<void> {
    this.#asked ??= deferred()
    return this.#asked.promise
  }

  /** A renewal for the lane; undefined where none is due and nobody has asked for one. */
  job(): Job | undefined {
    if (!this.#state.isUp) return undefined
    const asked = this.#asked
    if (asked === undefined && !this.#clock.isRenewalDue) return undefined
    this.#asked = undefined
    return { run: () => this.#renewOnce(asked), refuse: (error) => asked?.reject(error) }
  }

  /** Rejects the callers whose renewal has not begun. */
  refuse(error: unknown): void {
    this.#asked?.reject(error)
    this.#asked = undefined
  }

  async #renewOnce(asked: Deferred<void> | undefined): Promise<void> {
    try {
      // An empty transaction carries the lease.
      const renew = (): Promise<void> => this.#transactions.run(this.#clock.deadline, async () => undefined)
      // Each caller of `renew` has a span of its own.
      if (asked !== undefined) await renew()
      else await traced(this.#services.diagnostics, 'renew', { ...this.#state.fields, isBackground: true }, renew)
      this.#failures = 0
      this.#state.trackSuccess()
      asked?.resolve()
    } catch (failure) {
      const error = await this.#transactions.explain(failure)
      asked?.reject(error)
      if (isCoordinationError(error) && isPermanent(error)) this.#state.end(error)
      // The lease still lasts: try again until it has expired.
      this.#clock.renewIn(backoffMs(this.#services.runtime, this.#failures++))
    }
  }
}
