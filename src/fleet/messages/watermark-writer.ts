/** Writes the message watermarks of one partition during one term. */
import { shortestRetentionMs } from '../../base/retention.js'
import type { Runtime } from '../../base/runtime.js'
import { encodeWatermark, type Watermark, watermarkKey, watermarkKeyBytes } from '../../format/fleet/watermark.js'
import type { Diagnostics } from '../../telemetry/diagnostics.js'
import { type Inbox, noWatermark } from '../durable/store/inbox.js'
import { isOwnerOf, type PartitionTerm, writeIfWritable } from './partition-write.js'
import { isBeyond, nextWatermark, type WatermarkBounds } from './watermark-rules.js'

export interface WatermarkWriterOptions extends PartitionTerm {
  readonly runtime: Runtime
  readonly diagnostics: Pick<Diagnostics, 'warn'>
  readonly inbox: Inbox
}

export const watermarkEveryMs = 10_000
/** A write that fails may delay the member's other writes, so it is tried less and less often. */
const longestPauseMs = 300_000
const longestUncoveredMs = shortestRetentionMs / 4

/** `health` reports a delay sooner than the log does. */
const lapseMs = 6 * watermarkEveryMs

export function lapseText(topic: string, partitions: readonly number[]): string {
  return `The deduplication watermark of ${topic} lags in the partitions ${partitions.join(', ')}, so a stale replica could make recent messages run twice. That is usual while over 500 older messages wait there; see docs/reference/messages.md#messages-that-come-back`
}

export class WatermarkWriter {
  readonly #options: WatermarkWriterOptions
  /** The index may not have read this watermark yet. */
  #written = noWatermark
  #writing: Promise<void> | undefined
  #failure: { readonly error: unknown; readonly pauseMs: number; readonly at: number } | undefined
  /** Deletions that the watermark has not reached, and since when, in monotonic ms. */
  #uncovered: (WatermarkBounds & { readonly since: number; isReported?: true }) | undefined
  /** The end of the partition when it last needed no watermark. Only a further record can change that. */
  #idleAt: number | undefined

  constructor(options: WatermarkWriterOptions) {
    this.#options = options
  }

  get hasLapsed(): boolean {
    const uncovered = this.#uncovered
    if (uncovered === undefined || isBeyond(this.#stored, uncovered)) return false
    return this.#options.runtime.monotonicNow() - uncovered.since >= lapseMs
  }

  /** Call it every `watermarkEveryMs`. */
  tick(): void {
    const now = this.#options.runtime.monotonicNow()
    this.#watchDelay(now)
    const isPaused = this.#failure !== undefined && now < this.#failure.at + this.#failure.pauseMs
    if (this.#writing === undefined && !isPaused) this.#write()
  }

  /**
   * Writes the term's last watermark. Call it when all other writes have settled.
   * Returns undefined if there is nothing to await.
   */
  finish(): Promise<void> | undefined {
    if (this.#writing !== undefined) return this.#writing.then(() => this.finish())
    this.#idleAt = undefined
    if (this.#failure === undefined) this.#write()
    return this.#writing
  }

  get #stored(): Watermark | undefined {
    const { storedWatermark } = this.#options.inbox
    return (storedWatermark.offset < this.#written.offset ? this.#written : storedWatermark).watermark
  }

  #write(): void {
    const { runtime } = this.#options
    const watermark = isOwnerOf(this.#options) ? this.#next() : undefined
    if (watermark === undefined) return
    this.#writing = writeIfWritable(this.#options, [{ key: watermarkKey, value: encodeWatermark(watermark) }]).then(
      ([position]) => {
        if (position !== undefined) this.#written = { watermark, offset: Number(position.offset) }
        this.#writing = undefined
        this.#failure = undefined
      },
      (error: unknown) => {
        this.#writing = undefined
        const pauseMs = Math.min(2 * (this.#failure?.pauseMs ?? watermarkEveryMs / 4), longestPauseMs)
        this.#failure = { error, pauseMs, at: runtime.monotonicNow() }
      },
    )
  }

  #next(): Watermark | undefined {
    const { membership, store, partition, inbox } = this.#options
    const index = store.reachableIndexOf(partition)
    if (store.topicId === undefined || index === undefined) return undefined
    // The index may be incomplete, or lack a newer watermark, which the next one must not fall behind.
    if (!index.isCurrent(watermarkKeyBytes)) return void index.catchUp()
    if (this.#idleAt === index.settledBelow) return undefined
    const watermark = nextWatermark({
      topicId: store.topicId,
      stored: this.#stored,
      settledBelow: index.settledBelow,
      brokerNow: membership.brokerNow(),
      deleted: inbox.deleted,
      walk: (visit) => inbox.walk(visit),
      isPending: (ref) => inbox.isUndeleted(ref),
    })
    if (watermark === undefined && inbox.deleted.dueAt < membership.brokerNow()) this.#idleAt = index.settledBelow
    return watermark
  }

  #watchDelay(now: number): void {
    const { membership, store, diagnostics, partition, inbox } = this.#options
    if (this.#uncovered === undefined || isBeyond(this.#stored, this.#uncovered)) {
      this.#uncovered = isBeyond(this.#stored, inbox.deleted) ? undefined : { ...inbox.deleted, since: now }
    }
    const uncovered = this.#uncovered
    if (uncovered === undefined || uncovered.isReported || now - uncovered.since < longestUncoveredMs) return
    uncovered.isReported = true
    const message = `The deduplication watermark of ${store.topic}-${partition} has lagged for ${longestUncoveredMs / 60_000} minutes, so a stale replica could make processed messages run again; look for a backlog or an open transaction there, see docs/reference/messages.md#messages-that-come-back`
    diagnostics.warn(
      { fleet: membership.fleet, topic: store.topic, partition, err: this.#failure?.error },
      message,
      'stale-replica',
    )
  }
}
