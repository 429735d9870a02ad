/**
 * A copy of a consumer group's offset that does not expire. Leaders keep it in the notes topic and shards in the fleet
 * topic. Readers of notes, fleets and leases skip its kind.
 *
 * Key: `version i16 = 0 | kind i16 = 9 | group string | topic string | partition i32`.
 * Value: `version i16 = 0 | offset i64 | leader_epoch i32 | topic_id string | tagged fields`.
 * Tags: 0 `landmark` text, 1 `first_partitions i32`.
 */
import {
  type ByteReader,
  byteReader,
  byteWriter,
  expectEnd,
  formatError,
  readInt16,
  readInt32,
  readInt64,
  readUtf8,
  utf8,
  writeBytes,
  writeInt16,
  writeInt32,
  writeInt64,
  writeString,
} from './bytes.js'
import { atLeast, contentOf, encodeTaggedFields, int32Field, readTaggedFields, textOf } from './fleet/tagged-fields.js'
import { formatVersion, readVersion } from './version.js'

export interface PositionKey {
  readonly group: string
  readonly topic: string
  readonly partition: number
}

/** What identifies a record batch. A reader that finds another batch at that offset is in another log. */
export interface StoredLandmark {
  readonly lastOffset: bigint
  readonly producerId: bigint
  readonly maxTimestamp: bigint
}

export interface PositionRow {
  readonly offset: bigint
  /** -1 if unknown. */
  readonly leaderEpoch: number
  readonly topicId: string | undefined
  /** The last batch that was read. Stored only in place of a topic id. */
  readonly landmark?: StoredLandmark | undefined
  /** How many partitions the topic had when the group began to read it. Old records lack this field. */
  readonly firstPartitions?: number | undefined
}

const positionKind = 9
const landmarkPattern = /^(\d{1,18}):(-?\d{1,19}):(-?\d{1,19})$/

export function encodePositionKey({ group, topic, partition }: PositionKey): Uint8Array {
  const [groupBytes, topicBytes] = [utf8(group), utf8(topic)]
  const writer = byteWriter(12 + groupBytes.length + topicBytes.length)
  writeInt16(writer, formatVersion)
  writeInt16(writer, positionKind)
  writeString(writer, groupBytes)
  writeString(writer, topicBytes)
  writeInt32(writer, partition)
  return writer.bytes
}

/** Undefined for a key of another kind. @throws `FORMAT` */
export function decodePositionKey(bytes: Uint8Array): PositionKey | undefined {
  const reader = byteReader('position-key', bytes)
  readVersion(reader)
  if (readInt16(reader, 'kind') !== positionKind) return undefined
  const group = readText(reader, 'group')
  const topic = readText(reader, 'topic')
  const partition = atLeast<number>(0, readInt32)(reader, 'partition')
  expectEnd(reader)
  return { group, topic, partition }
}

export function encodePositionRow(row: PositionRow): Uint8Array {
  const { offset, leaderEpoch, topicId = '', landmark, firstPartitions } = row
  const id = utf8(topicId)
  const tagged = encodeTaggedFields([
    topicId === '' && landmark ? utf8(landmarkText(landmark)) : undefined,
    firstPartitions === undefined ? undefined : int32Field(firstPartitions),
  ])
  const writer = byteWriter(16 + id.length + tagged.length)
  writeInt16(writer, formatVersion)
  writeInt64(writer, 'offset', offset)
  writeInt32(writer, leaderEpoch)
  writeString(writer, id)
  writeBytes(writer, tagged)
  return writer.bytes
}

/** @throws `FORMAT` */
export function decodePositionRow(bytes: Uint8Array): PositionRow {
  const reader = byteReader('position', bytes)
  readVersion(reader)
  const offset = atLeast<bigint>(0n, readInt64)(reader, 'offset')
  const leaderEpoch = atLeast<number>(-1, readInt32)(reader, 'leader_epoch')
  const topicId = readText(reader, 'topic_id')
  const fields = readTaggedFields(reader, ['landmark', 'first_partitions'])
  const landmark = landmarkIn(textOf(fields, 'landmark'))
  const firstPartitions = contentOf(fields, 'first_partitions', atLeast<number>(1, readInt32))
  return {
    offset,
    leaderEpoch,
    topicId: topicId === '' ? undefined : topicId,
    ...(landmark && { landmark }),
    ...(firstPartitions && { firstPartitions }),
  }
}

export function landmarkText({ lastOffset, producerId, maxTimestamp }: StoredLandmark): string {
  return `${lastOffset}:${producerId}:${maxTimestamp}`
}

/** Undefined for any text but that of `landmarkText`. */
export function landmarkIn(text: string | undefined): StoredLandmark | undefined {
  const [lastOffset, producerId, maxTimestamp] =
    landmarkPattern
      .exec(text ?? '')
      ?.slice(1)
      .map(BigInt) ?? []
  if (lastOffset === undefined || producerId === undefined || maxTimestamp === undefined) return undefined
  return { lastOffset, producerId, maxTimestamp }
}

function readText(reader: ByteReader, field: string): string {
  const at = reader.offset
  const text = readUtf8(reader, field, atLeast<number>(0, readInt16)(reader, field))
  if (text === undefined) throw formatError(reader, field, at, 'it is not UTF-8')
  return text
}
