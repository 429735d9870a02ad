/**
 * Commits the results of one partition's records with their offsets. After a refusal, it finds the record by bisection.
 */

import { badValueError } from '../../base/config-errors.js'
import { isCoordinationError } from '../../base/errors.js'
import type { MessageRecord, Services } from '../../client/internals.js'
import type { FleetName } from '../../format/fleet/names.js'
import { stateTopic } from '../../format/fleet/state.js'
import { isOfRecords } from '../messages/attempt-rules.js'
import type { Shard } from '../shards/shard.js'
import type { Backpressure } from './backpressure.js'
import type { BadRecord, DeadLetters, LetterForm } from './dead-letters.js'
import { isOfBadValue } from './faults.js'
import type { FedMessages, FedRecord, FeedPlan } from './options.js'
import { StallReport } from './stall-report.js'

export interface WriterContext extends Pick<FeedPlan, 'topic' | 'read'> {
  readonly services: Services
  readonly fleet: FleetName
  readonly backpressure: Backpressure
  readonly letters: DeadLetters | undefined
}

/** The messages of a record, or the cause of its dead letter. */
type Result = { readonly record: FedRecord; readonly output: NonNullable<FedMessages> } | BadRecord

/** Bounds the memory of a function that returns many or large messages for each record. */
const maxUnsent = { messages: 5_000, bytes: 2 * 1024 * 1024 }
/** Kafka's codes for a record that is corrupt, too large or invalid. */
const refusalsOfRecord: ReadonlySet<unknown> = new Set([2, 10, 18, 32, 87])

export class FeedWriter {
  /** How many messages wait for `commit`. */
  size = 0
  readonly stall: StallReport
  readonly #context: WriterContext
  readonly #shard: Shard
  #results: Result[] = []
  #bytes = 0

  constructor(context: WriterContext, shard: Shard) {
    this.stall = new StallReport(context.services, context.fleet)
    this.#context = context
    this.#shard = shard
  }

  get isFull(): boolean {
    return this.size >= maxUnsent.messages || this.#bytes >= maxUnsent.bytes
  }

  /** @throws as `countOf` */
  add(result: Result): void {
    this.size += 'output' in result ? countOf(result.output) : 1
    if ('output' in result) this.#bytes += bytesOf(result.output)
    this.#results.push(result)
  }

  /**
   * `next` is the offset at which reading goes on. Waits while a record is refused.
   * @throws any other error of `send`
   */
  commit(next: string): Promise<void> {
    const results = this.#results
    this.#results = []
    this.size = this.#bytes = 0
    return this.#commit(results, next)
  }

  async #commit(results: readonly Result[], next: string): Promise<void> {
    const refusal = await this.#send(results, next)
    if (refusal === undefined) return
    const half = Math.floor(results.length / 2)
    const middle = results[half]
    if (middle === undefined) throw refusal
    if (half === 0) return await this.#persist(middle, next, refusal)
    await this.#commit(results.slice(0, half), middle.record.offset)
    await this.#commit(results.slice(half), next)
  }

  async #persist(result: Result, next: string, first: Error): Promise<void> {
    this.stall.begin(result.record)
    for (let refusal: Error | undefined = first; refusal !== undefined; refusal = await this.#send([result], next)) {
      if (await this.#sendsLetter(result, next, refusal)) break
      const what = 'output' in result ? 'the result of its function' : 'its dead letter'
      await this.stall.pause(
        `${what} was refused: ${refusal.message}. The write is tried again`,
        refusal,
        this.#shard.signal,
      )
    }
    this.stall.end()
  }

  /** Tries ever shorter forms of a dead letter, if the refusal is about the content. */
  async #sendsLetter(result: Result, next: string, error: Error): Promise<boolean> {
    const { letters } = this.#context
    if (letters === undefined || !(isOfBadValue(error) || refusalsOfRecord.has(Reflect.get(error, 'kafkaCode'))))
      return false
    const { record } = result
    const bad = 'output' in result ? { record, error } : result
    for (const form of ['whole', 'keyed', 'short'] as const) {
      if ((form === 'whole' && bad === result) || (form === 'keyed' && record.key !== null)) continue
      if ((await this.#send([bad], next, form)) !== undefined) continue
      if (form === 'keyed') letters.usualForm = form
      return true
    }
    return false
  }

  /** Resolves with the error if the same records would be refused again. */
  async #send(results: readonly Result[], offset: string, form?: LetterForm): Promise<Error | undefined> {
    const { services, fleet, topic, read, backpressure, letters } = this.#context
    const own = stateTopic(services.settings.topic, fleet)
    const records = results.flatMap((result) =>
      'output' in result ? result.output : (letters?.letterOf(result, form) ?? []),
    )
    const count = records.filter((one: Partial<MessageRecord>) => one.fleet === fleet || one.topic === own).length
    const offsets = {
      consumerGroupId: read.groupId,
      topics: [{ topic, partitions: [{ partition: this.#shard.number, offset }] }],
    }
    const send = (): Promise<unknown> => this.#shard.send(records, { offsets })
    const report = (): void => {
      for (const result of results) if ('error' in result) letters?.reportWritten(result)
    }
    try {
      await (count === 0 ? send() : backpressure.admit(topic, count, this.#shard.signal, send))
      return void report()
    } catch (error) {
      if (isCoordinationError(error, 'COMMIT_UNKNOWN')) report()
      if (isCoordinationError(error) && (isOfBadValue(error) || isOfRecords(error, [own]))) return error
      throw error
    }
  }
}

/** @throws `CONFIG` for anything but `FedMessages` */
export function countOf(output: FedMessages): number {
  if (output === undefined || output === null) return 0
  const isList = Array.isArray(output)
  if (isList ? output.every(isRecord) : isRecord(output)) return isList ? output.length : 1
  throw badValueError(
    'toMessages()',
    isList ? output.find((one) => !isRecord(one)) : output,
    'a message, a list of messages, or nothing',
  )
}

/** The size of the values. Those of another type than text or bytes count as nothing, and are checked by `send`. */
function bytesOf(output: NonNullable<FedMessages>): number {
  let bytes = 0
  if (!('messages' in output)) for (const record of output) bytes += bytesOf(record)
  else if (Array.isArray(output.messages)) for (const message of output.messages) bytes += message?.value?.length || 0
  return bytes
}

function isRecord(value: unknown): boolean {
  return typeof value === 'object' && value !== null && 'messages' in value
}
