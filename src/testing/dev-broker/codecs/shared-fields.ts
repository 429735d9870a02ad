/** Reads and writes the fields that several APIs share. */
import type { TopicErrors, TopicPartitions, TransactionIdentity } from '../../../kafka/requests/api-table.js'
import type { FieldReader, FieldWriter } from '../../../kafka/wire/bytes/fields.js'
import type { GroupMember, ServedRequest } from '../../memory/served.js'

const noLeaderEpoch = -1

export function readTopics<Partition>(
  fields: FieldReader,
  readPartition: (fields: FieldReader) => Partition,
): { topic: string; partitions: Partition[] }[] {
  return fields.array(() => {
    const topic = { topic: fields.string(), partitions: fields.array(readPartition) }
    fields.end()
    return topic
  })
}

export function writeTopics<Partition>(
  fields: FieldWriter,
  topics: readonly { readonly topic: string; readonly partitions: readonly Partition[] }[],
  writePartition: (fields: FieldWriter, partition: Partition) => void,
): void {
  fields.array(topics, (_, { topic, partitions }) => fields.string(topic).array(partitions, writePartition).end())
}

export function readTopicPartitions(fields: FieldReader): TopicPartitions[] {
  return readTopics(fields, (partition) => partition.int32())
}

export function writeTopicErrors(fields: FieldWriter, topics: readonly TopicErrors[]): void {
  writeTopics(fields, topics, (writer, { partition, errorCode }) => writer.int32(partition).int16(errorCode).end())
}

export function readGroupMember(fields: FieldReader): GroupMember {
  return { groupId: fields.string(), generationId: fields.int32(), memberId: fields.string() }
}

/** A copy: the group keeps it longer than its request. */
export function readKeptBytes(fields: FieldReader): Uint8Array {
  return Buffer.from(fields.nullableBytes() ?? [])
}

/** The transactional id and the token that every request of a transaction begins with. */
export function readTransactionIdentity(fields: FieldReader): TransactionIdentity {
  return { transactionalId: fields.string(), producerId: fields.int64(), producerEpoch: fields.int16() }
}

/** The offsets of OffsetCommit and TxnOffsetCommit, partition by partition. */
export function readOffsetsToCommit(
  fields: FieldReader,
  hasLeaderEpoch: boolean,
): ServedRequest<'OffsetCommit'>['topics'] {
  return readTopics(fields, (partitionFields) => {
    const partition = partitionFields.int32()
    const offset = partitionFields.int64()
    const leaderEpoch = hasLeaderEpoch ? partitionFields.int32() : noLeaderEpoch
    const metadata = partitionFields.nullableString()
    partitionFields.end()
    return { partition, offset, leaderEpoch, metadata }
  })
}
