/** How a state topic places messages to entities, and whether that still holds. Pure. */
import type { TopicIdentity } from '../kafka/requests/metadata.js'

/** The partition count by which a state topic places its keys, and the topic in which that count was read. */
export interface MessageLayout extends TopicIdentity {
  readonly topic: string
  readonly partitions: number
}

/** Where a cluster has no topic ids, only the number of partitions tells a new topic from a deleted one. */
export function isLayoutOf(layout: MessageLayout, { topicId, partitionCount }: TopicIdentity): boolean {
  return layout.topicId === topicId && (topicId !== undefined || layout.partitionCount === partitionCount)
}
