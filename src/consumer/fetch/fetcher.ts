/** Fetches each partition from its current leader into a buffer. Resets offsets that have left the log. */

import { entryOf } from '../../base/maps.js'
import { sleep } from '../../base/runtime.js'
import type { CommittedPartition, Node } from '../../kafka/requests/api-table.js'
import { localStartAt, nextBatchAt, readingOf } from '../../kafka/requests/at-leader.js'
import type { Cluster } from '../../kafka/requests/cluster.js'
import { dispositionOf } from '../../kafka/requests/error-table.js'
import { checkResponse, checkRetriable } from '../../kafka/requests/failures.js'
import { isDisplaced } from '../../kafka/requests/log-landmark.js'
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
import type { FetchBuffer } from './fetch-buffer.js'
import { changeOf, isOtherTopic, type LogChange } from './log-change.js'
import type { OldTransactions } from './old-transactions.js'
import { ReadBudget } from './read-budget.js'

/** Called when a buffer's offset is reset. `text` names the partition, the old offset and the reason. */
type OnJump = (text: string, change: LogChange) => void

export class Fetcher {
  readonly budget: ReadBudget = new ReadBudget()
  readonly #cluster: Cluster
  readonly #transactions: OldTransactions
  readonly #warn: (text: string) => void
  readonly #polls = new Map<string, BrokerPoll>()
  readonly #probing = new Set<FetchBuffer>()
  /** The start of the leader's local log, as last looked up. An empty response below it needs no further lookup. */
  readonly #localStarts = new WeakMap<FetchBuffer, bigint>()
  /** Partitions and offsets whose gap was warned of, because each `table` would meet it again. */
  readonly #warnedGaps = new Map<string, bigint>()

  constructor(cluster: Cluster, transactions: OldTransactions, warn: (text: string) => void) {
    this.#cluster = cluster
    this.#transactions = transactions
    this.#warn = warn
  }

  /**
   * Fills the buffer until the signal of its source aborts or a permanent error comes. The buffer then fails with that.
   */
  keepFilling(buffer: FetchBuffer, onJump: OnJump): void {
    this.#keepFilling(buffer, onJump).catch((error: unknown) => buffer.fail(error))
  }

  async #keepFilling(buffer: FetchBuffer, onJump: OnJump): Promise<never> {
    const { metadata, runtime } = this.#cluster
    const { source } = buffer
    let refusal: CommittedPartition | undefined
    for (let attempt = 0; ; attempt++) {
      const { node, leaderEpoch } = await leaderOf(this.#cluster, source)
      const isNewTopic = isOtherTopic(buffer.fetchFrom.topicId, topicIdOf(this.#cluster, source.topic))
      if (isNewTopic || refusal !== undefined) await this.checkPosition(buffer, refusal, onJump)
      this.#localStarts.delete(buffer)
      // A full buffer stops fetching, so no response would clear an earlier report.
      if (buffer.isFull) source.reportStall(undefined)
      try {
        refusal = await this.#pollAt(node).fill(buffer, leaderEpoch, (response, isIdle) => {
          attempt = 0
          if (response.batches.length > 0) buffer.onBatches?.(node.id)
          const lacksRecords = response.batches.length === 0 && buffer.fetchFrom.offset < response.lastStableOffset
          if (buffer.isFull || !lacksRecords) source.reportStall(this.#openTransactionIn(response, buffer))
          // If other partitions have filled the response, it neither begins a stall nor ends one.
          else if (isIdle) {
            source.reportStall(withheld(source))
            void this.#stepOverGap(buffer, response)
          }
        })
        const isOutOfRange = dispositionOf('Fetch', refusal.errorCode) === 're-read'
        if (!isOutOfRange) checkResponse('Fetch', refusal.errorCode, readingOf(source))
      } catch (error) {
        checkRetriable(error, readingOf(source))
        refusal = undefined
      }
      source.reportStall(unavailable(source))
      metadata.forget(source.topic, source.partition)
      await sleep(runtime, backoffMs(runtime, attempt), source.signal)
    }
  }

  /** Makes the buffer jump if its next offset is no longer in the log that it was reading. */
  async checkPosition(buffer: FetchBuffer, refusal: CommittedPartition | undefined, onJump: OnJump): Promise<void> {
    const { source, fetchFrom } = buffer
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
    if (change === undefined) return buffer.moveTo({ ...fetchFrom, leaderEpoch: -1 })
    const range = `the log runs from ${start} to ${end}`
    onJump(`offset ${fetchFrom.offset} of ${nameOf(source)} is gone, ${range}: ${change.why}`, change)
    buffer.jumpTo({ offset: change.to, leaderEpoch: -1, topicId }, end)
  }

  /**
   * Compaction can remove the last batches of a log, and a reading up to its end would then wait for ever. An empty
   * response alone does not prove that (I12, complete read): see `nextBatchAt`.
   */
  async #stepOverGap(buffer: FetchBuffer, { lastStableOffset }: CommittedPartition): Promise<void> {
    const { fetchFrom, source } = buffer
    const isRemote = (): boolean => fetchFrom.offset < (this.#localStarts.get(buffer) ?? 0n)
    if (isRemote() || this.#probing.has(buffer)) return
    this.#probing.add(buffer)
    try {
      // Asked first, so that no second Fetch spends the quota of tiered storage.
      this.#localStarts.set(buffer, (await localStartAt(this.#cluster, source, this.#cluster.deadline(1))) ?? 0n)
      if (isRemote()) return
      const next = await nextBatchAt(this.#cluster, source, fetchFrom.offset, this.#cluster.deadline(1))
      if (buffer.fetchFrom !== fetchFrom || (next.kind !== 'found' && next.kind !== 'none')) return
      const gapEnd = next.kind === 'found' ? next.batch.baseOffset : next.end
      // Otherwise the next Fetch brings a batch, or the leader has changed and has another end.
      if (gapEnd < lastStableOffset) return
      if (next.kind === 'none' && !next.isProven) this.#warnOfGap(buffer, lastStableOffset)
      buffer.skipGap(lastStableOffset)
      source.reportStall(undefined)
    } catch {
      // Try again after the next empty response.
    } finally {
      this.#probing.delete(buffer)
    }
  }

  #warnOfGap({ source, fetchFrom }: FetchBuffer, end: bigint): void {
    if (this.#warnedGaps.get(nameOf(source)) === end) return
    this.#warnedGaps.set(nameOf(source), end)
    this.#warn(
      `The server gives no records for the offsets ${fetchFrom.offset} to ${end - 1n} of ${nameOf(source)}, so reading continues at ${end}. Compaction leaves such gaps. This server cannot say whether they are in tiered storage instead: if the topic is not compacted, read them again`,
    )
  }

  #openTransactionIn(
    { lastStableOffset, highWatermark }: CommittedPartition,
    { fetchFrom, isFull, source }: FetchBuffer,
  ): StallCause | undefined {
    // A reader is stalled if it has reached an open transaction. A full buffer is never reported: it stops fetching, so
    // no later response would clear the report when the transaction ends.
    if (isFull || fetchFrom.offset < lastStableOffset || lastStableOffset >= highWatermark) return undefined
    return {
      reason: 'open-transaction',
      text: `a transaction is open at offset ${lastStableOffset} of ${nameOf(source)}`,
      inquire: () => this.#transactions.name(source.topic, source.partition),
    }
  }

  #pollAt(node: Node): BrokerPoll {
    const key = `${node.id} ${node.host} ${node.port}`
    return entryOf(this.#polls, key, () => new BrokerPoll(this.#cluster, node, this.budget))
  }
}
