/**
 * The calls of `send` of one term, from the call until it has settled.
 *
 * Calls enter the lane in their order while their bytes fit. The others wait here, so that transactions and notes need not wait for all of them.
 * Each step takes the same time however many calls wait.
 */
import type { FailingCalls } from '../base/failing-calls.js'
import type { Runtime } from '../base/runtime.js'
import type { Backlog } from '../services/backlog.js'
import { GroupCommit } from './group-commit.js'
import type { Lane } from './lane.js'
import type { RecordPosition } from './records.js'
import { type Caller, kept, memoryOf, type PreparedCall, rejectCall } from './send-call.js'

export interface SendQueueOptions {
  readonly runtime: Runtime
  readonly lane: Lane
  readonly maxBytesInLane: number
  readonly backlog: Backlog
  readonly writes: FailingCalls
  newGroup(): GroupCommit
  nextNumber(): number
}

type Positions = readonly RecordPosition[]

/** A link in the list of unsettled calls. */
class QueuedCall implements Caller {
  /** Set while the call waits outside the lane. */
  prepared: PreparedCall | undefined
  readonly bytes: number
  readonly memory: number
  readonly topics: string | readonly string[]
  readonly beganAt: number
  readonly #caller: Caller
  readonly #queue: SendQueue
  previous: QueuedCall | undefined
  next: QueuedCall | undefined

  constructor(queue: SendQueue, prepared: PreparedCall, caller: Caller, beganAt: number) {
    this.#queue = queue
    this.bytes = prepared.bytes
    this.memory = memoryOf(prepared)
    const { sends } = prepared
    this.topics = (sends.length === 1 ? sends[0]?.topic : undefined) ?? sends.map(({ topic }) => topic)
    this.#caller = caller
    this.beganAt = beganAt
  }

  appended(positions: Positions): void {
    this.#caller.appended?.(positions)
  }

  resolve(positions: Positions): void {
    this.#queue.settle(this)
    this.#caller.resolve(positions)
  }

  reject(error: unknown, readBack: () => PreparedCall): void {
    this.#queue.settle(this, { error })
    this.#caller.reject(error, readBack)
  }
}

export class SendQueue {
  readonly #options: SendQueueOptions
  #first: QueuedCall | undefined
  #last: QueuedCall | undefined
  /** This call and all behind it are not in the lane yet. */
  #firstWaiting: QueuedCall | undefined
  #bytes = 0
  #bytesInLane = 0
  readonly #idleWaiters: (() => void)[] = []

  constructor(options: SendQueueOptions) {
    this.#options = options
  }

  get isEmpty(): boolean {
    return this.#first === undefined
  }

  /** The bytes of all unsettled calls, and for how long the oldest has waited. */
  get backlog(): { readonly bytes: number; readonly waitedMs: number } {
    const now = this.#options.runtime.monotonicNow()
    return { bytes: this.#bytes, waitedMs: now - (this.#first?.beganAt ?? now) }
  }

  add(prepared: PreparedCall, caller: Caller): void {
    const call = new QueuedCall(this, prepared, caller, this.#options.runtime.monotonicNow())
    call.previous = this.#last
    if (this.#last === undefined) this.#first = call
    else this.#last.next = call
    this.#last = call
    this.#bytes += call.bytes
    this.#options.backlog.bytes += call.memory
    if (this.#firstWaiting === undefined && this.#fits(call)) {
      this.#enter(call, prepared)
      return
    }
    call.prepared = kept(prepared)
    this.#firstWaiting ??= call
  }

  /** Lets the lane, which has been stopped, refuse the calls that wait here. */
  refuseWaiting(): void {
    this.#admit()
  }

  /** Resolves when all calls have settled. */
  drained(): Promise<void> {
    if (this.#first === undefined) return Promise.resolve()
    return new Promise((resolve) => this.#idleWaiters.push(resolve))
  }

  /** Only for `QueuedCall`. */
  settle(call: QueuedCall, failure?: { readonly error: unknown }): void {
    const { previous, next } = call
    if (previous === undefined) this.#first = next
    else previous.next = next
    if (next === undefined) this.#last = previous
    else next.previous = previous
    call.previous = call.next = undefined
    this.#bytes -= call.bytes
    this.#bytesInLane -= call.bytes
    const { writes, backlog, lane } = this.#options
    backlog.bytes -= call.memory
    if (failure === undefined) writes.succeeded(() => sendsLike(call))
    // Those that never entered the lane say nothing new, and may be a million.
    else if (call.prepared === undefined) writes.failed(sendsLike(call), failure.error, call.beganAt)
    // A stopped lane refuses at once, so admitting from here would recurse once for each waiting call.
    if (lane.stopped === undefined) this.#admit()
    if (this.#first === undefined && this.#idleWaiters.length > 0)
      for (const resolve of this.#idleWaiters.splice(0)) resolve()
  }

  /** A call that is alone enters whatever its size, because it would otherwise wait for ever. */
  #fits({ bytes }: QueuedCall): boolean {
    const { lane, maxBytesInLane } = this.#options
    return this.#bytesInLane === 0 || this.#bytesInLane + bytes <= maxBytesInLane || lane.stopped !== undefined
  }

  #admit(): void {
    for (let call = this.#firstWaiting; call?.prepared !== undefined && this.#fits(call); call = this.#firstWaiting) {
      const { prepared } = call
      this.#firstWaiting = call.next
      this.#enter(call, prepared)
    }
  }

  #enter(call: QueuedCall, prepared: PreparedCall): void {
    const { lane, newGroup, nextNumber } = this.#options
    this.#bytesInLane += call.bytes
    const { last, stopped } = lane
    if (stopped !== undefined) {
      rejectCall({ caller: call, prepared }, stopped.error)
      return
    }
    call.prepared = undefined
    const group = last instanceof GroupCommit ? last : newGroup()
    group.add({ prepared, number: nextNumber(), caller: call })
    if (group !== last) lane.add(group)
  }
}

function sendsLike({ topics }: QueuedCall): string {
  const names = [...new Set(typeof topics === 'string' ? [topics] : topics)].map((topic) => `'${topic}'`)
  return names.length === 0 ? 'sends without records' : `sends to ${names.join(' and ')}`
}
