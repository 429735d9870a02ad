/** Offsets of a `send` to which a read loop has added what it knows of their partitions. */
import type { GroupOffsets } from '../kafka/requests/transaction.js'
import { type GuardedOffsets, type PreparedSend, prepareOffsets } from './records.js'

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

/** @throws `CONFIG` for a bad field of the user's offsets. */
export function checkedOffsets(offsets: GuardedOffsets | undefined): GroupOffsets | undefined {
  return offsets === undefined || offsets instanceof TrackedOffsets ? offsets : prepareOffsets(offsets)
}
