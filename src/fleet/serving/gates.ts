/** Gates that keep work on very many entities from blocking the event loop, or from running ahead of the log. */

import { Notifier } from '../../base/notifier.js'
import { type Runtime, yieldToEventLoop } from '../../base/runtime.js'

export interface Gate {
  /** Returns undefined if the next step may run now. Otherwise the caller must await the promise first. */
  pause(): Promise<void> | undefined
}

/** Limits a slice where the clock stands still, and where steps leave their work to promises that run afterwards. */
const costPerSlice = 5_000
/** Relative costs of a step: looking at an entity, dropping or creating its term, and calling `start` or `finish`. */
export const costs = { look: 1, term: 5, call: 20 } as const

const sliceMs = 10

/** Divides work into slices, between which the event loop runs its timers and reads its sockets. */
export class Slices implements Gate {
  readonly #runtime: Runtime
  #next: Promise<void> | undefined
  #endsAt = 0
  #cost = 0

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  pause(cost: number = costs.call): Promise<void> | undefined {
    const now = this.#runtime.monotonicNow()
    if (this.#next === undefined) this.#begin(now)
    this.#cost += cost
    return this.#cost > costPerSlice || now > this.#endsAt ? this.#next : undefined
  }

  // Asks for the event loop's next tick when the slice begins, so that the tick is due when the slice is used up.
  #begin(now: number): void {
    this.#cost = 0
    this.#endsAt = now + sliceMs
    this.#next = yieldToEventLoop(this.#runtime).then(() => {
      this.#next = undefined
    })
  }
}

/** Few enough to be written in the time that `leave` keeps for its end. */
const mostUnwritten = 2_500

/** Lets terms end only as fast as their rows are written, because a note that waits in memory can be lost. */
export class EndingGate implements Gate {
  readonly #slices: Slices
  readonly #room = new Notifier()
  readonly #written = new Notifier()
  #unwritten = 0
  #isShut = false

  constructor(slices: Slices) {
    this.#slices = slices
  }

  pause(): Promise<void> | undefined {
    if (!this.#isShut && this.#unwritten < mostUnwritten) return this.#slices.pause()
    return this.#room.wait()
  }

  /** Called with 1 when a term has only its row left to write, and with -1 when that is written or has failed. */
  countUnwritten(difference: 1 | -1): void {
    this.#unwritten += difference
    this.#notify()
  }

  /** Resolves when no row waits to be written. */
  async written(): Promise<void> {
    if (this.#unwritten !== 0) await this.#written.wait()
  }

  setShut(isShut: boolean): void {
    this.#isShut = isShut
    this.#notify()
  }

  #notify(): void {
    if (!this.#isShut && this.#unwritten < mostUnwritten) this.#room.notify()
    if (this.#unwritten <= 0) this.#written.notify()
  }
}
