/** StreamsGroupDescribe: the state of one group of Kafka Streams with `group.protocol=streams` (KIP-1071). */
import type { FieldReader } from '../bytes/fields.js'
import type { ApiCodec } from './codec.js'
import { readOneGroup, writeOneGroup } from './one-group.js'

export const streamsGroupDescribe: ApiCodec<'StreamsGroupDescribe'> = {
  name: 'StreamsGroupDescribe',
  apiKey: 89,
  minVersion: 0,
  maxVersion: 0,
  flexibleFrom: 0,
  encodeRequest: writeOneGroup,
  decodeResponse: (reader) =>
    readOneGroup(reader, () => {
      const errorCode = reader.int16()
      reader.nullableString() // Error message.
      reader.string() // Group id.
      const state = reader.string()
      reader.int32() // Group epoch.
      reader.int32() // Assignment epoch.
      if (isPresent(reader)) skipTopology(reader)
      reader.array(skipMember)
      reader.int32() // Authorized operations.
      reader.end()
      return { errorCode, state }
    }),
}

/** Reads the byte before a structure that may be null. */
function isPresent(reader: FieldReader): boolean {
  return reader.int8() >= 0
}

function skipTopology(reader: FieldReader): void {
  reader.int32() // Epoch.
  reader.nullableArray(() => {
    reader.string() // Subtopology.
    reader.array(() => reader.string()) // Source topics.
    reader.array(() => reader.string()) // Repartition sinks.
    reader.array(skipTopic) // Changelogs.
    reader.array(skipTopic) // Repartition sources.
    reader.end()
  })
  reader.end()
}

function skipTopic(reader: FieldReader): void {
  reader.string() // Name.
  reader.int32() // Partitions.
  reader.int16() // Replicas.
  reader.array(skipPair) // Settings.
  reader.end()
}

function skipMember(reader: FieldReader): void {
  reader.string() // Member id.
  reader.int32() // Member epoch.
  reader.nullableString() // Instance id.
  reader.nullableString() // Rack.
  reader.string() // Client id.
  reader.string() // Host.
  reader.int32() // Topology epoch.
  reader.string() // Process id.
  if (isPresent(reader)) {
    reader.string() // Host of its endpoint.
    reader.int16() // Port.
    reader.end()
  }
  reader.array(skipPair) // Client tags.
  reader.array(skipTaskOffset)
  reader.array(skipTaskOffset) // End offsets.
  skipAssignment(reader)
  skipAssignment(reader) // Target assignment.
  reader.boolean() // Whether it uses the classic protocol.
  reader.end()
}

function skipPair(reader: FieldReader): void {
  reader.string() // Key.
  reader.string() // Value.
  reader.end()
}

function skipTaskOffset(reader: FieldReader): void {
  reader.string() // Subtopology.
  reader.int32() // Partition.
  reader.int64() // Offset.
  reader.end()
}

function skipAssignment(reader: FieldReader): void {
  reader.array(skipTasks) // Active.
  reader.array(skipTasks) // Standby.
  reader.array(skipTasks) // Warm-up.
  reader.end()
}

function skipTasks(reader: FieldReader): void {
  reader.string() // Subtopology.
  reader.array(() => reader.int32()) // Partitions.
  reader.end()
}
