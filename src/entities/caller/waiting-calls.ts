/**
 * The calls of one caller that have no outcome yet, oldest first. All may take equally long, so one timer serves them.
 * They are linked to each other, because a `Set` with this much turnover keeps ended calls from being collected young.
 */
import type { Runtime, Timer } from '../../base/runtime.js'

export interface Waiting<Call> {
  /** In monotonic ms. */
  readonly beganAt: number
  /** Its neighbours in the list. */
  older: Call | undefined
  newer: Call | undefined
}

export class WaitingCalls<Call extends Waiting<Call>> {
  size = 0
  readonly #runtime: Runtime
  readonly #expire: (call: Call) => void
  #limitMs: number
  #oldest: Call | undefined
  #newest: Call | undefined
  #timer: Timer | undefined

  /** `expire` must delete the call. */
  constructor(runtime: Runtime, limitMs: number, expire: (call: Call) => void) {
    this.#runtime = runtime
    this.#limitMs = limitMs
    this.#expire = expire
  }

  get limitMs(): number {
    return this.#limitMs
  }

  set limitMs(ms: number) {
    if (ms === this.#limitMs) return
    this.#limitMs = ms
    this.#setTimer()
  }

  all(): readonly Call[] {
    const calls: Call[] = []
    for (let call = this.#oldest; call !== undefined; call = call.newer) calls.push(call)
    return calls
  }

  add(call: Call): void {
    call.older = this.#newest
    if (this.#newest === undefined) this.#oldest = call
    else this.#newest.newer = call
    this.#newest = call
    if (++this.size === 1) this.#setTimer()
  }

  /** The call must be in the list. */
  delete(call: Call): void {
    const { older, newer } = call
    if (older === undefined) this.#oldest = newer
    else older.newer = newer
    if (newer === undefined) this.#newest = older
    else newer.older = older
    call.older = call.newer = undefined
    if (--this.size === 0) this.#setTimer()
  }

  #setTimer(): void {
    const msLeftOf = ({ beganAt }: Call): number => Math.ceil(beganAt + this.#limitMs - this.#runtime.monotonicNow())
    this.#timer?.cancel()
    if (this.#oldest === undefined) return
    this.#timer = this.#runtime.setTimer(Math.max(0, msLeftOf(this.#oldest)), () => {
      while (this.#oldest !== undefined && msLeftOf(this.#oldest) <= 0) this.#expire(this.#oldest)
      this.#setTimer()
    })
  }
}
