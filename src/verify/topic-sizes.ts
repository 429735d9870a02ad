/**
 * Measures the partitions of a topic with a bounded number of Fetch requests: a small partition is read whole, and a
 * large one is sampled.
 *
 * The measurement needs READ on the topic. It keeps only the keys of one partition's samples for each broker.
 */
import { isCoordinationError } from '../base/errors.js'
import type { MetadataTopic, Node } from '../kafka/requests/api-table.js'
import { fetchAt, listOffset, retryRead, type TopicPartition } from '../kafka/requests/at-leader.js'
import type { Cluster } from '../kafka/requests/cluster.js'
import { type Deadline, isPast } from '../kafka/requests/deadline.js'
import { isOperatingFailure } from '../kafka/requests/failures.js'
import type { FetchedBatch } from '../kafka/requests/record-types.js'
import { type Asked, byLeader, mayRead } from '../kafka/requests/survey.js'
import type { PartitionScan } from '../topics/read/scan.js'
import { keyText } from '../topics/table/judge.js'
import type { PartitionSize } from './growth-findings.js'
import { SizeEstimate } from './size-estimate.js'

/** 64 MiB in steps of 128 KiB. */
const fetchesOfTopic = 512
const fetchesOfPartition = { min: 12, max: 32 }
const maxAttempts = 3

/** Empty if the topic is not there or may not be read. What fails or comes too late is `at-least`. */
export async function measureTopic(
  cluster: Cluster,
  asked: Asked<MetadataTopic>,
  brokers: readonly Node[],
  deadline: Deadline,
): Promise<readonly PartitionSize[]> {
  if (asked.kind !== 'responded' || !mayRead(asked.value)) return []
  const { topic, partitions } = asked.value
  const { min, max } = fetchesOfPartition
  const fetches = Math.max(min, Math.min(max, Math.floor(fetchesOfTopic / partitions.length)))
  // A request that times out resets the socket that the other checks and this client's leaders use.
  const unhurried = { ...deadline, responsesUntil: Number.POSITIVE_INFINITY }
  const sizes = new Map<number, PartitionSize>()
  await Promise.all(
    [...byLeader(partitions, brokers).values()].map(async (those) => {
      for (const partition of those) {
        if (isPast(cluster.runtime, deadline)) return
        const size = await measurePartition(cluster, { topic, partition }, fetches, unhurried)
        if (size !== undefined) sizes.set(partition, size)
      }
    }),
  )
  return partitions.map(({ partition }) => sizes.get(partition) ?? { ...nothing, partition })
}

const nothing = { bytes: 0, markerBytes: 0, longestMarkerRunBytes: 0, uncleanedMs: 0, accuracy: 'at-least' } as const

/** The sizes with what a scan of the whole partition knows better. */
export function withScans(sizes: readonly PartitionSize[], scans: readonly PartitionScan[]): readonly PartitionSize[] {
  const byPartition = new Map(scans.map((scan) => [scan.partition, scan]))
  return sizes.map((size) => {
    const scan = byPartition.get(size.partition)
    if (scan === undefined) return size
    if (scan.problem === undefined) return { ...size, ...scan.size, accuracy: 'exact' }
    const bytes = Math.max(size.bytes, scan.size.bytes)
    const markerBytes = Math.max(size.markerBytes, scan.size.markerBytes)
    return { ...size, bytes, markerBytes, longestMarkerRunBytes: scan.size.longestMarkerRunBytes }
  })
}

/** Undefined if its offsets could not be asked. */
async function measurePartition(
  cluster: Cluster,
  place: TopicPartition,
  fetches: number,
  deadline: Deadline,
): Promise<PartitionSize | undefined> {
  const ask = async <T>(request: () => Promise<T>): Promise<T | undefined> => {
    deadline.signal?.throwIfAborted()
    if (isPast(cluster.runtime, deadline)) return undefined
    try {
      return await retryRead(cluster, place, maxAttempts, deadline, request)
    } catch (error) {
      deadline.signal?.throwIfAborted()
      if (isCoordinationError(error, 'CLOSED') || !isOperatingFailure(error)) throw error
      return undefined
    }
  }
  const end = await ask(() => listOffset(cluster, place, 'latest', deadline))
  if (end === undefined) return undefined
  const first = end === 0n ? end : await ask(() => listOffset(cluster, place, 'earliest', deadline))
  if (first === undefined) return undefined
  const estimate = new SizeEstimate(first, end, fetches)
  const replaced = new ReplacedRecords()
  for (let from = estimate.next(); from !== undefined; from = estimate.next()) {
    const batches = (await ask(() => fetchAt(cluster, place, from, deadline))) ?? []
    if (batches.length === 0) break
    estimate.add(from, batches)
    replaced.take(batches)
  }
  const size = estimate.result()
  // The samples need not include the newest append.
  if (size.accuracy === 'estimate') replaced.take((await ask(() => fetchAt(cluster, place, end - 1n, deadline))) ?? [])
  return { ...nothing, ...size, partition: place.partition, uncleanedMs: replaced.uncleanedMs }
}

/** Finds two records of one key. The cleaner would have removed one, so it has not passed the later of them. */
class ReplacedRecords {
  readonly #firstSeen = new Map<string, { readonly offset: bigint; readonly time: number }>()
  #oldestReplacement = Number.POSITIVE_INFINITY
  #newest = 0

  /** Counts up to the newest append and not up to now, because an idle partition is never cleaned. */
  get uncleanedMs(): number {
    return Math.max(0, this.#newest - this.#oldestReplacement)
  }

  take(batches: readonly FetchedBatch[]): void {
    for (const { logAppendTime, maxTimestamp, records } of batches) {
      if (!logAppendTime) continue
      const time = Number(maxTimestamp)
      this.#newest = Math.max(this.#newest, time)
      for (const { key, offset } of records) {
        if (key === null) continue
        const text = keyText(key)
        const seen = this.#firstSeen.get(text)
        if (seen === undefined) this.#firstSeen.set(text, { offset, time })
        else if (seen.offset !== offset) {
          this.#oldestReplacement = Math.min(this.#oldestReplacement, Math.max(seen.time, time))
        }
      }
    }
  }
}
