/**
 * Reads and writes the records of a feed in partition 0 of the fleet's state topic. A *source* record names the feed's
 * topic and group, so that a backup can save its offsets. A *start* record says that a partition has begun since the
 * last import, so that it never adopts the backup's offset again.
 */
import { maxSearches, passOver, readTopicHead, storeInHead, type TopicHead } from '../../client/internals.js'
import { encodeFeedRecord, type FeedRow, startCovers } from '../../format/fleet/feed-records.js'
import { stateTopic } from '../../format/fleet/state.js'
import type { ImportedFeed, PositionContext } from './position-context.js'
import { feedRecordIn } from './start-rules.js'

/** Reads the head of the state topic, which names the fleet's last import. */
export function readHead(context: PositionContext, signal: AbortSignal): Promise<TopicHead> {
  const { cluster } = context.services
  return readTopicHead(cluster, stateTopicOf(context), (request) => request(cluster.deadline(2, signal)), maxSearches)
}

/**
 * Returns those of `partitions` that have no start record. The read begins at the import, and the starts follow it
 * closely, so the read is short however much the fleet has written since.
 */
export async function unstarted(
  context: ImportedFeed,
  partitions: readonly number[],
  signal: AbortSignal,
): Promise<readonly number[]> {
  const { services, fleet, topic, lastImport } = context
  let left = partitions
  if (left.length === 0) return left
  const pass = { topic: stateTopicOf(context), subject: { fleet }, signal, from: lastImport.offset }
  for await (const records of passOver(services, 0, pass)) {
    for (const start of records.map(feedRecordIn)) {
      if (start !== undefined) left = left.filter((partition) => !startCovers(start, topic, partition))
    }
    if (left.length === 0) break
  }
  return left
}

export function storeSource(context: PositionContext, signal: AbortSignal): Promise<void> {
  const { topic, groupId } = context
  return store(context, [{ kind: 'source', topic, groupId }], signal)
}

export function storeStarts(context: PositionContext, numbers: readonly number[], signal: AbortSignal): Promise<void> {
  const { topic, count: partitions } = context
  const starts = numbers.map((partition): FeedRow => ({ kind: 'start', topic, partition, partitions }))
  return store(context, starts, signal)
}

async function store(context: PositionContext, rows: readonly FeedRow[], signal: AbortSignal): Promise<void> {
  if (rows.length === 0) return
  const { cluster } = context.services
  const records = rows.map(encodeFeedRecord)
  await storeInHead(cluster, stateTopicOf(context), records, cluster.deadline(1, signal), 'the record of a feed')
}

function stateTopicOf({ services, fleet }: PositionContext): string {
  return stateTopic(services.settings.topic, fleet)
}
