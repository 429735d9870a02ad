/**
 * The work of one shard of a feed: runs the user's function for each record of its partition, until that has a result.
 */

import { withSignal } from '../../base/linked-signal.js'
import { thrownText } from '../../base/thrown.js'
import type { LoopBudget } from '../durable/turns/loop-budget.js'
import type { Batch, Shard } from '../shards/shard.js'
import type { BadRecord } from './dead-letters.js'
import { type FeedFault, faultOf, markingAdvice } from './faults.js'
import { countOf, FeedWriter, type WriterContext } from './feed-writer.js'
import { type FedMessages, type FedRecord, type FeedPlan, fedRecordOf } from './options.js'
import type { Probe, ProbeRecords, Success } from './probe-records.js'
import { StallReport } from './stall-report.js'

export interface FeedContext extends WriterContext, Pick<FeedPlan, 'toMessages'> {
  readonly budget: LoopBudget
  readonly probes: ProbeRecords
}

type Failure = Omit<BadRecord, 'record'> & { readonly fault: FeedFault }

/** A slow function must not hold back the messages of a batch's first records until it has seen thousands more. */
const commitEveryMs = 1_000
/**
 * If a service fails only some requests, a probe succeeds while a good record fails. A further try mostly succeeds too.
 */
const triesBeforeProbes = 3

export class PartitionFeed {
  readonly #context: FeedContext
  readonly #shard: Shard
  readonly #writer: FeedWriter
  readonly #stall: StallReport
  #commitAt = 0

  constructor(context: FeedContext, shard: Shard) {
    this.#context = context
    this.#shard = shard
    this.#writer = new FeedWriter(context, shard)
    this.#stall = new StallReport(context.services, context.fleet)
  }

  get problem(): string | undefined {
    return this.#writer.stall.problem ?? this.#stall.problem
  }

  async run(checkFirst: ((batch: Batch) => void) | undefined, committed: () => void): Promise<void> {
    let check = checkFirst
    for await (const batch of this.#shard.read(this.#context.topic, this.#context.read)) {
      check?.(batch)
      check = undefined
      await this.#feed(batch)
      committed()
    }
  }

  get #now(): number {
    return this.#context.services.runtime.monotonicNow()
  }

  async #feed({ topic, partition, messages, offsets }: Batch): Promise<void> {
    const { budget } = this.#context
    this.#commitAt = this.#now + commitEveryMs
    for (const message of messages) {
      if (this.#writer.isFull || this.#now >= this.#commitAt) await this.#commit(message.offset)
      while (!budget.admits(true)) await budget.yieldToEventLoop()
      if (this.#shard.signal.aborted) return await this.#commit(message.offset)
      const record = fedRecordOf(topic, partition, message)
      const attempt = this.#attempt(record)
      if (attempt === undefined) continue
      this.#stall.begin(record)
      for (let failure = await attempt; failure !== undefined; ) failure = await this.#afterFailure(record, failure)
      this.#stall.end()
    }
    await this.#commit(String(offsets.topics[0]?.partitions[0]?.offset))
  }

  /** Returns a promise only if the function does. */
  #attempt(record: FedRecord): Failure | undefined | Promise<Failure | undefined> {
    const { toMessages } = this.#context
    try {
      const result = toMessages(record)
      if (isThenable(result)) return this.#await(record, result)
      if (result !== undefined && result !== null) this.#writer.add({ record, output: result })
      return undefined
    } catch (error) {
      return { error, fault: faultOf(error, record) === 'outage' ? 'outage' : 'record' }
    }
  }

  async #await(record: FedRecord, result: PromiseLike<FedMessages>): Promise<Failure | undefined> {
    try {
      const tick = this.#context.budget.yieldToEventLoop()
      const output = (await withSignal(Promise.resolve(result), this.#shard.signal)) ?? []
      if (countOf(output) > 0) this.#writer.add({ record, output })
      return void this.#context.probes.track(record, this.#successOf(output, tick))
    } catch (error) {
      this.#shard.signal.throwIfAborted()
      return { error, fault: faultOf(error, record) }
    }
  }

  /** Makes a dead letter, or tries the record again after a pause. Resolves with the next failure, if there is one. */
  async #afterFailure(record: FedRecord, first: Failure): Promise<Failure | undefined> {
    const hasLetters = this.#context.letters !== undefined
    const failure = hasLetters && first.fault === 'unknown' ? await this.#examine(record, first) : first
    if (failure === undefined) return undefined
    const { error, fault, isGuess } = failure
    if (hasLetters && fault === 'record') return void this.#writer.add({ record, error, isGuess })
    if (this.#writer.size > 0) await this.#commit(record.offset)
    const advice = hasLetters
      ? `, because it may be good. ${markingAdvice}`
      : '; correct the function, or set deadLetters'
    await this.#stall.pause(
      `its function threw: ${thrownText(error)}. The record is tried again${fault === 'outage' ? ' until the cause is gone' : advice}`,
      error,
      this.#shard.signal,
      fault === 'unknown' ? this.#context.probes.msLeft : undefined,
    )
    return await this.#attempt(record)
  }

  /**
   * The record is bad if it fails between two good probes. With only one, an outage could have begun or ended in
   * between.
   */
  async #examine(record: FedRecord, first: Failure): Promise<Failure | undefined> {
    const { probes } = this.#context
    const works = (): Promise<boolean> =>
      probes.worksForAnother(record, (other) => this.#probe(other), this.#shard.signal)
    if (probes.givesUp()) return { ...first, fault: 'record', isGuess: true }
    let last: Failure | undefined = first
    for (let n = 1; n < triesBeforeProbes && last?.fault === 'unknown'; n++) last = await this.#attempt(record)
    if (last?.fault !== 'unknown' || !(await works())) return last
    const again = await this.#attempt(record)
    return again?.fault === 'unknown' && (await works()) ? { ...again, fault: 'record', isGuess: true } : again
  }

  async #probe(record: FedRecord): ReturnType<Probe> {
    const { toMessages, budget } = this.#context
    while (!budget.admits(true)) await budget.yieldToEventLoop()
    try {
      const [result, tick] = [toMessages(record), budget.yieldToEventLoop()]
      const output = isThenable(result) ? await withSignal(Promise.resolve(result), this.#shard.signal) : undefined
      return this.#successOf(output, tick)
    } catch {
      this.#shard.signal.throwIfAborted()
      return 'failed'
    }
  }

  /** `tick` identifies the tick of the event loop in which the function was called. */
  #successOf(output: FedMessages, tick: Promise<void>): Success {
    if (tick !== this.#context.budget.yieldToEventLoop()) return 'waited'
    return countOf(output) > 0 ? 'instant' : 'skipped'
  }

  async #commit(next: string): Promise<void> {
    await this.#writer.commit(next)
    this.#commitAt = this.#now + commitEveryMs
  }
}

function isThenable(result: FedMessages | PromiseLike<FedMessages>): result is PromiseLike<FedMessages> {
  return typeof (result as Partial<PromiseLike<unknown>> | undefined)?.then === 'function'
}
