/**
 * Fetches single records of a topic by their offsets, at isolation 0.
 *
 * A Fetch has one offset for each partition. So each partition goes through its wanted offsets in rising order, and the
 * partitions of one broker share their requests. The offsets are divided among lanes, each with a Fetch in flight.
 */
import { type Deferred, deferred } from '../../base/deferred.js'
import { coordinationError, retriableError, withBrokerAdvice } from '../../base/errors.js'
import type { ApiRequest, ApiResponse, Node } from '../../kafka/requests/api-table.js'
import { atLeader, checkCode, readingOf, type TopicPartition } from '../../kafka/requests/at-leader.js'
import type { Cluster } from '../../kafka/requests/cluster.js'
import { dispositionOf } from '../../kafka/requests/error-table.js'
import { OperatingFailure } from '../../kafka/requests/failures.js'
import type { FetchedBatch, FetchedRecord } from '../../kafka/requests/record-types.js'
import { retryRequest, untilAborted } from '../../kafka/requests/retry.js'
import { SharedRequests } from '../../kafka/requests/shared-requests.js'
import { nameOf } from '../../kafka/requests/source.js'

export interface FoundRecord extends FetchedRecord {
  /** The newest timestamp of its batch, in ms since 1970. */
  readonly timestamp: number
  /**
   * The timestamp of the record's marker, or of the record outside a transaction. Undefined if the response ended
   * before the marker.
   */
  readonly markerTimestamp: number | undefined
}

interface PendingLookup extends Deferred<FoundRecord | undefined> {
  readonly offset: bigint
  readonly expiresAt: number
}

interface Lookups extends TopicPartition {
  readonly lane: number
  /** Those of the running pass, highest offset first. */
  pass: PendingLookup[]
  /** Later ones wait for the next pass, so that new low offsets cannot starve high ones. */
  later: PendingLookup[]
}

/** Estimates of a partition's batch and record sizes, from earlier Fetch responses. */
interface Sizes {
  /** Enough for one batch. */
  leastBytes: number
  /** Of the last response. Undefined before the first. */
  bytesPerOffset: number | undefined
}

type AskedPartition = ApiRequest<'Fetch'>['partitions'][number]

const minBytes = 8 * 1024
const maxBytes = 1024 * 1024
const maxBytesInAll = 8 * maxBytes
/** Reading so many bytes takes about as long as a further request. Records that lie closer together are scanned for. */
const bytesPerRequest = 128 * 1024
const maxOffsetsAtOnce = 128
/** With one lane, a partition would give one scattered record in each round trip. All lanes share one connection. */
const lanes = 8
/** So many offsets in a row have the same lane, so that neighbours still share a response. */
const offsetsPerStripe = 4_096

export class RecordLookup {
  readonly #cluster: Cluster
  readonly #topic: string
  readonly #signal: AbortSignal
  /** By `keyOf`. */
  readonly #running = new Map<number, Lookups>()
  readonly #sizes = new Map<number, Sizes>()
  readonly #brokers = new Map<string, SharedRequests<ApiResponse<'Fetch'>, AskedPartition>>()

  constructor(cluster: Cluster, topic: string, signal: AbortSignal) {
    this.#cluster = cluster
    this.#topic = topic
    this.#signal = signal
  }

  /**
   * Resolves with undefined if the log no longer has the record. `offset` must be below the high watermark.
   *
   * @throws the signal's reason; `UNAUTHORIZED`, `TOPIC`; `TRANSPORT` if Kafka does not respond for two request
   *   timeouts, or if the lookup is still queued at `expiresAt`.
   */
  find(partition: number, offset: bigint, expiresAt: number): Promise<FoundRecord | undefined> {
    const { promise, resolve, reject } = deferred<FoundRecord | undefined>()
    const lane = Math.floor(Number(offset) / offsetsPerStripe) % lanes
    const running = this.#running.get(keyOf({ partition, lane }))
    const lookups = running ?? { topic: this.#topic, partition, lane, pass: [], later: [] }
    lookups.later.push({ offset, expiresAt, promise, resolve, reject })
    if (running === undefined) void this.#run(lookups)
    return promise
  }

  async #run(lookups: Lookups): Promise<void> {
    const { runtime } = this.#cluster
    this.#running.set(keyOf(lookups), lookups)
    // Calls of the same tick can then share a pass.
    await Promise.resolve()
    try {
      while (lookups.later.length > 0) {
        lookups.pass = lookups.later.splice(0).sort((a, b) => Number(b.offset - a.offset))
        while (this.#dropExpired(lookups) > 0) {
          const deadline = this.#cluster.deadline(2, this.#signal)
          await retryRequest(runtime, readingOf(lookups), deadline, () => this.#step(lookups))
        }
      }
    } catch (error) {
      for (const { reject } of lookups.pass.concat(lookups.later)) reject(error)
    }
    this.#running.delete(keyOf(lookups))
  }

  /** Rejects the next lookups while nobody waits for them any more. Returns how many are left in the pass. */
  #dropExpired(lookups: Lookups): number {
    const { pass } = lookups
    const now = this.#cluster.runtime.monotonicNow()
    let late: Error | undefined
    while ((pass.at(-1)?.expiresAt ?? now) < now) {
      late ??= retriableError(withBrokerAdvice(`Timed out reading ${nameOf(lookups)}`))
      pass.pop()?.reject(late)
    }
    return pass.length
  }

