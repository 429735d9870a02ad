/**
 * Makes a stale replica on three real brokers: one broker stays away until Kafka's cleaner has removed tombstones or
 * markers from the other two. What a broker has is read from its files, because a client sees only the leader's copy.
 */
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { KafkaCluster, KafkaNode } from '../../tools/brokers/cluster.js'
import { holdsWithin } from './holds-within.js'
import { kafkaAt } from './kafkajs.js'
import { electPreferred, leadersOf, reorderReplicas, untilInSync } from './placement.js'
import { decodeBatches, type Entry, type RawRecord, settled } from './raw-log.js'
import { configureTopics } from './topics.js'

const timeoutMs = 120_000

function partitionFolders({ dataFolder }: KafkaNode, topic: string): ReadonlyMap<number, string> {
  const names = readdirSync(dataFolder).filter((name) => name.replace(/-\d+$/, '') === topic)
  return new Map(names.map((name) => [Number(name.slice(topic.length + 1)), join(dataFolder, name)]))
}

/** The records and markers of each partition that the broker has. */
export function entriesOn(node: KafkaNode, topic: string): readonly (readonly Entry[])[] {
  return Array.from(partitionFolders(node, topic), ([partition, folder]) => {
    for (;;) {
      const segments = segmentsIn(folder)
      const entries: Entry[] = []
      try {
        for (const name of segments ?? []) decodeBatches(readFileSync(join(folder, name)), topic, partition, entries)
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
        continue
      }
      if (segments !== undefined && String(segments) === String(segmentsIn(folder))) return entries
    }
  })
}

/** Undefined while the cleaner replaces segments, because some of their records are then in no `.log` file. */
function segmentsIn(folder: string): readonly string[] | undefined {
  const names = readdirSync(folder).sort()
  return names.some((name) => name.endsWith('.swap')) ? undefined : names.filter((name) => name.endsWith('.log'))
}

export function recordsOn(node: KafkaNode, topic: string): readonly RawRecord[] {
  return entriesOn(node, topic).flatMap(settled)
}

/** The newest record of each key that the broker has not deleted. A record of an open transaction counts. */
export function rowsOn(node: KafkaNode, topic: string): readonly RawRecord[] {
  const records = recordsOn(node, topic).filter(({ outcome }) => outcome !== 'aborted')
  return [...new Map(records.map((record) => [String(record.key), record])).values()].filter(({ value }) => value)
}

/** Those of the records whose keys have neither a record nor a tombstone on the broker. */
export function goneFrom(node: KafkaNode, topic: string, records: readonly RawRecord[]): readonly RawRecord[] {
  const keys = new Set(recordsOn(node, topic).map(({ key }) => String(key)))
  return records.filter(({ key }) => !keys.has(String(key)))
}

export function othersOf({ nodes }: KafkaCluster, node: KafkaNode): readonly KafkaNode[] {
  return nodes.filter((other) => other !== node)
}

/**
 * Waits until `isCleaned` holds for each other broker. The cleaner removes a tombstone or a marker only in a second pass,
 * and only new records cause a pass. So a quiet topic needs a `write`.
 */
export async function untilCleaned(
  cluster: KafkaCluster,
  away: KafkaNode,
  isCleaned: (other: KafkaNode) => boolean,
  write?: () => Promise<unknown>,
): Promise<void> {
  const hasCleaned = await holdsWithin(timeoutMs, async () => {
    await write?.()
    return othersOf(cluster, away).every(isCleaned)
  })
  if (!hasCleaned) throw new Error(`The other brokers did not clean within ${timeoutMs} ms what ${away.id} has missed`)
}

/** Starts the broker, and resolves when Kafka counts it as in sync and it leads every partition of the topics. */
export async function returnAsLeader(cluster: KafkaCluster, node: KafkaNode, topics: readonly string[]): Promise<void> {
  await node.start()
  await untilInSync(kafkaAt(cluster.bootstrap))
  await makeLeader(cluster, node, topics)
}

export async function makeLeader(cluster: KafkaCluster, node: KafkaNode, topics: readonly string[]): Promise<void> {
  const { bootstrap } = cluster
  const replicas = [node, ...othersOf(cluster, node)].map(({ id }) => id)
  for (const topic of topics) {
    const partitions = [...(await leadersOf(bootstrap, topic)).keys()]
    await reorderReplicas(bootstrap, topic, partitions.length, () => replicas)
    const leads = await holdsWithin(timeoutMs, async () => {
      await electPreferred(`127.0.0.1:${node.port}`, topic, partitions)
      const views = await Promise.all(bootstrap.map((address) => leadersOf([address], topic)))
      return views.flat().every((leader) => leader === node.id)
    })
    if (!leads) throw new Error(`Broker ${node.id} did not become the leader of ${topic}`)
  }
}

/** Deletes a stopped broker's copy of the topic, as the runbook says. */
export function deleteCopy(node: KafkaNode, topic: string): void {
  for (const folder of partitionFolders(node, topic).values()) rmSync(folder, { recursive: true })
}

/** Lets the cleaner remove tombstones and markers within seconds. The brokers need a short `log.cleaner.backoff.ms`. */
export function shortenRetention({ bootstrap }: KafkaCluster, topics: readonly string[]): Promise<void> {
  const settings = { 'delete.retention.ms': '1000', 'segment.ms': '500', 'min.cleanable.dirty.ratio': '0' }
  return configureTopics(kafkaAt(bootstrap), topics, settings)
}

/** Call it before new members start, because they stop if a read takes a quarter of the retention. */
export function restoreRetention({ bootstrap }: KafkaCluster, topics: readonly string[]): Promise<void> {
  return configureTopics(kafkaAt(bootstrap), topics, { 'delete.retention.ms': '3600000' })
}
