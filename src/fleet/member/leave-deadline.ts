/** Divides the time of a `leave`: grace for running work, then `finish`, and at the end the removal of the member's row. */
import { badValueError } from '../../base/config-errors.js'
import type { Timer } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'

const defaultMs = 15_000
const longestGraceMs = 5_000
/** Without the removal of the row, unfinished entities would wait for a whole lease. */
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

  /** Aborts when entities and shards are no longer waited for. */
  get forWork(): AbortSignal {
    return this.#work.signal
  }

  /** Aborts when the whole time is up. */
  get forMembership(): AbortSignal {
    return this.#membership.signal
  }

  /** The earliest limit counts. A bad value is reported and replaced, because a program that stops has to leave all the same. */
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
