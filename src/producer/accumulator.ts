/**
 * The calls that share one transaction. Each record is encoded straight into a batch of its partition, and a call keeps little more than its caller.
 *
 * Calls that have to run again are read back from the batches.
 */
import { takeBuffer } from '../base/buffer-pool.js'
import { newWithJson } from '../format/json.js'
import { keyPartition } from '../format/partition.js'
import type { ProducedRecord } from '../kafka/requests/connection.js'
import { type Appended, type GroupOffsets, offsetsOf, type PartitionBuffers } from '../kafka/requests/transaction.js'
import { contentLength, type EncodedStamp, noStamp, RecordBuffer } from '../kafka/wire/bytes/record-buffer.js'
import { mergeOffsets } from './merge-offsets.js'
import type { PreparedMessage, PreparedSend, RecordPosition } from './records.js'
import { type Caller, messageCount, type PreparedCall, type WaitingCall } from './send-call.js'

/** The facts about a topic that decide which batch a record goes into. */
export interface TopicShape {
  readonly partitionCount: number
  readonly maxBatchBytes: number
}

/** Where a message went: its partition, and its index among the records for that partition. */
export interface Place {
  readonly topic: string
  readonly partition: number
  readonly index: number
}

interface Topic extends TopicShape {
  /** By partition. */
  readonly entries: Entry[]
}

interface Entry extends PartitionBuffers {
  readonly buffers: RecordBuffer[]
  /** Its place in `entries`. */
  readonly index: number
  records: number
}

/** A call without its records, which are in the batches. Its messages are numbered from `first`: `count` of the caller's, then the library's own. */
interface AddedCall extends Pick<PreparedCall, 'stamp' | 'offsets' | 'hasNote' | 'bytes'> {
  readonly caller: Caller
  readonly number: number
  readonly first: number
  readonly count: number
  /** Set if the call had its own copies already. */
  readonly kept: WaitingCall | undefined
}

export class Accumulator {
  bytes = 0
  readonly #shapeOf: (topic: string) => TopicShape | undefined
  readonly #topics = new Map<string, Topic>()
  readonly #entries: Entry[] = []
  readonly #calls: AddedCall[] = []
  readonly #offsets: GroupOffsets[] = []
  /** By message: its entry, its index among the records of that entry, and whether it named its partition. */
  readonly #entryOf: Entry[] = []
  readonly #indexOf: number[] = []
  readonly #isNamed: boolean[] = []
  #records: readonly (readonly ProducedRecord[])[] | undefined

  constructor(shapeOf: (topic: string) => TopicShape | undefined) {
    this.#shapeOf = shapeOf
  }

  get callCount(): number {
    return this.#calls.length
  }

  get entries(): readonly PartitionBuffers[] {
    return this.#entries
  }

