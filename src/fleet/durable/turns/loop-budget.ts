/**
 * Decides when the functions of a member's updates begin, so that they leave the event loop time to renew the lease.
 *
 * Functions begin only during the first *slice* of a tick of the event loop. An async function may compute after an
 * `await`, where nothing can stop it. So only a *window* of them may be pending at once. The window grows while they
 * really wait, and shrinks when they block the event loop.
 */
import { Notifier } from '../../../base/notifier.js'
import { type Runtime, yieldToEventLoop } from '../../../base/runtime.js'

/** For a loop that runs beside the entities, whose calls wait for a slice at each round trip. */
export const shortSliceMs = 20
/** Each round trip of a renewal, and of the transaction before it, may have to wait for a slice. */
const slicesPerLease = 40
const firstWindow = 16
/** A pending function keeps its place in the window until the end of the period in which it began. */
const periodMs = 100
const busyMs = 1_000

export class LoopBudget {
  readonly #runtime: Runtime
  readonly #sliceMs: number
  /** Callers' updates and messages alternate, so that a backlog of one kind does not stop the other. */
  readonly #queues = [new Set<() => void>(), new Set<() => void>()] as const
  readonly #roomMade = new Notifier()
  #slice: { readonly endsAt: number; readonly over: Promise<void> } | undefined
  #period = { endsAt: Number.NEGATIVE_INFINITY, pending: 0, mostPending: 0 }
  #window = firstWindow
  #busyUntil = Number.NEGATIVE_INFINITY
  #isAdmitting = false

  constructor(runtime: Runtime, leaseMs: number, longestSliceMs = 200) {
    this.#runtime = runtime
    this.#sliceMs = Math.min(longestSliceMs, leaseMs / slicesPerLease)
  }

  /** Whether functions have used up a slice within the last second. */
  get isBusy(): boolean {
    return this.#runtime.monotonicNow() < this.#busyUntil
  }

  /** Resolves when the calls that are ready have run. Entities share it, so that their writes share a transaction. */
  yieldToEventLoop(): Promise<void> {
    return (this.#slice ?? this.#beginSlice()).over
  }

  /** Whether a function may begin now. `hasPlace` is true if it needs no place in the window. */
  admits(hasPlace: boolean): boolean {
    return hasPlace ? !this.#isSliceUsed() : !this.#isAdmitting && !this.#isSliceUsed() && !this.#isWindowFull()
  }

  /** Calls `begin` later, when its function may begin. */
  enqueue(isMessage: boolean, begin: () => void): void {
    this.#queues[isMessage ? 1 : 0].add(begin)
    if (!this.#isAdmitting) void this.#admitQueued()
  }

  /** Call it when a function has returned a promise. Call the result once, when that has settled or is given up. */
  occupy(): () => void {
    const [period, slice] = [this.#period, this.#slice]
    period.pending += 1
    period.mostPending = Math.max(period.mostPending, period.pending)
    return () => {
      period.pending -= 1
      const hasWaited = slice !== this.#slice
      if (this.#isSliceUsed()) this.#window = Math.ceil(this.#window / 2)
      else if (hasWaited && this.#isAdmitting && !this.isBusy) this.#window += 1
      this.#roomMade.notify()
    }
  }

  async #admitQueued(): Promise<void> {
    const [updates, messages] = this.#queues
    this.#isAdmitting = true
    await Promise.resolve()
    for (let queue = updates; updates.size + messages.size > 0; queue = queue === updates ? messages : updates) {
      for (;;) {
        if (this.#isSliceUsed()) await this.yieldToEventLoop()
        else if (this.#isWindowFull()) {
          const restMs = this.#period.endsAt - this.#runtime.monotonicNow()
          const timer = this.#runtime.setTimer(Math.max(1, restMs), () => this.#roomMade.notify())
          await this.#roomMade.wait()
          timer.cancel()
        } else break
      }
      const [begin] = queue
      if (begin === undefined) continue
      queue.delete(begin)
      begin()
    }
    this.#isAdmitting = false
  }

  #beginSlice(): { readonly endsAt: number; readonly over: Promise<void> } {
    const over = yieldToEventLoop(this.#runtime).then(() => {
      this.#slice = undefined
    })
    this.#slice = { endsAt: this.#runtime.monotonicNow() + this.#sliceMs, over }
    return this.#slice
  }

  #isSliceUsed(): boolean {
    const { endsAt } = this.#slice ?? this.#beginSlice()
    const now = this.#runtime.monotonicNow()
    if (now > endsAt) this.#busyUntil = now + busyMs
    return now > endsAt
  }

  #isWindowFull(): boolean {
    const { endsAt, pending, mostPending } = this.#period
    const now = this.#runtime.monotonicNow()
    if (now < endsAt) return pending >= this.#window
    // An unused window falls back, because the next functions may be of another kind.
    const used = now < endsAt + periodMs ? 2 * mostPending : 0
    if (this.#isAdmitting && pending >= this.#window) this.#window *= 2
    else if (!this.isBusy) this.#window = Math.max(firstWindow, Math.min(this.#window, used))
    this.#period = { endsAt: now + periodMs, pending: 0, mostPending: 0 }
    return false
  }
}
