/**
 * Limits the memory for the states and inputs of a member's calls, reads and updates. Work over the limit waits before
 * it begins, so a caller that gives up leaves nothing behind. Messages have their own limit, in `Slots`.
 *
 * There are two limits. The first covers bytes that wait for Kafka. They are freed without any user code, so all work
 * may wait for them. The second covers functions that have not returned. Those may be awaiting inner calls, so an inner
 * call never waits for this limit: it could deadlock.
 */
import { heapLimitBytes } from '../../../base/heap.js'
import { takeFirst } from '../../../base/maps.js'
import { inNoCallersContext } from '../../../base/reentrancy.js'
import type { Runtime, Timer } from '../../../base/runtime.js'
import type { Stall } from '../../../client/internals.js'
import type { EntityStorage, LoadedEntity } from './storage.js'

/**
 * - `inner`: made by a running function, which holds memory and has a deadline. It goes first.
 * - `light`: a read, or a turn that adds little to what is in memory already.
 * - `heavy`: a turn that brings a state or a large input. Only this kind waits for running functions.
 */
export type Demand = 'inner' | 'light' | 'heavy'

/** The smallest estimate for a load, whose real size is known only when it has finished. */
const leastLoadBytes = 32 * 1024
/**
 * If no load has ended for this long, the pending loads stop counting, so that one stalled partition does not block the
 * others. While loads do end, the limit stays: more loads would only queue behind them and time out.
 */
const periodMs = 1_000
/** The loads that were admitted together may exceed a bound by this factor. */
const overdraft = 1.5

export class MemoryBudget {
  /** The first limit. Each counted byte is on the heap about twice: in the committed state and in the new one. */
  readonly maxBytes: number = heapLimitBytes() / 16
  readonly #runtime: Runtime
  readonly #stall: Stall
  readonly #queues: Readonly<Record<Demand, Set<() => void>>> = { inner: new Set(), light: new Set(), heavy: new Set() }
  #heldBytes = 0
  #runningBytes = 0
  /** The estimated size of the pending loads. Replacing the object makes those loads stop counting. */
  #loads = { bytes: 0 }
  #hasLoadEnded = false
  #meanLoadBytes = 0
  #isHeavyNext = false
  #isAdmitting = false
  #timer: Timer | undefined

  constructor(runtime: Runtime, stall: Stall) {
    this.#runtime = runtime
    this.#stall = stall
  }

  get waiting(): number {
    const { inner, light, heavy } = this.#queues
    return inner.size + light.size + heavy.size
  }

  /** Whether far more has been loaded than expected. A state that arrives now should be dropped, and loaded later. */
  isOverdrawnFor(demand: Demand): boolean {
    if (this.#heldBytes >= overdraft * this.maxBytes) return true
    return demand === 'heavy' && this.#stall.isHeapFilledBy(this.#runningBytes / overdraft)
  }

  admits(demand: Demand): boolean {
    return !this.#isAdmitting && this.#hasRoomFor(demand)
  }

  /** Calls `begin` when there is room. `begin` must synchronously call `hold` or `load` for what it needs. */
  enqueue(demand: Demand, begin: () => void): void {
    this.#queues[demand].add(begin)
    this.#checkLater()
  }

  leaveQueue(begin: () => void): void {
    for (const queue of Object.values(this.#queues)) queue.delete(begin)
    this.#checkLater()
  }

  /** Counts bytes that wait for Kafka, or for the event loop. A negative number frees them. */
  hold(bytes: number): void {
    this.#heldBytes += bytes
    if (bytes < 0) this.#admitSoon()
  }

  /** As `hold`, for a function that has not returned. */
  holdRunning(bytes: number): void {
    this.#runningBytes += bytes
    if (bytes < 0) this.#admitSoon()
  }

  /** As `storage.load`, but counts the load while it waits for Kafka. */
  load(storage: EntityStorage, calledAt: number, deadline?: number): LoadedEntity | Promise<LoadedEntity> {
    const loading = storage.load(calledAt, deadline)
    // Do not count a load that waits for the partition's first read: that may take minutes, and is not a stall.
    if (loading instanceof Promise && storage.isIndexed !== false) this.#count(loading)
    return loading
  }

  #count(loading: Promise<LoadedEntity>): void {
    const [loads, bytes] = [this.#loads, Math.max(leastLoadBytes, Math.ceil(this.#meanLoadBytes))]
    const end = (loaded?: LoadedEntity): void => {
      loads.bytes -= bytes
      this.#hasLoadEnded = true
      if (loaded !== undefined) this.#meanLoadBytes += ((loaded.state?.value.length ?? 0) - this.#meanLoadBytes) / 8
      this.#stall.end('load', loaded !== undefined)
      this.#admitSoon()
    }
    loads.bytes += bytes
    this.#stall.begin('load')
    loading.then(end, () => end())
  }

  #hasRoomFor(demand: Demand): boolean {
    if (this.#heldBytes + this.#loads.bytes >= this.maxBytes) return false
    return demand !== 'heavy' || !this.#stall.isHeapFilledBy(this.#runningBytes)
  }

  /** Admits waiting work in a microtask, because the caller that frees bytes is in the middle of its own work. */
  #admitSoon(): void {
    if (this.#isAdmitting || this.waiting === 0) return
    this.#isAdmitting = true
    void inNoCallersContext(() => Promise.resolve().then(() => this.#admit()))
  }

  #admit(): void {
    for (let demand = this.#nextDemand(); demand !== undefined; demand = this.#nextDemand()) {
      this.#isHeavyNext = demand !== 'heavy'
      takeFirst(this.#queues[demand])?.()
    }
    this.#isAdmitting = false
    this.#checkLater()
  }

  #nextDemand(): Demand | undefined {
    const order = this.#isHeavyNext ? (['inner', 'heavy', 'light'] as const) : (['inner', 'light', 'heavy'] as const)
    return order.find((demand) => this.#queues[demand].size > 0 && this.#hasRoomFor(demand))
  }

  /** Checks for room every second while work waits. That also notices memory that a garbage collection has freed. */
  #checkLater(): void {
    if (this.waiting === 0) {
      this.#timer?.cancel()
      this.#timer = undefined
      return
    }
    this.#timer ??= this.#runtime.setTimer(periodMs, () => {
      this.#timer = undefined
      if (!this.#hasLoadEnded) this.#loads = { bytes: 0 }
      this.#hasLoadEnded = false
      this.#admitSoon()
    })
  }
}
