/** Divides the timeout of `leave` into three steps: handles may still send, `finish` runs, the member is removed. */
import { badValueError } from '../../base/config-errors.js'
import type { Timer } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'

const defaultMs = 15_000
const longestGraceMs = 5_000
/** The last part of the timeout, kept for deleting the member's row. That frees its remaining entities at once. */
const longestRemovalMs = 1_000

export class LeaveDeadline {
  readonly #services: Pick<Services, 'runtime' | 'diagnostics'>
  readonly #work = new AbortController()
  readonly #membership = new AbortController()
  readonly #timers: Timer[] = []
  #graceMs = longestGraceMs

  constructor(services: Pick<Services, 'runtime' | 'diagnostics'>) {
    this.#services = services
  }

  get graceMs(): number {
    return this.#graceMs
  }

  /** Aborts when `leave` should stop waiting for entities and shards. */
  get forWork(): AbortSignal {
    return this.#work.signal
  }

  get forMembership(): AbortSignal {
    return this.#membership.signal
  }

  /**
   * Makes `leave` end within `timeoutMs`, unless an earlier call set a sooner end. An invalid value is logged and
   * replaced by the default, because `leave` must not throw.
   */
  limitTo(timeoutMs: number = defaultMs): void {
    const { runtime, diagnostics } = this.#services
    if (!(typeof timeoutMs === 'number' && timeoutMs >= 0)) {
      const error = badValueError('timeoutMs', timeoutMs, 'milliseconds from 0')
      diagnostics.warn({ err: error }, `${error.message}; leave() takes ${defaultMs} ms instead`)
      this.limitTo(defaultMs)
    } else if (timeoutMs !== Number.POSITIVE_INFINITY) {
      this.#graceMs = Math.min(this.#graceMs, timeoutMs / 3)
      this.#timers.push(
        runtime.setTimer(timeoutMs - Math.min(longestRemovalMs, timeoutMs / 3), () => this.#work.abort()),
        runtime.setTimer(timeoutMs, () => this.#membership.abort()),
      )
    }
  }

  cancel(): void {
    for (const timer of this.#timers) timer.cancel()
  }
}
