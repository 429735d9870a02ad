/**
 * Decides which mailboxes of a member may receive now. It bounds their number, their memory and the rate of retries.
 * A slot serves one batch, and all who wait for one share a first-come queue.
 *
 * A mailbox that waits for long gives its slot back and counts as *slow*, so that calls which hang stop nobody else.
 * Only the option `concurrency` still counts it.
 *
 * The size of a load is known only when it arrives. So while a load is *overdue*, each partition gets only its share of
 * the slots, and its overdue loads count towards that. A partition that stalls then neither piles up loads, nor stops
 * the others.
 */
import { entryOf, takeFirst } from '../../base/maps.js'
import { inNoCallersContext } from '../../base/reentrancy.js'
import type { Runtime, Timer } from '../../base/runtime.js'
import type { LoopBudget } from '../durable/turns/loop-budget.js'
import { ExpiryList } from '../serving/expiry-list.js'
import type { Search, SearchedFleet } from './search.js'

export interface SlotHolder {
  readonly partition: number
  /** The size of the state and the bodies with which it works, or 0 if that is not known yet. */
  bytes: number
  /** Its part of the bytes that all holders have in memory. Only `Slots` changes it. */
  heldBytes: number
  /** Set while it waits for Kafka to give it bodies or a state. */
  readonly isLoading: boolean
  /** Set while its batch may run methods. They count towards `concurrency` also during the grace of a handover. */
  isReceiving: boolean
  /** Called when the holder reaches the front of the queue. It must `take` its slot at once. */
  resume(): void
}

/**
 * - `ordinary`: the queue itself.
 * - `suspect`: goes first, because the search for a deadly message waits for it.
 * - `retry`, `stuck`: join the queue at the rate of retries. The message has failed a few times, or many times. A pause
 *   by the retry policy counts as many.
 */
export type SlotQueue = 'ordinary' | 'suspect' | 'retry' | 'stuck'

export interface SlotsOptions {
  readonly runtime: Runtime
  readonly search: Search
  readonly concurrency: number
  /** While functions use up the event loop, further mailboxes would only wait for it. */
  readonly budget: Pick<LoopBudget, 'isBusy'>
  /** How many partitions share the slots. */
  partitions(): number
  /** Called when `takesNew` or `takesCommand` may have become true. */
  freed(): void
}

/**
 * Limits the load on what `receive` calls. All batches have about as many messages, which limits the wait of an
 * `update`.
 */
const maxCalling = 512
/** The others only wait for their commit, and the more of them share a transaction, the less each costs. */
const maxSlots = 2_048
/** Further entities wait in the inbox, where they take less memory. */
const maxNewInQueue = 2_048
const maxBytesInSlots = 32 * 1024 * 1024
const floorOfBatch = { messages: 64, bytes: 2 * 1024 * 1024, bytesIfUnknown: 128 * 1024 }
const slowAfterMs = 1_000
const maxSlow = 10_000
const maxSlowBytes = 64 * 1024 * 1024
/** A write keeps the old state, the new one and its request. In a stall, all mailboxes soon wait for one. */
const copiesInWrite = 3
/** A retry that succeeds does not count, so that a member recovers at full speed once the cause is gone. */
const retriesPerSecond = 100

