/** The work of one shard of a feed: turns the records of its partition into messages, and commits them with the offsets. */
import { thrownMessage } from '../../base/errors.js'
import { withSignal } from '../../base/linked-signal.js'
import { sleep } from '../../base/runtime.js'
import type { MessageRecord, Services } from '../../client/internals.js'
import type { FleetName } from '../../format/fleet/names.js'
import { stateTopic } from '../../format/fleet/state.js'
import type { GuardedOffsets, GuardedRecord } from '../../index.js'
import { backoffMs } from '../../kafka/requests/retry.js'
import type { Batch, Shard } from '../shards/shard.js'
import type { Backpressure } from './backpressure.js'
import { deadLetterOf, isFaultOfRecord } from './dead-letters.js'
import type { FedMessages, FedRecord, FeedPlan } from './options.js'

export interface FeedContext extends FeedPlan {
  readonly services: Services
  readonly fleet: FleetName
  readonly backpressure: Backpressure
}

const pauses = { firstMs: 100, longestMs: 10_000 }
/** A slow function must not hold back the messages of a batch's first records until it has seen thousands more. */
const commitEveryMs = 1_000
/** A record that takes longer, with its retries, makes the member unhealthy. */
const patienceMs = { failing: 5_000, running: 60_000 }

export class PartitionFeed {
  readonly #context: FeedContext
  readonly #shard: Shard
  #unsent: GuardedRecord[] = []
  /** Set while a record waits for the user's promise, or for a retry. */
  #held: { readonly record: FedRecord; readonly since: number; failure?: string } | undefined
  #commitAt = 0

  constructor(context: FeedContext, shard: Shard) {
    this.#context = context
    this.#shard = shard
  }

  get problem(): string | undefined {
    if (this.#held === undefined) return undefined
    const { record, since, failure } = this.#held
    if (this.#now - since < patienceMs[failure === undefined ? 'running' : 'failing']) return undefined
    return failure ?? `${stopText(record)} has not settled for a minute; give what it awaits a timeout`
  }

  async run(): Promise<void> {
    for await (const batch of this.#shard.read(this.#context.topic, this.#context.read)) await this.#feed(batch)
  }

  get #now(): number {
    return this.#context.services.runtime.monotonicNow()
  }

  async #feed({ topic, partition, messages, offsets }: Batch): Promise<void> {
    this.#commitAt = this.#now + commitEveryMs
    for (const { key, value, headers, offset, timestamp, attributes } of messages) {
      const record = { topic, partition, key, value, headers, offset, timestamp, attributes }
      const attempt = this.#attempt(record)
      if (attempt === undefined) continue
      await this.#persist(record, attempt)
      if (this.#now >= this.#commitAt) await this.#commitBefore(BigInt(offset) + 1n)
    }
    await this.#commit(offsets)
  }

  /** Undefined if the function has returned its messages at once, so that such a record costs no promise. */
  #attempt(record: FedRecord): Promise<void> | undefined {
    const { toMessages } = this.#context
    try {
      const result = toMessages(record)
      if (!isThenable(result)) return void this.#add(result)
      return withSignal(Promise.resolve(result), this.#shard.signal).then((messages) => this.#add(messages))
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /** Resolves when the record has its messages, or its dead letter. */
  async #persist(record: FedRecord, first: Promise<void>): Promise<void> {
    const { services, fleet, deadLetters } = this.#context
    const { signal } = this.#shard
    this.#held = { record, since: this.#now }
    for (let failures = 0; ; failures++) {
      try {
        await (failures === 0 ? first : this.#attempt(record))
        break
      } catch (error) {
        signal.throwIfAborted()
        const isBad = isFaultOfRecord(error)
        if (isBad && deadLetters !== undefined) {
          this.#add(deadLetterOf(deadLetters, record, error))
          break
        }
        const remedy = isBad ? '; correct the function, or set deadLetters' : ' until the cause is gone'
        this.#held.failure = `${stopText(record)} threw: ${thrownMessage(error)}. The record is tried again${remedy}`
        if (Number.isInteger(Math.log2(failures + 1)))
          services.diagnostics.alert({ fleet, err: error }, this.#held.failure)
      }
      await this.#commitBefore(BigInt(record.offset))
      await sleep(services.runtime, backoffMs(services.runtime, failures, pauses), signal)
    }
    this.#held = undefined
  }

  #add(messages: FedMessages): void {
    if (isList(messages)) for (const message of messages) this.#unsent.push(message)
    else if (messages !== undefined && messages !== null) this.#unsent.push(messages)
  }

  async #commitBefore(offset: bigint): Promise<void> {
    if (this.#unsent.length === 0) return
    const { topic, read } = this.#context
    const partitions = [{ partition: this.#shard.number, offset }]
    await this.#commit({ consumerGroupId: read.groupId, topics: [{ topic, partitions }] })
  }

  async #commit(offsets: GuardedOffsets): Promise<void> {
    const { services, fleet, topic, backpressure } = this.#context
    const [records, own] = [this.#unsent, stateTopic(services.settings.topic, fleet)]
    this.#unsent = []
    // Anything but a record is left for `send` to refuse.
    const isForFleet = (one?: Partial<MessageRecord>): boolean => one?.fleet === fleet || one?.topic === own
    const count = records.filter(isForFleet).length
    const send = (): Promise<unknown> => this.#shard.send(records, { offsets })
    await (count === 0 ? send() : backpressure.admit(topic, count, this.#shard.signal, send))
    this.#commitAt = this.#now + commitEveryMs
  }
}

function stopText({ topic, partition, offset }: FedRecord): string {
  return `The feed has stopped at offset ${offset} of ${topic}-${partition}, because its function`
}

function isThenable(result: FedMessages | PromiseLike<FedMessages>): result is PromiseLike<FedMessages> {
  return typeof (result as Partial<PromiseLike<unknown>> | undefined)?.then === 'function'
}

function isList(messages: FedMessages): messages is readonly GuardedRecord[] {
  return Array.isArray(messages)
}
