/** Translates between the client's requests and the more general ones that the cluster in memory serves. */
import type { ApiName, ApiRequest } from '../../kafka/requests/api-table.js'
import { committedFilter } from '../../kafka/requests/committed.js'
import { lacksRecords } from '../../kafka/requests/holes.js'
import { landmarkOf } from '../../kafka/requests/log-landmark.js'
import {
  type DecodedBatch,
  type EncodedBatch,
  type FetchedBatch,
  type ProducedBatch,
  shortestMarkerBytes,
} from '../../kafka/requests/record-types.js'
import { offsetsOfPartitions } from './group-offsets.js'
import { bytesOf } from './log.js'
import { ofEachPartition } from './refusal.js'
import type { ServedRequest, ServedResponse, StoredBatch } from './served.js'

interface Adapted {
  readonly request: ServedRequest
  readonly adapt: (response: ServedResponse) => unknown
}

/**
 * Completes the library's requests by what it never varies (`acks`, isolation level, one topic), and shortens the
 * responses likewise.
 */
export function adapted(request: ApiRequest<ApiName>): Adapted {
  if (request.api === 'Produce') {
    const topics = request.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition, batch }) => ({ partition, batch: detached(batch) })),
    }))
    return asItIs({ acks: -1, ...request, topics })
  }
  if (request.api === 'Fetch') {
    const { api, topic, partitions, partitionMaxBytes, maxWaitMs, minBytes, maxBytes } = request
    const named = partitions.map((partition) => ({ maxBytes: partitionMaxBytes, ...partition }))
    return {
      request: { api, maxWaitMs, minBytes, maxBytes, isolation: 0, topics: [{ topic, partitions: named }] },
      adapt: (response) => {
        const { errorCode, topics } = response as ServedResponse<'Fetch'>
        const shown = topics[0]?.partitions.map(({ lastStableOffset, abortedTransactions, ...known }) =>
          request.skipsMarkers === true ? { ...known, batches: known.batches.map(withSize) } : known,
        )
        return { errorCode, partitions: shown ?? [] }
      },
    }
  }
  if (request.api === 'FetchCommitted') {
    const { topics, partitionMaxBytes, maxWaitMs, minBytes, maxBytes } = request
    const named = ofEachPartition(topics, (partition) => ({ maxBytes: partitionMaxBytes, ...partition }))
    return {
      request: { api: 'Fetch', maxWaitMs, minBytes, maxBytes, isolation: 1, topics: named },
      adapt: (response) => {
        const { errorCode, topics } = response as ServedResponse<'Fetch'>
        return {
          errorCode,
          topics: ofEachPartition(topics, (read) => {
            const isCommitted = committedFilter(read.abortedTransactions)
            return { ...read, batches: read.batches.map((batch) => encoded(batch, isCommitted(batch))) }
          }),
        }
      },
    }
  }
  if (request.api === 'OffsetFetch') {
    const { topics, ...rest } = request
    return {
      request: rest,
      adapt: (response) => offsetsOfPartitions(response as ServedResponse<'OffsetFetch'>, topics, true),
    }
  }
  if (request.api === 'ListGroups') {
    // Every group in memory is a classic one, and so of no type that the client asks for.
    return { request: { api: 'ListGroups' }, adapt: (response) => ({ ...response, groups: [] }) }
  }
  if (request.api === 'ListOffsets') {
    const { api, isolation = 0, topic } = request
    // This cluster has no tiered storage.
    const partitions = request.partitions.map(({ at, ...partition }) => ({
      ...partition,
      at: at === 'earliest-local' ? ('earliest' as const) : at,
    }))
    return {
      request: { api, isolation, topics: [{ topic, partitions }] },
      adapt: (response) => {
        const { topics } = response as ServedResponse<'ListOffsets'>
        return { partitions: topics[0]?.partitions.map(({ timestamp, ...known }) => known) ?? [] }
      },
    }
  }
  return asItIs(request as ServedRequest)
}

/**
 * The client uses the memory of encoded records again, and a request here may be served or looked at much later. The
 * spread reads them back.
 */
function detached({ encoded: _, ...batch }: ProducedBatch): ProducedBatch {
  return batch
}

function asItIs(request: ServedRequest): Adapted {
  return { request, adapt: (response) => response }
}

function withSize(batch: StoredBatch): FetchedBatch {
  return { ...batch, bytes: batch.control === undefined ? bytesOf(batch) : shortestMarkerBytes }
}

function encoded(batch: StoredBatch, isCommitted: boolean): EncodedBatch {
  const bytes = bytesOf(batch)
  const hasHoles = lacksRecords(batch.control, batch.records.length, batch.lastOffset - batch.baseOffset)
  const committed = {
    bytes,
    decode: async () => copiedRecords(batch, bytes),
    split: () => undefined,
    landmarkAt: () => landmarkOf(batch),
  }
  return { ...batch, hasHoles, bytes, committed: isCommitted ? committed : undefined }
}

/** Copies each record when it is asked for, so that a reader that changes a message does not change the log. */
function copiedRecords(batch: StoredBatch, bytes: number): DecodedBatch {
  const copy = (field: Uint8Array | null): Buffer | null => field && Buffer.from(field)
  let index = 0
  return {
    bytes,
    readInto(sink) {
      for (let record = batch.records[index++]; record !== undefined; record = batch.records[index++]) {
        const timestamp = batch.logAppendTime ? batch.maxTimestamp : record.timestamp
        const headers = record.headers.map(([name, content]) => [name, copy(content)] as const)
        if (!sink.add(record.offset, timestamp, copy(record.key), copy(record.value), headers)) break
      }
      return index >= batch.records.length
    },
  }
}