export class Slots implements SearchedFleet {
  readonly #options: SlotsOptions
  readonly #holders: ExpiryList<SlotHolder>
  /** The holders whose calls of `receive` have not all returned. */
  readonly #calling = new Set<SlotHolder>()
  /** Those that count towards `concurrency`: slow ones too, but none that only carries out a command. */
  readonly #running = new Set<SlotHolder>()
  readonly #slow = new Set<SlotHolder>()
  /** The slow holders that were loading at the last look. */
  readonly #overdue: ExpiryList<SlotHolder>
  /** By partition, how many holders are calling or overdue. */
  readonly #active: number[] = []
  /** By partition, the holders that reached the front of the queue while their partition had its share. */
  readonly #deferred = new Map<number, Set<SlotHolder>>()
  readonly #queues: Readonly<Record<SlotQueue, Set<SlotHolder>>> = {
    ordinary: new Set(),
    suspect: new Set(),
    retry: new Set(),
    stuck: new Set(),
  }
  /** Those in the queue that `admit` has added. The others have no bound, or they could keep new ones out. */
  readonly #new = new Set<SlotHolder>()
  readonly #allQueues = [this.#new, ...Object.values(this.#queues)]
  #heldBytes = 0
  /** The part of `#heldBytes` that the slow holders have. */
  #slowBytes = 0
  /** The mean size of a state with its body. It begins at the limit, because sizes are known only after a load. */
  #meanBytes = 1_000_000
  #meanMethodMs = 0
  #retries = { left: retriesPerSecond, at: 0 }
  #isStuckNext = false
  #timer: Timer | undefined

  constructor(options: SlotsOptions) {
    this.#options = options
    this.#holders = new ExpiryList(options.runtime, slowAfterMs, (holder) => this.#expire(holder))
    this.#overdue = new ExpiryList(options.runtime, slowAfterMs, (holder) => this.#checkOverdue(holder))
  }

  get hasRoom(): boolean {
    return !this.#options.search.stopsOthers && !this.#isFull
  }

  get takesNew(): boolean {
    return this.#new.size < maxNewInQueue
  }

  /** Whether the partition's due entities should stay in its inbox, because it has its share of the slots. */
  holdsBack(partition: number): boolean {
    if (this.#overdue.size === 0) return false
    return (this.#active[partition] ?? 0) >= Math.min(maxCalling, this.#limit) / this.#options.partitions()
  }

  /** Whether the other holders have far more than was expected, so that this one should drop what it has loaded. */
  isOverdrawnFor({ heldBytes }: SlotHolder): boolean {
    return this.#heldBytes - heldBytes >= maxBytesInSlots + maxSlowBytes
  }

  /** An operator's command runs no method, so it passes those that wait for `concurrency`. */
  get takesCommand(): boolean {
    return this.#isAtBound ? this.hasRoom : this.takesNew
  }

  /**
   * How many messages the holder's batch may have now. A busy entity must keep up when slow methods make a round long,
   * so the floor is one message for each 10 ms of a method. Among quick methods, larger batches would only delay calls.
   */
  batchLimitOf({ bytes }: SlotHolder): number {
    const fitting = bytes > 0 ? floorOfBatch.bytes / bytes : floorOfBatch.bytesIfUnknown / this.#meanBytes
    const floor = Math.floor(Math.min(floorOfBatch.messages, this.#meanMethodMs / 10, fitting))
    return Math.max(floor, Math.ceil(Math.min(maxCalling, this.#limit) / Math.max(1, this.#holders.size)))
  }

  /** Set while so many mailboxes are slow that further ones keep their slots. */
  get problem(): string | undefined {
    if (this.#hasRoomForSlow || !this.#isFull) return undefined
    const entities = `${this.#slow.size} entities with ${this.#slowBytes} bytes`
    if ([...this.#slow].some((holder) => this.#running.has(holder) && !holder.isLoading))
      return `${entities} have been processing messages for over a second, so other messages wait; give what they await a timeout, or lower the option timeoutMs`
    return `${entities} have waited for Kafka for over a second, so other messages wait; check the brokers, and the topics to which those entities send`
  }

  get isQuiet(): boolean {
    return this.#holders.size === 0
  }

  /** A slow commit runs no code of the user, so it cannot be what ends the process. */
  get hasSlow(): boolean {
    return [...this.#slow].some((holder) => this.#running.has(holder))
  }

  /** Gives the holder a slot, also if there is no room. One that may run no method keeps its place in the queue. */
  take(holder: SlotHolder): void {
    if (!this.#isAtBound) this.leaveQueue(holder)
    this.#holders.add(holder)
    this.#calling.add(holder)
    this.#countActive(holder, 1)
  }

  /**
   * Counts the holder towards `concurrency`, if that has room or it is a lone suspect. False if it may run no method
   * now.
   */
  claim(holder: SlotHolder, isAlone = false): boolean {
    if (isAlone || !this.#isAtBound) this.#running.add(holder)
    return isAlone || (this.#running.has(holder) && !this.#options.search.stopsOthers)
  }

  /** Call it when the holder only waits for its commit. `methodMs` is the mean time of its methods. */
  trackWriting(holder: SlotHolder, methodMs: number): void {
    holder.isReceiving = false
    this.#endCalling(holder, methodMs)
    if (this.#running.delete(holder)) inNoCallersContext(() => this.grant())
  }

  /** Frees the holder's slot. */
  release(holder: SlotHolder): void {
    this.#heldBytes -= holder.heldBytes
    if (this.#slow.delete(holder)) this.#slowBytes -= holder.heldBytes
    holder.heldBytes = 0
    this.#endOverdue(holder)
    if (!holder.isReceiving) this.#running.delete(holder)
    this.#holders.delete(holder)
    if (this.#calling.delete(holder)) this.#countActive(holder, -1)
    this.grant()
  }

  /**
   * Call it for a holder that has got new work from the inbox. With `mayPass` it goes ahead of those that wait for
   * `concurrency`.
   */
  admit(holder: SlotHolder, mayPass: () => boolean): void {
    if (this.hasRoom && (this.#isAtBound ? mayPass() : this.#queues.ordinary.size === 0))
      return void this.#offer(holder)
    this.#queues.ordinary.add(holder)
    this.#new.add(holder)
  }

  enqueue(holder: SlotHolder, queue: SlotQueue): void {
    this.#queues[queue].add(holder)
    this.grant()
  }

  leaveQueue(holder: SlotHolder): void {
    for (const queue of this.#allQueues) queue.delete(holder)
    this.#deferred.get(holder.partition)?.delete(holder)
  }

  /** Call it with the size of a state and one message. */
  trackBytes(holder: SlotHolder, bytes: number): void {
    holder.bytes = Math.max(holder.bytes, bytes)
    this.#meanBytes += (bytes - this.#meanBytes) / 8
    this.hold(holder, bytes)
  }

  /** Counts at least `bytes` for the holder, until its release. */
  hold(holder: SlotHolder, bytes: number): void {
    const more = bytes - holder.heldBytes
    // A method can outlast the release of a closed mailbox.
    if (more <= 0 || !(this.#holders.has(holder) || this.#slow.has(holder))) return
    holder.heldBytes = bytes
    this.#heldBytes += more
    if (this.#slow.has(holder)) this.#slowBytes += more
  }

  retrySucceeded(): void {
    this.#retries.left += 1
  }

  /** Cancels the timers. Call it when no mailbox is left. */
  rest(): void {
    this.#holders.clear()
    this.#overdue.clear()
    this.#timer?.cancel()
    this.#timer = undefined
  }

  get #limit(): number {
    return Math.min(maxSlots, Math.ceil(maxBytesInSlots / this.#meanBytes))
  }

  get #isFull(): boolean {
    if (this.#calling.size >= maxCalling || this.#holders.size >= this.#limit) return true
    // Slow holders exceed their limit by what they load or write after they have given up their slots.
    return this.#heldBytes - Math.min(this.#slowBytes, maxSlowBytes) >= maxBytesInSlots
  }

  get #isAtBound(): boolean {
    return this.#running.size >= this.#options.concurrency
  }

  get #hasRoomForSlow(): boolean {
    return this.#slow.size < maxSlow && this.#slowBytes < maxSlowBytes
  }

  #endCalling(holder: SlotHolder, ms: number): void {
    if (!this.#calling.delete(holder)) return
    this.#countActive(holder, -1)
    this.#meanMethodMs += (ms - this.#meanMethodMs) / 64
  }

  #countActive({ partition }: SlotHolder, change: 1 | -1): void {
    this.#active[partition] = (this.#active[partition] ?? 0) + change
  }

  #expire(holder: SlotHolder): void {
    if (!this.#hasRoomForSlow || this.#options.budget.isBusy) return void this.#holders.add(holder)
    const isWriting = !this.#calling.has(holder)
    this.#endCalling(holder, slowAfterMs)
    this.#slow.add(holder)
    this.#slowBytes += holder.heldBytes
    if (isWriting) this.hold(holder, copiesInWrite * holder.heldBytes)
    if (holder.isLoading) this.#beginOverdue(holder)
    else this.trackBytes(holder, holder.bytes)
    this.grant()
  }

  #beginOverdue(holder: SlotHolder): void {
    this.#overdue.add(holder)
    this.#countActive(holder, 1)
  }

  #endOverdue(holder: SlotHolder): void {
    if (!this.#overdue.has(holder)) return
    this.#overdue.delete(holder)
    this.#countActive(holder, -1)
  }

  #checkOverdue(holder: SlotHolder): void {
    if (holder.isLoading) return void this.#overdue.add(holder)
    this.#countActive(holder, -1)
    this.grant()
  }

  #offer(holder: SlotHolder): void {
    if (!this.holdsBack(holder.partition)) return void holder.resume()
    this.leaveQueue(holder)
    entryOf(this.#deferred, holder.partition, () => new Set()).add(holder)
  }

  get #grantsMore(): boolean {
    return this.hasRoom && !this.#isAtBound
  }

  #grantDeferred(): void {
    for (const [partition, holders] of this.#deferred) {
      while (holders.size > 0 && this.#grantsMore && !this.holdsBack(partition)) takeFirst(holders)?.resume()
      if (holders.size === 0) this.#deferred.delete(partition)
    }
  }

  grant(): void {
    const { ordinary, suspect, retry, stuck } = this.#queues
    if (this.isQuiet) this.#options.search.trackQuiet()
    while (retry.size + stuck.size > 0 && this.#takeRetry()) {
      this.#isStuckNext = retry.size === 0 || (stuck.size > 0 && !this.#isStuckNext)
      const holder = takeFirst(this.#isStuckNext ? stuck : retry)
      if (holder !== undefined) ordinary.add(holder)
    }
    if (retry.size + stuck.size > 0) this.#grantLater()
    while (suspect.size > 0 && this.#grantsMore) takeFirst(suspect)?.resume()
    if (this.#deferred.size > 0) this.#grantDeferred()
    while (ordinary.size > 0 && this.#grantsMore) {
      const holder = takeFirst(ordinary)
      if (holder !== undefined) this.#offer(holder)
    }
    if (this.takesNew || this.takesCommand) this.#options.freed()
  }

  /** Retries that begin together share their transactions. */
  #grantLater(): void {
    this.#timer ??= this.#options.runtime.setTimer(100, () => {
      this.#timer = undefined
      this.grant()
    })
  }

  #takeRetry(): boolean {
    const now = this.#options.runtime.monotonicNow()
    const left = Math.min(retriesPerSecond, this.#retries.left + ((now - this.#retries.at) * retriesPerSecond) / 1_000)
    this.#retries = { left: left >= 1 ? left - 1 : left, at: now }
    return left >= 1
  }
}