  get offsets(): readonly GroupOffsets[] {
    return mergeOffsets(this.#offsets)
  }

  get topics(): ReadonlyMap<string, TopicShape> {
    return this.#topics
  }

  /** Whether all topics of the call are known, and have the partitions that it names. */
  canPlace({ sends, own }: PreparedCall): boolean {
    for (const send of sends) if (!this.#hasPartitions(send)) return false
    for (const send of own) if (!this.#hasPartitions(send)) return false
    return true
  }

  /** Only for a call that `canPlace`. */
  add(call: WaitingCall): void {
    const { prepared, caller, number } = call
    const { stamp, offsets, hasNote, bytes } = prepared
    const first = this.#entryOf.length
    for (const send of prepared.sends) this.#encode(send, stamp, number)
    for (const send of prepared.own) this.#encode(send, noStamp, number)
    const kept = prepared.isKept ? call : undefined
    this.#calls.push({ caller, number, first, count: messageCount(prepared), stamp, offsets, hasNote, bytes, kept })
    if (offsets !== undefined) this.#offsets.push(offsets)
    this.bytes += bytes
  }

  /** Tells each caller where its messages were appended. Returns how to resolve the calls, which also ends the use of the batches. */
  reportAppended(appended: readonly Appended[]): () => void {
    const offsets = appended.map(offsetsOf)
    const byCall = this.#calls.map((call) => {
      const positions = this.#positionsOf(call, offsets)
      call.caller.appended?.(positions)
      return positions
    })
    return () => {
      for (const { buffers } of this.#entries) for (const buffer of buffers) buffer.recycle()
      byCall.forEach((positions, call) => void this.#calls[call]?.caller.resolve(positions))
    }
  }

  reject(error: unknown): void {
    for (const [index, call] of this.#calls.entries())
      call.caller.reject(error, () => this.#readBack(call, index).prepared)
  }

  /** The calls, in their order, with copies of their records. */
  readBack(): WaitingCall[] {
    return this.#calls.map((call, index) => this.#readBack(call, index))
  }

  placesOf(call: number): readonly Place[] {
    const first = this.#calls[call]?.first ?? 0
    return this.#entryOf
      .slice(first, this.#calls[call + 1]?.first)
      .map(({ topic, partition }, message) => ({ topic, partition, index: this.#indexOf[first + message] ?? -1 }))
  }

  #hasPartitions({ topic, partitionsNamed }: PreparedSend): boolean {
    return partitionsNamed <= (this.#topicOf(topic)?.partitionCount ?? -1)
  }

  #topicOf(name: string): Topic | undefined {
    const known = this.#topics.get(name)
    if (known !== undefined) return known
    const shape = this.#shapeOf(name)
    if (shape === undefined) return undefined
    const topic = { partitionCount: shape.partitionCount, maxBatchBytes: shape.maxBatchBytes, entries: [] }
    this.#topics.set(name, topic)
    return topic
  }

  #encode({ topic: name, messages }: PreparedSend, stamp: EncodedStamp, number: number): void {
    const topic = this.#topicOf(name)
    if (topic === undefined) throw new Error(`the partitions of '${name}' are not known`)
    const { partitionCount, maxBatchBytes, entries } = topic
    for (const record of messages) {
      const named = record.partition
      const partition =
        named ?? (record.key === null ? number % partitionCount : keyPartition(record.key, partitionCount))
      entries[partition] ??= this.#addEntry(name, partition)
      const entry = entries[partition]
      const content = contentLength(record, stamp)
      let buffer = entry.buffers.at(-1)
      if (buffer === undefined || !buffer.hasRoom(content, maxBatchBytes)) {
        // A partition that has filled one batch will probably fill the next.
        buffer = new RecordBuffer(takeBuffer(Math.min(buffer?.length ?? 0, maxBatchBytes)), record.timestamp)
        entry.buffers.push(buffer)
      }
      buffer.append(record, stamp, content)
      this.#entryOf.push(entry)
      this.#indexOf.push(entry.records++)
      this.#isNamed.push(named !== undefined)
    }
  }

  #addEntry(topic: string, partition: number): Entry {
    const entry = { topic, partition, buffers: [], index: this.#entries.length, records: 0 }
    this.#entries.push(entry)
    return entry
  }

  #positionsOf({ first, count }: AddedCall, offsets: readonly (readonly bigint[])[]): readonly RecordPosition[] {
    const positions = new Array<RecordPosition>(count)
    for (let index = 0; index < count; index++) {
      const entry = this.#entryOf[first + index]
      const offset = entry && offsets[entry.index]?.[this.#indexOf[first + index] ?? -1]
      if (entry === undefined || offset === undefined) throw new Error(`message ${first + index} has no offset`)
      positions[index] = newWithJson({ topic: entry.topic, partition: entry.partition, offset })
    }
    return positions
  }

  #readBack({ caller, number, first, count, kept, ...rest }: AddedCall, index: number): WaitingCall {
    if (kept !== undefined) return kept
    const sends = this.#sendsOf(first, first + count, rest.stamp)
    const own = this.#sendsOf(first + count, this.#calls[index + 1]?.first ?? this.#entryOf.length, noStamp)
    return { caller, number, prepared: { sends, own, ...rest, isKept: true } }
  }

  /** One send for each run of messages of a topic, without their stamp. */
  #sendsOf(first: number, end: number, stamp: EncodedStamp): readonly PreparedSend[] {
    this.#records ??= this.#entries.map(({ buffers }) => buffers.flatMap((buffer) => buffer.readBack()))
    const sends: { topic: string; messages: PreparedMessage[]; partitionsNamed: number }[] = []
    for (let message = first; message < end; message++) {
      const entry = this.#entryOf[message]
      const stamped = entry && this.#records[entry.index]?.[this.#indexOf[message] ?? -1]
      if (entry === undefined || stamped === undefined) throw new Error(`message ${message} has no record`)
      let send = sends.at(-1)
      if (send?.topic !== entry.topic) {
        send = { topic: entry.topic, messages: [], partitionsNamed: 0 }
        sends.push(send)
      }
      const partition = this.#isNamed[message] ? entry.partition : undefined
      const { key, value, headers, timestamp } = stamped
      send.messages.push({ partition, key, value, headers: headers.slice(0, headers.length - stamp.count), timestamp })
      send.partitionsNamed = Math.max(send.partitionsNamed, (partition ?? -1) + 1)
    }
    return sends
  }
}
