/**
 * For how long the event loop was blocked since a lease was fresh. It reads timers that exist anyway, so a role sets no
 * further one.
 */
import type { ClientServices } from '../../services/services.js'

export class BlockedTime {
  readonly #services: ClientServices
  #before = { lateMs: 0, busyMs: 0 }
  #longestDelayMs = 0

  constructor(services: ClientServices) {
    this.#services = services
    this.restart()
  }

  restart(): void {
    const { clockJumps, runtime } = this.#services
    this.#before = { lateMs: clockJumps.lateMs, busyMs: runtime.usage?.().busyMs ?? 0 }
    this.#longestDelayMs = 0
  }

  /**
   * A timer of the lease is so late. The client's own timer adds up many blocks, but is too coarse for a short lease.
   */
  trackDelay(ms: number): void {
    this.#longestDelayMs = Math.max(this.#longestDelayMs, ms)
  }

  get ms(): number {
    const { clockJumps, runtime } = this.#services
    // The timers of a paused process are late too, but its event loop was idle.
    const busyMs = (runtime.usage?.().busyMs ?? Number.POSITIVE_INFINITY) - this.#before.busyMs
    return Math.min(busyMs, Math.max(this.#longestDelayMs, clockJumps.lateMs - this.#before.lateMs))
  }
}
