/**
 * Compares the place of a read loop in one partition with the group's offset.
 *
 * The loop may commit its place by itself only while the user has committed every message that it gave.
 */
import type { GuardedOffsets } from '../../client/write/records.js'
import type { Feed } from './feed.js'
import type { Batch } from './messages.js'
import { messageOf } from './messages.js'

export class Cursor {
  readonly feed: Feed
  readonly #groupId: string
  /** The offset of the last message that was given, until an offset behind it is committed. */
  #uncommitted: bigint | undefined
  #isCommitDue: boolean

  constructor(feed: Feed, groupId: string, { isStored }: { readonly isStored: boolean }) {
    this.feed = feed
    this.#groupId = groupId
    this.#isCommitDue = !isStored
  }

  /** The offsets that the loop should commit now, if any. */
  get dueOffsets(): GuardedOffsets | undefined {
    return this.#isCommitDue && this.#uncommitted === undefined ? this.#offsets : undefined
  }

  /** Undefined where the feed had no message. */
  async take(): Promise<Batch | undefined> {
    const records = await this.feed.take()
    this.#isCommitDue = true
    const last = records.at(-1)
    if (last === undefined) return undefined
    this.#uncommitted = last.offset
    return { topic: this.feed.source.topic, messages: records.map(messageOf), offsets: this.#offsets }
  }

  /** Makes the same offset due again. */
  refresh(): void {
    this.#isCommitDue = true
  }

  noteCommitted({ consumerGroupId, topics }: GuardedOffsets): void {
    const { source, position } = this.feed
    const partitions = topics.flatMap(({ topic, partitions }) => (topic === source.topic ? partitions : []))
    const committed = partitions.findLast(({ partition }) => partition === source.partition)
    if (committed === undefined || consumerGroupId !== this.#groupId) return
    const offset = BigInt(committed.offset)
    if (this.#uncommitted !== undefined && offset > this.#uncommitted) this.#uncommitted = undefined
    if (offset >= position) this.#isCommitDue = false
  }

  get #offsets(): GuardedOffsets {
    const { topic, partition } = this.feed.source
    const partitions = [{ partition, offset: this.feed.position.toString() }]
    return { consumerGroupId: this.#groupId, topics: [{ topic, partitions }] }
  }
}
