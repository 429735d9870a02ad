/** OffsetFetch 1 to 7: the offsets that a group committed, of named partitions or of all. */
import { entryOf } from '../../../base/maps.js'
import type { ApiResponse, TopicPartitions } from '../../../kafka/requests/api-table.js'
import { offsetsOfPartitions } from '../../memory/group-offsets.js'
import type { ServedResponse } from '../../memory/served.js'
import { noThrottle, type ServerCodec } from '../server-codec.js'
import { writeTopics } from './shared-fields.js'

export interface OffsetFetchQuestion {
  readonly groupId: string
  /** null = every partition that has an offset. */
  readonly topics: readonly TopicPartitions[] | null
  /** Refuses offsets that an open transaction may change (KIP-447). */
  readonly requireStable: boolean
}

type FetchedOffset = ServedResponse<'OffsetFetch'>['offsets'][number]

const noLeaderEpoch = -1

export const offsetFetch: ServerCodec<OffsetFetchQuestion, ApiResponse<'OffsetFetch'>> = {
  name: 'OffsetFetch',
  apiKey: 9,
  minVersion: 1,
  maxVersion: 7,
  flexibleFrom: 6,
  decodeRequest: (fields, version) => {
    const groupId = fields.string()
    // From version 2 on no list at all asks for every partition; an empty list asks for none.
    const topics = fields.nullableArray((topicFields) => {
      const topic = topicFields.string()
      const partitions = topicFields.array((partition) => partition.int32())
      topicFields.end()
      return { topic, partitions }
    })
    const requireStable = version >= 7 && fields.boolean()
    return { groupId, requireStable, topics: version >= 2 ? topics : (topics ?? []) }
  },
  async serve({ groupId, topics, requireStable }, { ask }) {
    const all = await ask({ api: 'OffsetFetch', groupId })
    return offsetsOfPartitions(all, topics ?? allOf(all.offsets), requireStable)
  },
  encodeResponse: (fields, { errorCode, topics }, version) => {
    if (version >= 3) fields.int32(noThrottle)
    writeTopics(fields, topics, (writer, committed) => {
      const { partition, offset, leaderEpoch = noLeaderEpoch, metadata, errorCode: ofPartition } = committed
      writer.int32(partition).int64(offset)
      if (version >= 5) writer.int32(leaderEpoch)
      // Version 1 has no top-level error code.
      writer
        .string(metadata)
        .int16(version >= 2 ? ofPartition : errorCode)
        .end()
    })
    if (version >= 2) fields.int16(errorCode)
  },
}

function allOf(offsets: readonly FetchedOffset[]): readonly TopicPartitions[] {
  const partitionsByTopic = new Map<string, number[]>()
  for (const { topic, partition } of offsets) entryOf(partitionsByTopic, topic, () => []).push(partition)
  return [...partitionsByTopic].map(([topic, partitions]) => ({ topic, partitions }))
}
