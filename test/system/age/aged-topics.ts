/**
 * Ages the topics of a real broker to "a week at this rate". While the broker is stopped, it appends to their segments what
 * Kafka's cleaner would have left by each topic's own settings, at the worst moment: just before a pass.
 */
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import kafkajs, { type Admin } from 'kafkajs'
import type { ProducedRecord } from '../../../src/kafka/requests/record-types.js'
import { type KafkaClusterOptions, startCluster } from '../../../tools/brokers/cluster.js'
import { segmentsIn } from '../../consumer/segments.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { type AgedLog, type GrowthSettings, largestLog, measured } from './cleaner-model.js'
import { batchOf, type Producer, SegmentWriter } from './segment-writer.js'

export const weekMs: number = 7 * 86_400_000

/** The growth settings of old topics, which keep markers for a day. The library never changes an existing topic. */
export const oldTopicSettings: Readonly<Record<string, string>> = {
  'delete.retention.ms': '86400000',
  'segment.ms': '600000',
  'segment.bytes': `${16 * 1024 * 1024}`,
  'min.cleanable.dirty.ratio': '0.1',
  'max.compaction.lag.ms': '3600000',
}

/** How many producers alternate. */
export const producers = 8

export interface Commit {
  readonly number: number
  readonly producer: Producer
  /** Ms since 1970. */
  readonly at: number
}

export type Content = Omit<ProducedRecord, 'timestamp'>

/** The commits to one partition. */
export interface Traffic {
  readonly topic: string
  readonly partition: number
  readonly markersPerSecond: number
  /** Default a week. */
  readonly ageMs?: number
  /** The record of a commit. Its keys must repeat, and its size must stay about the same. */
  readonly record: (commit: Commit) => Content
  /** Each `every`-th commit writes a tombstone instead, of a key that never comes back. */
  readonly tombstones?: { readonly every: number; readonly key: (commit: Commit) => Uint8Array } | undefined
  /** Leaves out the commits that the cleaner has not seen, to measure markers alone. Default false. */
  readonly isWithoutTail?: boolean
}

/** One broker whose cleaner is off, so that an aged log stays as it was written. Disposing of it removes its data. */
export interface AgingBroker extends AsyncDisposable {
  readonly brokers: readonly string[]
  /** Its `log.dirs`. */
  readonly folder: string
  /** Restarts the broker, so close all clients first. Resolves with what each partition got. Age a partition only once. */
  age(traffic: readonly Traffic[]): Promise<readonly AgedLog[]>
}

export async function startAgingBroker(
  options: Pick<KafkaClusterOptions, 'overrides' | 'hasJvmDefaults' | 'signal'> = {},
): Promise<AgingBroker> {
  const folder = mkdtempSync(join(tmpdir(), 'mandate-age-'))
  const remove = (): void => rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
  const overrides = { 'log.cleaner.enable': 'false', ...options.overrides, 'log.dirs': folder }
  const cluster = await startCluster({ ...options, nodes: 1, transactionVersion: 2, overrides }).catch(
    (error: unknown) => {
      remove()
      throw error
    },
  )
  return {
    brokers: cluster.bootstrap,
    folder,
    async age(traffic) {
      const settings = await withAdmin(cluster.bootstrap, async (admin) => {
        return await Promise.all(traffic.map(async (one) => [one, await growthSettingsOf(admin, one.topic)] as const))
      })
      for (const node of cluster.nodes) await node.stop()
      const logs = settings.map(([one, ofTopic]) => agePartition(folder, one, ofTopic))
      for (const node of cluster.nodes) await node.start()
      return logs
    },
    async [Symbol.asyncDispose]() {
      await cluster.stop()
      remove()
    },
  }
}

/** Changes these settings of the topics, and keeps their others. */
export async function changeSettings(
  brokers: readonly string[],
  topics: readonly string[],
  changes: Readonly<Record<string, string>>,
): Promise<void> {
  await withAdmin(brokers, async (admin) => {
    for (const name of topics) {
      const own = (await configsOf(admin, name)).filter((one) => one.configSource === kafkajs.ConfigSource.TOPIC_CONFIG)
      const all = { ...Object.fromEntries(own.map((one) => [one.configName, one.configValue])), ...changes }
      const configEntries = Object.entries(all).map(([name, value]) => ({ name, value }))
      const resources = [{ type: kafkajs.ConfigResourceTypes.TOPIC, name, configEntries }]
      await admin.alterConfigs({ validateOnly: false, resources })
      // The broker learns of the change a moment after the controller has responded.
      for (let isKnown = false; !isKnown; ) {
        const configs = await configsOf(admin, name)
        isKnown = configs.every((one) => (changes[one.configName] ?? one.configValue) === one.configValue)
      }
    }
  })
}

