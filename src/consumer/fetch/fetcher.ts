/** Fetches each partition from its current leader into a feed (buffer). Resets offsets that have left the log. */

import { sleep } from '../../base/runtime.js'
import type { CommittedPartition, Node } from '../../kafka/requests/api-table.js'
import { localStartAt, nextBatchAt, readingOf } from '../../kafka/requests/at-leader.js'
import type { Cluster } from '../../kafka/requests/cluster.js'
import { dispositionOf } from '../../kafka/requests/error-table.js'
import { checkAnswer, checkRetriable } from '../../kafka/requests/failures.js'
import { isDisplaced } from '../../kafka/requests/landmark.js'
import { backoffMs } from '../../kafka/requests/retry.js'
import {
  leaderOf,
  nameOf,
  offsetAt,
  persist,
  type StallCause,
  topicIdOf,
  unavailable,
  withheld,
} from '../../kafka/requests/source.js'
import { BrokerPoll } from './broker-poll.js'
import type { Feed } from './fetch-buffer.js'
import { changeOf, isOtherTopic, type LogChange } from './log-change.js'
import type { OldTransactions } from './old-transactions.js'
import { ReadBudget } from './read-budget.js'

/** Called when a feed's offset is reset. `text` names the partition, the old offset and the reason. */
type OnJump = (text: string, change: LogChange) => void

export class Fetcher {
  readonly budget: ReadBudget = new ReadBudget()
  readonly #cluster: Cluster
  readonly #transactions: OldTransactions
  readonly #warn: (text: string) => void
  readonly #polls = new Map<string, BrokerPoll>()
  readonly #probing = new Set<Feed>()
  /** The start of the leader's local log, as last asked. An empty answer below it needs no further question. */
  readonly #localStarts = new WeakMap<Feed, bigint>()
  /** Partitions and offsets whose gap was warned of, because each `table` would meet it again. */
  readonly #warnedGaps = new Map<string, bigint>()

  constructor(cluster: Cluster, transactions: OldTransactions, warn: (text: string) => void) {
    this.#cluster = cluster
    this.#transactions = transactions
    this.#warn = warn
  }

  /** Fills the feed until the signal of its source aborts or a permanent error comes. The feed then fails with that. */
  follow(feed: Feed, onJump: OnJump): void {
    this.#follow(feed, onJump).catch((error: unknown) => feed.fail(error))
  }

