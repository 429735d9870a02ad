/** Divides the timeout of `leave` into three steps: handles may still send, `finish` runs, the member is removed. */
import type { Timer } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'

const defaultMs = 15_000
const longestGraceMs = 5_000
/** The last part of the timeout, kept for the last notes and for deleting the member's row. */
const longestRemovalMs = 1_000
/** The last part of a long timeout, kept for the handoffs after their preparation. */
const afterPreparationMs = 5_000
/** Without hooks a partition ends within 1.5 s, and then its row is written. */
const afterBarePreparationMs = 3_000

export class LeaveDeadline {
  readonly #services: Pick<Services, 'runtime'>
  readonly #preparation = new AbortController()
  readonly #barePreparation = new AbortController()
  readonly #work = new AbortController()
  readonly #finish = new AbortController()
  readonly #membership = new AbortController()
  readonly #timers: Timer[] = []
  #graceMs = longestGraceMs

  constructor(services: Pick<Services, 'runtime'>) {
    this.#services = services
  }

  get graceMs(): number {
    return this.#graceMs
  }

  /** Aborts when partitions should be handed off even if their moves are not prepared. */
  get forPreparation(): AbortSignal {
    return this.#preparation.signal
  }

  /** As `forPreparation`, if the member has only partitions to hand off, and no `start` or `finish`. */
  get forBarePreparation(): AbortSignal {
    return this.#barePreparation.signal
  }

  /** Aborts when `leave` should stop waiting for entities and shards. */
  get forWork(): AbortSignal {
    return this.#work.signal
  }

  /** Aborts when `leave` should also stop waiting for the calls of `finish` that have begun. */
  get forFinish(): AbortSignal {
    return this.#finish.signal
  }

  get forMembership(): AbortSignal {
    return this.#membership.signal
  }

  /** Makes `leave` end within `timeoutMs`, unless an earlier call set a sooner end. */
  limitTo(timeoutMs: number = defaultMs): void {
    const { runtime } = this.#services
    if (timeoutMs !== Number.POSITIVE_INFINITY) {
      this.#graceMs = Math.min(this.#graceMs, timeoutMs / 3)
      const removalMs = Math.min(longestRemovalMs, timeoutMs / 3)
      const allBut = (restMs: number): number => Math.max(timeoutMs / 3, timeoutMs - restMs)
      this.#timers.push(
        runtime.setTimer(allBut(afterPreparationMs), () => this.#preparation.abort()),
        runtime.setTimer(allBut(afterBarePreparationMs), () => this.#barePreparation.abort()),
        runtime.setTimer(timeoutMs - removalMs, () => this.#work.abort()),
        runtime.setTimer(timeoutMs - removalMs / 2, () => this.#finish.abort()),
        runtime.setTimer(timeoutMs, () => this.#membership.abort()),
      )
    }
  }

  cancel(): void {
    for (const timer of this.#timers) timer.cancel()
  }
}