export async function withAdmin<T>(brokers: readonly string[], work: (admin: Admin) => Promise<T>): Promise<T> {
  const admin = kafkaAt(brokers).admin()
  await admin.connect()
  try {
    return await work(admin)
  } finally {
    await admin.disconnect()
  }
}

async function configsOf(admin: Admin, name: string): Promise<readonly kafkajs.ConfigEntries[]> {
  const resources = [{ type: kafkajs.ConfigResourceTypes.TOPIC, name }]
  return (await admin.describeConfigs({ resources, includeSynonyms: false })).resources[0]?.configEntries ?? []
}

export async function growthSettingsOf(admin: Admin, topic: string): Promise<GrowthSettings> {
  const configs = await configsOf(admin, topic)
  const numberOf = (name: string): number => {
    const found = configs.find(({ configName }) => configName === name)
    if (found === undefined) throw new Error(`The broker names no ${name} of the topic '${topic}'`)
    return Number(found.configValue)
  }
  return {
    deleteRetentionMs: numberOf('delete.retention.ms'),
    segmentMs: numberOf('segment.ms'),
    segmentBytes: numberOf('segment.bytes'),
    dirtyRatio: numberOf('min.cleanable.dirty.ratio'),
    maxCompactionLagMs: numberOf('max.compaction.lag.ms'),
  }
}

/** Far above the ids that a broker of a test gives out. */
const firstProducerId = 1_000_000_000
/** With `transaction.version` 2 each commit raises the epoch, and a producer gets a new id when its epochs are used up. */
const epochsPerId = 32_766

function producerOf(commit: number): Producer {
  const turn = Math.floor(commit / producers)
  const id = firstProducerId + (commit % producers) + producers * Math.floor(turn / epochsPerId)
  return { id, epoch: turn % epochsPerId }
}

function agePartition(dataFolder: string, traffic: Traffic, settings: GrowthSettings): AgedLog {
  const { topic, partition, markersPerSecond, ageMs = weekMs, tombstones } = traffic
  const folder = join(dataFolder, `${topic}-${partition}`)
  const recordOf = (commit: Commit, isTombstone: boolean): ProducedRecord => ({
    ...(isTombstone && tombstones ? { key: tombstones.key(commit), value: null, headers: [] } : traffic.record(commit)),
    timestamp: BigInt(commit.at),
  })
  const sample = { number: Math.floor((ageMs * markersPerSecond) / 1_000), producer: producerOf(0), at: Date.now() }
  const bytesOf = (isTombstone: boolean): number => batchOf(sample.producer, recordOf(sample, isTombstone)).length
  const load = {
    markersPerSecond,
    ageMs,
    batchBytes: bytesOf(false),
    tombstones: tombstones && { share: 1 / tombstones.every, batchBytes: bytesOf(true) },
    storedBytes: segmentsIn(folder).reduce((sum, name) => sum + statSync(join(folder, name)).size, 0),
  }
  const whole = largestLog(settings, load)
  const cleaned = whole.spans.filter(({ isDirty }) => !isDirty)
  const log = traffic.isWithoutTail ? measured(cleaned, settings, load) : whole

  const msOf = (commit: number): number => Math.floor((commit * 1_000) / markersPerSecond)
  const beganAt = Date.now() - msOf(whole.spans.at(-1)?.next ?? 0)
  const writer = new SegmentWriter(folder, settings.segmentBytes)
  for (const { first, next, isDirty, ofRecords, ofTombstones } of log.spans) {
    // The cleaner joins the segments that it has cleaned, up to `segment.bytes`.
    if (isDirty) writer.roll()
    for (let number = first; number < next; number++) {
      const isTombstone = tombstones !== undefined && number % tombstones.every === 0
      const remains = isTombstone ? ofTombstones : ofRecords
      if (remains.left === 'nothing') continue
      const [producer, appendedAt] = [producerOf(number), beganAt + msOf(number)]
      const offset = writer.firstOffset + 2 * number
      const deleteHorizon = remains.horizonMs === undefined ? undefined : beganAt + remains.horizonMs
      if (remains.left === 'batch') {
        const record = recordOf({ number, producer, at: appendedAt }, isTombstone)
        writer.record(producer, record, { offset, appendedAt, deleteHorizon })
      }
      writer.marker(
        { id: producer.id, epoch: producer.epoch + 1 },
        { offset: offset + 1, appendedAt, deleteHorizon: remains.left === 'marker' ? deleteHorizon : undefined },
      )
    }
  }
  writer.close()
  return log
}
