/** Lays the messages of calls that share a transaction out by partition, and turns their offsets back into the positions of each call. */
import { coordinationError } from '../../base/errors.js'
import type { ProducedRecord } from '../../cluster/connection.js'
import type { PartitionRecords } from '../../cluster/transaction.js'
import { newWithJson } from '../../format/json.js'
import { keyPartition } from '../../format/partition.js'
import type { PreparedSend, RecordPosition } from './records.js'

export interface PlaceableCall {
  readonly sends: readonly PreparedSend[]
  /** The partition, modulo the topic's count, of messages that have neither key nor partition. */
  readonly fallback: number
}

/** Many calls' messages by partition, in call order, and where each message of each call went. */
export interface Layout {
  readonly entries: readonly PartitionRecords[]
  /** By call, by message: index into `entries`, and index into that entry's records. */
  readonly places: readonly (readonly Place[])[]
}

interface TopicLayout {
  readonly partitionCount: number
  /** By partition: index into `entries`. */
  readonly entryOf: number[]
}

interface Place {
  readonly entry: number
  readonly index: number
}

/** @throws `REFUSED` (Kafka code 3) if a message names a partition that the topic does not have. */
export function checkPartitions({ topic, partitionsNamed }: PreparedSend, partitionCount: number): void {
  if (partitionsNamed <= partitionCount) return
  const partition = partitionsNamed - 1
  throw coordinationError(
    'REFUSED',
    `Topic '${topic}' has ${partitionCount} partitions, there is no partition ${partition}`,
    { topic, partition, kafkaCode: 3 },
  )
}

/** Chooses a partition for each message. `partitionCountOf` knows each topic. */
export function layOut(calls: readonly PlaceableCall[], partitionCountOf: (topic: string) => number): Layout {
  const entries: { topic: string; partition: number; records: ProducedRecord[] }[] = []
  const topics = new Map<string, TopicLayout>()
  const addTopic = (topic: string): TopicLayout => {
    const added = { partitionCount: partitionCountOf(topic), entryOf: [] }
    topics.set(topic, added)
    return added
  }
  const place = ({ topic, messages }: PreparedSend, fallback: number): readonly Place[] => {
    const { partitionCount, entryOf } = topics.get(topic) ?? addTopic(topic)
    return messages.map(({ partition: named, record }) => {
      const partition = named ?? partitionOf(record.key, partitionCount, fallback)
      entryOf[partition] ??= entries.push({ topic, partition, records: [] }) - 1
      const entry = entryOf[partition]
      return { entry, index: (entries[entry]?.records.push(record) ?? 0) - 1 }
    })
  }
  const places = calls.map(({ sends, fallback }) => {
    // `flatMap` would take longer than all the rest for the usual call.
    const only = sends.length === 1 ? sends[0] : undefined
    return only === undefined ? sends.flatMap((send) => place(send, fallback)) : place(only, fallback)
  })
  return { entries, places }
}

function partitionOf(key: Uint8Array | null, partitionCount: number, fallback: number): number {
  return key === null ? fallback % partitionCount : keyPartition(key, partitionCount)
}

/** The positions of one call's messages, from the offsets by entry and record. */
export function positionsOf(
  layout: Layout,
  call: number,
  offsets: readonly (readonly bigint[])[],
): readonly RecordPosition[] {
  return (layout.places[call] ?? []).map(({ entry, index }) => {
    const target = layout.entries[entry]
    const offset = offsets[entry]?.[index]
    if (target === undefined || offset === undefined) throw new Error(`message ${index} of call ${call} has no offset`)
    return newWithJson({ topic: target.topic, partition: target.partition, offset })
  })
}
