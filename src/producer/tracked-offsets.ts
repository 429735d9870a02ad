/** Offsets of a `send` to which a read loop has added what it knows of their partitions. */
import type { GroupOffsets } from '../kafka/requests/transaction.js'
import type { PreparedSend } from './records.js'

/** Stands in the place of the user's `offsets`, which it has checked already. */
export class TrackedOffsets implements GroupOffsets {
  readonly consumerGroupId: string
  readonly topics: GroupOffsets['topics']
  /** Copies of the offsets for a topic of the library, which commit in the same transaction. */
  readonly positions: readonly PreparedSend[]

  constructor({ consumerGroupId, topics }: GroupOffsets, positions: readonly PreparedSend[]) {
    this.consumerGroupId = consumerGroupId
    this.topics = topics
    this.positions = positions
  }
}
