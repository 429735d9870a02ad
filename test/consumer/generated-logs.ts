/** 200 partitions that Java's producers fill from a seed, and that the broker then compacts or shortens. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../support/eventually.js'
import { runJava } from '../support/java.js'
import { kafkaAt } from '../support/kafkajs.js'
import { makeTopics } from '../support/topics.js'
import { batchesIn, type StoredBatch, segmentsIn } from './segments.js'

export interface Log {
  readonly topic: string
  readonly partition: number
  readonly start: number
  readonly end: number
  /** Those that reach beyond `start`. */
  readonly batches: readonly StoredBatch[]
}

const partitionCounts = { kept: 140, compacted: 60 }
export const topics: readonly string[] = Object.keys(partitionCounts)

/** The broker needs this to clean 60 small logs within seconds. */
export const quickCleaner: Readonly<Record<string, string>> = { 'log.cleaner.backoff.ms': '200' }

const compaction = {
  'cleanup.policy': 'compact',
  'segment.ms': '2000',
  'min.cleanable.dirty.ratio': '0',
  'delete.retention.ms': '0',
}

/** Resolves when the logs change no more. `folder` is the broker's `log.dirs`. */
export async function generateLogs(brokers: readonly string[], folder: string, seed: number): Promise<readonly Log[]> {
  const configEntries = Object.entries(compaction).map(([name, value]) => ({ name, value }))
  await makeTopics(brokers, [
    { topic: 'kept', numPartitions: partitionCounts.kept },
    { topic: 'compacted', numPartitions: partitionCounts.compacted, configEntries },
  ])
  const all = Object.entries(partitionCounts).flatMap(([topic, length]) =>
    Array.from({ length }, (_, partition) => ({ topic, partition, path: join(folder, `${topic}-${partition}`) })),
  )
  const logs = all.filter(({ partition }) => partition % 20 !== 0)
  await runJava('test/consumer/LogGenerator', { bootstrap: brokers.join(), seed, compacted: 'compacted', logs })
  await eventually(() => {
    const cleanedUpTo = readFileSync(join(folder, 'cleaner-offset-checkpoint'), 'utf8').split('\n')
    return logs.every(({ topic, partition, path }) => {
      const newestSegment = Number.parseInt(segmentsIn(path).at(-1) ?? '', 10)
      return topic !== 'compacted' || cleanedUpTo.includes(`${topic} ${partition} ${newestSegment}`)
    })
  })
  // Kafka responds to EndTxn before it writes the markers.
  await eventually(() => all.every(({ path }) => openTransactions(batchesIn(path)).at(-1) === 0))

  const stored = all.map(({ topic, partition, path }) => {
    const batches = batchesIn(path)
    const end = batches.at(-1)?.nextOffset ?? 0
    const start = topic === 'kept' ? startOf(partition, end) : 0
    return { topic, partition, start, end, batches: batches.filter(({ nextOffset }) => nextOffset > start) }
  })
  const admin = kafkaAt(brokers).admin()
  try {
    const partitions = stored
      .filter(({ start }) => start > 0)
      .map(({ partition, start }) => ({ partition, offset: `${start}` }))
    // kafkajs deletes records only of a topic whose metadata it has loaded.
    await admin.fetchTopicOffsets('kept')
    await admin.deleteTopicRecords({ topic: 'kept', partitions })
  } finally {
    await admin.disconnect()
  }
  return stored
}

function startOf(partition: number, end: number): number {
  if (partition % 20 === 1) return end
  return partition % 5 === 2 ? Math.floor(end / 3) : 0
}

/** How many transactions are open before the first batch, and behind each. */
export function openTransactions(batches: readonly StoredBatch[]): readonly number[] {
  const open = new Set<bigint>()
  const counts = batches.map(({ kind, producerId, records }) => {
    if (kind !== 'transactional') open.delete(producerId)
    else if (records > 0) open.add(producerId)
    return open.size
  })
  return [0, ...counts]
}
