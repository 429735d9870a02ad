/**
 * Compares the place of a read loop in one partition with the group's offset.
 *
 * The loop may commit its place by itself only while the user has committed every message that it gave. The loop must not go on behind a send that has
 * failed, because the next offset would cover the messages of that send.
 */
import type { GroupOffsets } from '../../cluster/transaction.js'
import type { GuardedOffsets } from '../../index.js'
import type { Feed } from './feed.js'
import { type Batch, messageOf } from './messages.js'

export class Cursor {
  readonly feed: Feed
  readonly #groupId: string
  /** The least offset that covers the messages that were given, until it is committed. */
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

  /** A send that has failed, until another one commits its messages. */
  get failedSend(): { readonly error: unknown } | undefined {
    return this.#failedSend
  }

  get isReady(): boolean {
    return this.feed.isReady || this.dueOffsets !== undefined || this.#failedSend !== undefined
  }

  /** Undefined where the feed had no message. */
  async take(): Promise<Batch | undefined> {
    const records = await this.feed.take()
    this.#isCommitDue = true
    const last = records.at(-1)
    if (last === undefined) return undefined
    // The position lies before the message where the log was cut or made again.
    this.#owed = last.offset < this.feed.position ? last.offset + 1n : this.feed.position
    return { topic: this.feed.source.topic, messages: records.map(messageOf), offsets: this.#offsets }
  }

  /** Makes the same offset due again. */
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