  async #follow(feed: Feed, onJump: OnJump): Promise<never> {
    const { metadata, runtime } = this.#cluster
    const { source } = feed
    let refusal: CommittedPartition | undefined
    for (let attempt = 0; ; attempt++) {
      const { node, leaderEpoch } = await leaderOf(this.#cluster, source)
      const isNewTopic = isOtherTopic(feed.fetchFrom.topicId, topicIdOf(this.#cluster, source.topic))
      if (isNewTopic || refusal !== undefined) await this.checkPosition(feed, refusal, onJump)
      this.#localStarts.delete(feed)
      // A full feed gets no answer that would clear an earlier report.
      if (feed.isFull) source.noteStall(undefined)
      try {
        refusal = await this.#pollAt(node).fill(feed, leaderEpoch, (answer, isIdle) => {
          attempt = 0
          const lacksRecords = answer.batches.length === 0 && feed.fetchFrom.offset < answer.lastStableOffset
          if (feed.isFull || !lacksRecords) source.noteStall(this.#openTransactionIn(answer, feed))
          // An answer that other partitions have filled neither begins a stall nor ends one.
          else if (isIdle) {
            source.noteStall(withheld(source))
            void this.#stepOverGap(feed, answer)
          }
        })
        const isOutOfRange = dispositionOf('Fetch', refusal.errorCode) === 're-read'
        if (!isOutOfRange) checkAnswer('Fetch', refusal.errorCode, readingOf(source))
      } catch (error) {
        checkRetriable(error, readingOf(source))
        refusal = undefined
      }
      source.noteStall(unavailable(source))
      metadata.forget(source.topic, source.partition)
      await sleep(runtime, backoffMs(runtime, attempt), source.signal)
    }
  }

  /** Makes the feed jump if its next offset is no longer in the log that it was reading. */
  async checkPosition(feed: Feed, refusal: CommittedPartition | undefined, onJump: OnJump): Promise<void> {
    const { source, fetchFrom } = feed
    const start = await offsetAt(this.#cluster, source, 'earliest')
    const end = await offsetAt(this.#cluster, source, 'latest')
    const topicId = topicIdOf(this.#cluster, source.topic)
    const cutAt = refusal?.divergingEpoch?.endOffset
    const { landmark } = fetchFrom
    const isLandmarkDisplaced =
      landmark !== undefined &&
      (topicId === undefined || refusal?.ignoresLastFetchedEpoch === true) &&
      cutAt === undefined &&
      (landmark.lastOffset >= end ||
        (await persist(this.#cluster, source, () =>
          isDisplaced(this.#cluster, source, landmark, this.#cluster.deadline(1)),
        )))
    const change = changeOf(fetchFrom, { topicId, start, end, cutAt, isLandmarkDisplaced })
    // The leader may lack the epoch and no record. Without the epoch the next Fetch goes on.
    if (change === undefined) return feed.moveTo({ ...fetchFrom, leaderEpoch: -1 })
    const range = `the log runs from ${start} to ${end}`
    onJump(`offset ${fetchFrom.offset} of ${nameOf(source)} is gone, ${range}: ${change.why}`, change)
    feed.jumpTo({ offset: change.to, leaderEpoch: -1, topicId }, end)
  }

  /**
   * Compaction can remove the last batches of a log, and a reading up to its end would then wait for ever. An empty
   * answer alone does not prove that (I12): see `nextBatchAt`.
   */
  async #stepOverGap(feed: Feed, { lastStableOffset }: CommittedPartition): Promise<void> {
    const { fetchFrom, source } = feed
    const isRemote = (): boolean => fetchFrom.offset < (this.#localStarts.get(feed) ?? 0n)
    if (isRemote() || this.#probing.has(feed)) return
    this.#probing.add(feed)
    try {
      // Asked first, so that no second Fetch spends the quota of tiered storage.
      this.#localStarts.set(feed, (await localStartAt(this.#cluster, source, this.#cluster.deadline(1))) ?? 0n)
      if (isRemote()) return
      const next = await nextBatchAt(this.#cluster, source, fetchFrom.offset, this.#cluster.deadline(1))
      if (feed.fetchFrom !== fetchFrom || (next.kind !== 'found' && next.kind !== 'none')) return
      const gapEnd = next.kind === 'found' ? next.batch.baseOffset : next.end
      // Otherwise the next Fetch brings a batch, or the leader has changed and has another end.
      if (gapEnd < lastStableOffset) return
      if (next.kind === 'none' && !next.isProven) this.#warnOfGap(feed, lastStableOffset)
      feed.skipGap(lastStableOffset)
      source.noteStall(undefined)
    } catch {
      // The next empty answer tries again.
    } finally {
      this.#probing.delete(feed)
    }
  }

  #warnOfGap({ source, fetchFrom }: Feed, end: bigint): void {
    if (this.#warnedGaps.get(nameOf(source)) === end) return
    this.#warnedGaps.set(nameOf(source), end)
    this.#warn(
      `The server gives no records for the offsets ${fetchFrom.offset} to ${end - 1n} of ${nameOf(source)}, so reading continues at ${end}. Compaction leaves such gaps. This server cannot say whether they are in tiered storage instead: if the topic is not compacted, read them again`,
    )
  }

  #openTransactionIn(
    { lastStableOffset, highWatermark }: CommittedPartition,
    { fetchFrom, isFull, source }: Feed,
  ): StallCause | undefined {
    // A reader is stalled if it has reached an open transaction. A full feed is never reported: it stops fetching, so
    // no later answer would clear the report when the transaction ends.
    if (isFull || fetchFrom.offset < lastStableOffset || lastStableOffset >= highWatermark) return undefined
    return {
      reason: 'open-transaction',
      text: `a transaction is open at offset ${lastStableOffset} of ${nameOf(source)}`,
      inquire: () => this.#transactions.name(source.topic, source.partition),
    }
  }

  #pollAt(node: Node): BrokerPoll {
    const key = `${node.id} ${node.host} ${node.port}`
    const poll = this.#polls.get(key) ?? new BrokerPoll(this.#cluster, node, this.budget)
    this.#polls.set(key, poll)
    return poll
  }
}
