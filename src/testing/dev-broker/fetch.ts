/**
 * Fetch, read and written by hand. A client that asks for a session gets session 0, which means none (KIP-227).
 *
 * The size limits count the encoded bytes. As in Kafka the first batch of a response is sent whatever its size, since a
 * reader could otherwise never pass it; further batches are sent only if they fit.
 */

import type { FieldWriter, TaggedField } from '../../kafka/wire/bytes/fields.js'
import { rangeOf } from '../../kafka/wire/protocol/messages.js'
import { readTopics, writeTopics } from '../../kafka/wire/protocol/topics.js'
import { code } from '../memory/codes.js'
import type { FetchedPartition, ServedRequest, ServedResponse } from '../memory/served.js'
import { noThrottle, type ServerCodec } from './server-codec.js'
import { encodeStored } from './stored-batch.js'

type AskedFetch = Omit<ServedRequest<'Fetch'>, 'api'>

export interface FetchQuestion extends AskedFetch {
  /** 0 = none. */
  readonly sessionId: number
}

interface EncodedPartition extends Omit<FetchedPartition, 'batches'> {
  readonly records: readonly Uint8Array[]
}

export interface FetchResponse {
  readonly isolation: AskedFetch['isolation']
  readonly errorCode: number
  readonly topics: readonly { readonly topic: string; readonly partitions: readonly EncodedPartition[] }[]
}

const noSession = 0
const noLeaderEpoch = -1
const noPreferredReplica = -1
const divergingEpochTag = 0

export const fetch: ServerCodec<FetchQuestion, FetchResponse> = {
  name: 'Fetch',
  ...rangeOf('Fetch', 'served'),
  decodeRequest: (fields, version) => {
    fields.int32() // Replica.
    const maxWaitMs = fields.int32()
    const minBytes = fields.int32()
    const maxBytes = fields.int32()
    const isolation = fields.int8() === 1 ? 1 : 0
    const sessionId = version >= 7 ? fields.int32() : noSession
    if (version >= 7) fields.int32() // Epoch of the session.
    const topics = readTopics(fields, (partitionFields) => {
      const partition = partitionFields.int32()
      const currentLeaderEpoch = version >= 9 ? partitionFields.int32() : noLeaderEpoch
      const offset = partitionFields.int64()
      const lastFetchedEpoch = version >= 12 ? partitionFields.int32() : noLeaderEpoch
      if (version >= 5) partitionFields.int64() // Where a follower's log begins.
      const partitionMaxBytes = partitionFields.int32()
      partitionFields.end()
      return { partition, currentLeaderEpoch, offset, lastFetchedEpoch, maxBytes: partitionMaxBytes }
    })
    if (version >= 7) readTopics(fields, () => fields.int32()) // Topics to forget, which only a session has.
    if (version >= 11) fields.string() // Rack.
    fields.end()
    return { isolation, maxWaitMs, minBytes, maxBytes, sessionId, topics }
  },
  async serve({ sessionId, ...asked }, { ask }) {
    const { isolation, maxBytes } = asked
    if (sessionId !== noSession) return { isolation, errorCode: code.fetchSessionIdNotFound, topics: [] }
    const { errorCode, topics } = await ask({ api: 'Fetch', ...asked })
    return { isolation, errorCode, topics: encodedWithin(topics, maxBytes, partitionLimits(asked)) }
  },
  encodeResponse: (fields, { isolation, errorCode, topics }, version) => {
    fields.int32(noThrottle)
    if (version >= 7) fields.int16(errorCode).int32(noSession)
    writeTopics(fields, topics, (partitionFields, partition) => {
      writePartition(partitionFields, partition, isolation, version)
    })
    fields.end()
  },
}

function writePartition(
  fields: FieldWriter,
  partition: EncodedPartition,
  isolation: AskedFetch['isolation'],
  version: number,
): void {
  const { divergingEpoch, abortedTransactions, records } = partition
  fields.int32(partition.partition).int16(partition.errorCode).int64(partition.highWatermark)
  fields.int64(partition.lastStableOffset)
  if (version >= 5) fields.int64(partition.logStartOffset)
  // Readers of everything get no list of aborted transactions.
  fields.array(isolation === 0 ? null : abortedTransactions, (aborted, { producerId, firstOffset }) => {
    aborted.int64(producerId).int64(firstOffset).end()
  })
  if (version >= 11) fields.int32(noPreferredReplica)
  fields.bytes(Buffer.concat(records))
  const tagged: TaggedField[] = []
  if (divergingEpoch !== undefined) {
    const { epoch, endOffset } = divergingEpoch
    tagged.push([divergingEpochTag, (tag) => tag.int32(epoch).int64(endOffset).end()])
  }
  fields.end(...tagged)
}

function partitionLimits({ topics }: AskedFetch): ReadonlyMap<string, number> {
  return new Map(
    topics.flatMap(({ topic, partitions }) =>
      partitions.map(({ partition, maxBytes }) => [`${topic}-${partition}`, maxBytes] as const),
    ),
  )
}

function encodedWithin(
  topics: ServedResponse<'Fetch'>['topics'],
  maxBytes: number,
  limits: ReadonlyMap<string, number>,
): FetchResponse['topics'] {
  let left = maxBytes
  let isFirst = true
  return topics.map(({ topic, partitions }) => ({
    topic,
    partitions: partitions.map(({ batches, ...rest }) => {
      const records: Uint8Array[] = []
      let leftHere = Math.min(left, limits.get(`${topic}-${rest.partition}`) ?? 0)
      for (const batch of batches) {
        const bytes = encodeStored(batch)
        if (bytes.length > leftHere && !isFirst) break
        isFirst = false
        records.push(bytes)
        left -= bytes.length
        leftHere -= bytes.length
      }
      return { ...rest, records }
    }),
  }))
}
