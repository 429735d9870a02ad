/** Used when many entities move at once: limits concurrent `start` and `finish` calls, and batches log writes. */

import { Notifier } from '../../base/notifier.js'
import type { Runtime, Timer } from '../../base/runtime.js'
import { ExpiryList } from './expiry-list.js'
import type { Gate } from './gates.js'

const sideBySide = 16
/** A call that has run this long no longer counts towards the limit, so hung calls cannot block the queue. */
const longestCallMs = 5_000
// After its `finish`, an entity waits at most this long for the other entities of the handoff, so that their rows are
// written in one transaction. The wait is short because nobody serves the entity meanwhile.
const longestBarrierMs = 100
const mostAtBarrier = 1_000

interface QueuedTask {
  readonly begin: () => Promise<unknown>
  next: QueuedTask | undefined
}

/** Runs at most 16 calls at a time, first in, first out. Each call first passes the gate. */
export class Throttle {
  readonly #running = new Set<QueuedTask>()
  readonly #overdue: ExpiryList<QueuedTask>
  readonly #gate: Gate
  #first: QueuedTask | undefined
  #last: QueuedTask | undefined
  #isCleared = false
  #isPaused = false

  constructor(runtime: Runtime, gate: Gate) {
    this.#gate = gate
    this.#overdue = new ExpiryList(runtime, longestCallMs, (call) => this.#end(call))
  }

  get isFull(): boolean {
    return this.#running.size >= sideBySide
  }

  /** Queues `begin`, which must not reject. Unlike `run` it creates no promise, so queueing thousands is cheap. */
  add(begin: () => Promise<unknown>): void {
    const call = { begin, next: undefined }
    if (this.#last === undefined) this.#first = call
    else this.#last.next = call
    this.#last = call
    this.#admit()
  }

  run<T>(call: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => this.add(() => call().then(resolve, reject)))
  }

  /** For shutdown: stops counting the running calls and cancels their timer, which would keep the process alive. */
  clear(): void {
    this.#isCleared = true
    this.#overdue.clear()
    for (const call of [...this.#running]) this.#end(call)
  }

  #admit(): void {
    while (this.#first !== undefined && !this.isFull && !this.#isPaused) {
      const pause = this.#gate.pause()
      if (pause === undefined) this.#begin(this.#first)
      else void this.#admitAfter(pause)
    }
  }

  async #admitAfter(pause: Promise<void>): Promise<void> {
    this.#isPaused = true
    await pause
    this.#isPaused = false
    this.#admit()
  }

  #begin(call: QueuedTask): void {
    this.#first = call.next
    call.next = undefined
    if (this.#first === undefined) this.#last = undefined
    this.#running.add(call)
    this.#overdue.add(call)
    void this.#take(call)
  }

  async #take(call: QueuedTask): Promise<void> {
    await Promise.resolve()
    await call.begin()
    this.#end(call)
  }

  #end(call: QueuedTask): void {
    this.#overdue.delete(call)
    if (this.#running.delete(call)) this.#admit()
    if (this.#isCleared && this.#running.size === 0) this.#overdue.clear()
  }
}

/** Releases all waiting callers together: when all or 1,000 have arrived, or when the first has waited for 100 ms. */
export class Barrier {
  readonly #runtime: Runtime
  readonly #opened = new Notifier()
  #missing: number
  #waiting = 0
  #timer: Timer | undefined

  constructor(runtime: Runtime, expected: number) {
    this.#runtime = runtime
    this.#missing = expected
  }

  arrive(): Promise<void> {
    const opened = this.#opened.wait()
    this.#missing -= 1
    this.#waiting += 1
    if (this.#missing <= 0 || this.#waiting >= mostAtBarrier) this.#open()
    else this.#timer ??= this.#runtime.setTimer(longestBarrierMs, () => this.#open())
    return opened
  }

  /** From now on nobody waits. */
  lift(): void {
    this.#missing = 0
    this.#open()
  }

  #open(): void {
    this.#waiting = 0
    this.#timer?.cancel()
    this.#timer = undefined
    this.#opened.notify()
  }
}
