/** The offsets of OffsetCommit and TxnOffsetCommit, partition by partition. */

import type { FieldReader } from '../../../kafka/wire/bytes/fields.js'
import type { ServedRequest } from '../../memory/served.js'
import { readTopics } from './topic-partitions.js'

const noLeaderEpoch = -1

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
