/** Paces the entities that move together: few calls of the user's functions at a time, and one transaction for their rows. */
import type { Deferred } from '../../cluster/schedule.js'
import { deferred } from '../../cluster/schedule.js'
import type { Runtime, Timer } from '../../runtime.js'

const sideBySide = 16
/** A call stops counting after this time, so calls that hang do not hold up the others for ever. */
const longestTurnMs = 5_000
/** Nobody serves a finished entity, so its row waits no longer than this for slower ones. */
const longestBarrierMs = 100

/** Runs 16 calls at a time, in their order. */
export class Throttle {
  readonly #runtime: Runtime
  /** Resolves when the newest call has its turn. */
  #lastAdmitted: Promise<unknown> = Promise.resolve()
  #freed: Deferred<void> | undefined
  readonly #turns = new Set<Timer>()

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  async run<T>(call: () => Promise<T>): Promise<T> {
    const admitted = this.#lastAdmitted.then(() => this.#admit())
    this.#lastAdmitted = admitted
    const turn = await admitted
    try {
      return await call()
    } finally {
      this.#end(turn)
    }
  }

  /** Stops counting the calls under way, so that no timer of theirs keeps the process alive. */
  clear(): void {
    for (const turn of this.#turns) this.#end(turn)
  }

  async #admit(): Promise<Timer> {
    if (this.#turns.size >= sideBySide) {
      this.#freed = deferred()
      await this.#freed.promise
    }
    const turn: Timer = this.#runtime.setTimer(longestTurnMs, () => this.#end(turn))
    this.#turns.add(turn)
    return turn
  }

  #end(turn: Timer): void {
    turn.cancel()
    if (this.#turns.delete(turn)) this.#freed?.resolve()
  }
}

/** Lets those that have arrived go on in one tick: when all are there, or when the first has waited for 100 ms. */
export class Barrier {
  readonly #runtime: Runtime
  #missing: number
  #opened = deferred<void>()
  #timer: Timer | undefined

  constructor(runtime: Runtime, expected: number) {
    this.#runtime = runtime
    this.#missing = expected
  }

  arrive(): Promise<void> {
    const { promise } = this.#opened
    this.#missing -= 1
    if (this.#missing <= 0) this.#open()
    else this.#timer ??= this.#runtime.setTimer(longestBarrierMs, () => this.#open())
    return promise
  }

  #open(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#opened.resolve()
    this.#opened = deferred()
  }
}
