/** Joins the consumer offsets of calls that share a transaction. Of several offsets for one partition of a group, the last one counts. */
import type { GroupOffsets } from '../kafka/requests/transaction.js'

type Committed = GroupOffsets['topics'][number]['partitions'][number]

/** One entry for each group, in which each partition stands once. */
export function mergeOffsets(calls: readonly GroupOffsets[]): readonly GroupOffsets[] {
  const groups = new Map<string, Map<string, Map<number, Committed>>>()
  for (const { consumerGroupId, topics } of calls) {
    const group = entryOf(groups, consumerGroupId, () => new Map())
    for (const { topic, partitions } of topics) {
      const ofTopic = entryOf(group, topic, () => new Map())
      for (const committed of partitions) ofTopic.set(committed.partition, committed)
    }
  }
  return [...groups].map(([consumerGroupId, topics]) => ({
    consumerGroupId,
    topics: [...topics].map(([topic, partitions]) => ({ topic, partitions: [...partitions.values()] })),
  }))
}

function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, make: () => Value): Value {
  const known = map.get(key)
  if (known !== undefined) return known
  const made = make()
  map.set(key, made)
  return made
}
