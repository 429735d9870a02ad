/** The Fetch requests that a tailer sends to one broker, one at a time, and the rests between them. */

import type { ApiResponse, Node } from '../../kafka/requests/api-table.js'
import type { Cluster } from '../../kafka/requests/cluster.js'
import type { ChannelName } from '../../kafka/requests/connection.js'
import type { RecordParts } from '../../kafka/requests/record-types.js'
import { nextFetchBytes } from './fetch-size.js'
import type { TailedPartition } from './tailed-partition.js'

export interface FetchTarget {
  readonly tailed: TailedPartition
  readonly position: bigint
  readonly leaderEpoch: number
}

/** How long a broker may hold a Fetch while there is nothing new. */
export const longPollMs = 5_000
/** How long a poll rests behind a response that nobody waits for. */
export const restMs = 20
/**
 * Decoded records take several times their bytes. Those of larger responses outlive the young generation, and the heap
 * grows by hundreds of megabytes.
 */
const fetchBytes = 256 * 1024
const partsFetchBytes = 8 * fetchBytes

export interface PollOptions {
  readonly topic: string
  /** The channel of the long polls, which no other tailer of the connection may use; default `poll`. */
  readonly channel?: ChannelName
  /** A partition that is silent or lags for longer than this may have missed tombstones and is read again. */
  readonly longestSilenceMs: number
  /** The parts of each record to decode, for readers that keep no record. Default: all. */
  readonly needs?: RecordParts | undefined
}

export class LongPoll {
  readonly node: Node
  /** Partition -> offset asked for in the Fetch in flight; undefined between two requests. The tailer sets it. */
  asked: ReadonlyMap<number, bigint> | undefined
  readonly #cluster: Cluster
  readonly #options: PollOptions
  readonly #channel: ChannelName
  readonly #usualBytes: number
  /** The size limit of the next Fetch. */
  #bytes: number
  /** Set only during a rest. */
  #endRest: (() => void) | undefined

  constructor(cluster: Cluster, options: PollOptions, node: Node) {
    this.node = node
    this.#cluster = cluster
    this.#options = options
    this.#channel = options.channel ?? 'poll'
    this.#usualBytes = options.needs === undefined ? fetchBytes : partsFetchBytes
    this.#bytes = this.#usualBytes
  }

  async fetch(targets: readonly FetchTarget[]): Promise<ApiResponse<'Fetch'>> {
    const { connection, runtime, requestTimeoutMs } = this.#cluster
    const { topic, longestSilenceMs, needs } = this.#options
    const askedBytes = this.#bytes
    const askedAt = runtime.monotonicNow()
    // After a failure the next Fetch is a small one.
    this.#bytes = this.#usualBytes
    // Poll at least twice per silence limit, so an idle partition is not treated as stale.
    const maxWaitMs = Math.min(longPollMs, Math.floor(longestSilenceMs / 2))
    const response = await connection.request(
      this.node,
      this.#channel,
      {
        api: 'Fetch',
        maxWaitMs,
        minBytes: 1,
        maxBytes: askedBytes,
        partitionMaxBytes: askedBytes,
        skipsMarkers: true,
        topic,
        partitions: targets.map(({ tailed, position, leaderEpoch }) => ({
          partition: tailed.partition,
          currentLeaderEpoch: leaderEpoch,
          offset: position,
          lastFetchedEpoch: tailed.cursor.lastFetchedEpoch,
          ...(needs && { needs }),
        })),
      },
      { expiresAt: askedAt + maxWaitMs + requestTimeoutMs },
    )
    const tookMs = runtime.monotonicNow() - askedAt
    this.#bytes = nextFetchBytes(this.#usualBytes, { askedBytes, tookMs, partitions: response.partitions })
    return response
  }

  /** Ends the Fetch in flight, which rejects with `closed`. */
  cut(): void {
    this.#cluster.connection.reset(this.node, this.#channel)
  }

  /**
   * Without a rest, each renewal of an own lease would take two Fetches: one for its record, and one for its marker.
   */
  async restUnless(isAwaited: boolean): Promise<void> {
    if (isAwaited) return
    await new Promise<void>((resolve) => {
      const timer = this.#cluster.runtime.setTimer(restMs, resolve)
      this.#endRest = () => {
        timer.cancel()
        resolve()
      }
      this.#cluster.connection.resting?.(this.#endRest)
    })
    this.#endRest = undefined
  }

  endRest(): void {
    this.#endRest?.()
  }
}
