/** ListOffsets 1 to 8: the first offset of a partition, its end, or the first one at or after a timestamp. */
import type { ServedRequest } from '../../memory/served.js'
import { NoResponse, noThrottle, type RelayedCodec } from '../server-codec.js'
import { readTopics, writeTopics } from './shared-fields.js'

type Position = ServedRequest<'ListOffsets'>['topics'][number]['partitions'][number]['at']

const latest = -1n
const earliest = -2n
const earliestLocal = -4n
const noLeaderEpoch = -1

export const listOffsets: RelayedCodec<'ListOffsets'> = {
  name: 'ListOffsets',
  apiKey: 2,
  minVersion: 1,
  maxVersion: 8,
  flexibleFrom: 6,
  decodeRequest: (fields, version) => {
    fields.int32() // Replica.
    const isolation = version >= 2 && fields.int8() === 1 ? 1 : 0
    const topics = readTopics(fields, (partitionFields) => {
      const partition = partitionFields.int32()
      const currentLeaderEpoch = version >= 4 ? partitionFields.int32() : noLeaderEpoch
      const at = positionOf(partitionFields.int64(), version)
      partitionFields.end()
      return { partition, currentLeaderEpoch, at }
    })
    return { api: 'ListOffsets', isolation, topics }
  },
  encodeResponse: (fields, { topics }, version) => {
    if (version >= 2) fields.int32(noThrottle)
    writeTopics(fields, topics, (partitionFields, response) => {
      partitionFields
        .int32(response.partition)
        .int16(response.errorCode)
        .int64(response.timestamp)
        .int64(response.offset)
      if (version >= 4) partitionFields.int32(response.leaderEpoch)
      partitionFields.end()
    })
  },
}

function positionOf(timestamp: bigint, version: number): Position {
  if (timestamp === latest) return 'latest'
  if (timestamp === earliest || (timestamp === earliestLocal && version >= 8)) return 'earliest'
  if (timestamp >= 0n) return timestamp
  throw new NoResponse(
    'close',
    `ListOffsets at ${timestamp} is not served, only at -1 (end), -2 (begin) and timestamps`,
  )
}