  async #step(lookups: Lookups): Promise<void> {
    const { partition, pass } = lookups
    const needs = pass
      .slice(-maxOffsetsAtOnce)
      .map(({ offset }) => offset)
      .reverse()
    const sizes = this.#sizes.get(partition) ?? { leastBytes: minBytes, bytesPerOffset: undefined }
    this.#sizes.set(partition, sizes)
    const bytes = bytesFor(needs, sizes)
    const response = await atLeader(this.#cluster, lookups, untilAborted(undefined), ({ node, leaderEpoch }) => {
      const offset = needs[0] ?? 0n
      const asked = { partition, currentLeaderEpoch: leaderEpoch, offset, lastFetchedEpoch: -1, needs, maxBytes: bytes }
      return this.#requestsTo(node, lookups.lane).ask(untilAborted(undefined), asked)
    })
    checkCode(this.#cluster, lookups, 'Fetch', response.errorCode)
    const found = response.partitions.find((candidate) => candidate.partition === partition)
    if (found === undefined) throw new OperatingFailure('the Fetch response does not include the partition')
    if (dispositionOf('Fetch', found.errorCode) === 're-read') return pass.pop()?.resolve(undefined)
    checkCode(this.#cluster, lookups, 'Fetch', found.errorCode)
    const settled = settle(lookups, needs.length, found.batches)
    // Only the first partition of a response gets a batch that is larger than what was asked for.
    if (settled === 0 && bytes === maxBytes) throw new OperatingFailure('Fetch returned no batch')
    if (settled === 0) sizes.leastBytes = Math.min(Math.floor(1.5 * bytes), maxBytes)
    const [first, last] = [found.batches[0], found.batches.at(-1)]
    if (first === undefined || last === undefined || last.lastOffset + 1n >= found.highWatermark) return
    sizes.bytesPerOffset = bytes / Number(last.lastOffset - first.baseOffset + 1n)
    // One large batch must not make all later responses large.
    if (4 * bytes < found.batches.length * sizes.leastBytes)
      sizes.leastBytes = Math.max(minBytes, Math.floor(0.9 * sizes.leastBytes))
  }

  #requestsTo(node: Node, lane: number): SharedRequests<ApiResponse<'Fetch'>, AskedPartition> {
    const key = `${node.id} ${node.host} ${node.port} ${lane}`
    const requests =
      this.#brokers.get(key) ?? new SharedRequests(this.#cluster.runtime, (all) => this.#fetch(node, all))
    this.#brokers.set(key, requests)
    return requests
  }

  #fetch(node: Node, partitions: readonly AskedPartition[]): Promise<ApiResponse<'Fetch'>> {
    const sizes = { maxWaitMs: 0, minBytes: 1, maxBytes: maxBytesInAll, partitionMaxBytes: maxBytes }
    const request = { api: 'Fetch', ...sizes, topic: this.#topic, partitions } as const
    return this.#cluster.connection.request(node, 'lookup', request, this.#cluster.deadline(1))
  }
}

function keyOf({ partition, lane }: Pick<Lookups, 'partition' | 'lane'>): number {
  return partition * lanes + lane
}

/** The size of a response that reaches from the first of these rising offsets over all that follow it closely. */
function bytesFor(offsets: readonly bigint[], { leastBytes, bytesPerOffset }: Sizes): number {
  if (bytesPerOffset === undefined) return leastBytes
  let bytes = leastBytes
  for (let index = 1; index < offsets.length; index++) {
    const gap = bytesPerOffset * Number((offsets[index] ?? 0n) - (offsets[index - 1] ?? 0n))
    if (gap > bytesPerRequest) break
    bytes += gap
  }
  return Math.min(Math.ceil(bytes), maxBytes)
}

/** Settles those of the `asked` lowest lookups that the batches reach. Returns their number. */
function settle(lookups: Lookups, asked: number, batches: readonly FetchedBatch[]): number {
  const { pass } = lookups
  let settled = 0
  for (const [index, { baseOffset, lastOffset, records, maxTimestamp, undecodable }] of batches.entries()) {
    for (
      let next = pass.at(-1);
      settled < asked && next !== undefined && next.offset <= lastOffset;
      next = pass.at(-1)
    ) {
      const { offset, resolve, reject } = next
      const record = records.find((candidate) => candidate.offset === offset)
      if (undecodable !== undefined && offset >= baseOffset) {
        const message = `The batch at offset ${baseOffset} of ${nameOf(lookups)} cannot be read: ${undecodable}; unless a package is missing, stop the program that wrote it, and write the record again as in docs/operations/runbooks.md#repair-one-entity`
        reject(coordinationError('TOPIC', message, { topic: lookups.topic }))
      } else if (record === undefined) resolve(undefined)
      else
        resolve({
          offset,
          key: record.key,
          value: record.value,
          headers: record.headers,
          timestamp: Number(maxTimestamp),
          markerTimestamp: markerTimestampOf(batches, index),
        })
      pass.pop()
      settled += 1
    }
  }
  return settled
}

function markerTimestampOf(batches: readonly FetchedBatch[], index: number): number | undefined {
  const producerId = batches[index]?.producerId
  for (let at = index, batch = batches[at]; batch !== undefined; batch = batches[++at]) {
    if (batch.producerId !== producerId) continue
    if (!batch.transactional || batch.control !== undefined) return Number(batch.maxTimestamp)
  }
  return undefined
}
