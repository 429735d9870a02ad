/**
 * Tracks how far a `shard.read` loop has read one partition, and whether the user has committed that offset.
 *
 * The user commits offsets by passing them to `send`. The loop also commits by itself, but only while no delivered
 * message is uncommitted. If a send fails, the loop must stop: committing a later offset would skip its messages.
 */
import type { GroupOffsets } from '../../cluster/transaction.js'
import type { GuardedOffsets } from '../../index.js'
import type { Feed } from './feed.js'
import { type Batch, messageOf } from './messages.js'

export class Cursor {
  readonly feed: Feed
  readonly #groupId: string
  /** The offset that the user must commit to cover all delivered messages. Undefined once it is committed. */
  #owed: bigint | undefined
  #failedSend: { readonly offset: bigint; readonly error: unknown } | undefined
  #isCommitDue: boolean

  constructor(feed: Feed, groupId: string, { isStored }: { readonly isStored: boolean }) {
    this.feed = feed
    this.#groupId = groupId
    this.#isCommitDue = !isStored
  }

  /** The offsets that the loop should commit now, if any. */
  get dueOffsets(): GuardedOffsets | undefined {
    return this.#isCommitDue && this.#owed === undefined ? this.#offsets : undefined
  }

  /** The error of a failed send. It is cleared when a later send commits the offsets that the failed send carried. */
  get failedSend(): { readonly error: unknown } | undefined {
    return this.#failedSend
  }

  get isReady(): boolean {
    return this.feed.isReady || this.dueOffsets !== undefined || this.#failedSend !== undefined
  }

  /** Takes the next batch from the feed. Undefined if the feed held only transaction markers or aborted records. */
  async take(): Promise<Batch | undefined> {
    const records = await this.feed.take()
    this.#isCommitDue = true
    const last = records.at(-1)
    if (last === undefined) return undefined
    // Normally the user must commit the offset after the last message. But if the log was truncated or the topic was
    // recreated, the feed has jumped back. The batch then carries that lower position, so only that can be expected.
    this.#owed = last.offset < this.feed.position ? last.offset + 1n : this.feed.position
    return { topic: this.feed.source.topic, messages: records.map(messageOf), offsets: this.#offsets }
  }

  /** Makes the loop commit its offset again, so that Kafka does not expire it. */
  refresh(): void {
    this.#isCommitDue = true
  }

  noteSettled({ consumerGroupId, topics }: GroupOffsets, failure?: { readonly error: unknown }): void {
    const { source, position } = this.feed
    const partitions = topics.flatMap(({ topic, partitions }) => (topic === source.topic ? partitions : []))
    const offset = partitions.findLast(({ partition }) => partition === source.partition)?.offset
    if (offset === undefined || consumerGroupId !== this.#groupId) return
    if (failure === undefined) {
      if (offset >= (this.#owed ?? 0n)) this.#owed = undefined
      if (this.#owed === undefined || offset === this.#failedSend?.offset) this.#failedSend = undefined
      this.#isCommitDue = offset < position
    } else if (this.#owed !== undefined) this.#failedSend ??= { offset, ...failure }
  }

  get #offsets(): GuardedOffsets {
    const { topic, partition } = this.feed.source
    const partitions = [{ partition, offset: this.feed.position.toString() }]
    return { consumerGroupId: this.#groupId, topics: [{ topic, partitions }] }
  }
}
