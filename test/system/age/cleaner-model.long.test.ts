/** The model of the cleaner against Kafka's own, with retentions of seconds, and an aged log against Java's consumer. */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { ReferenceReader } from '../../consumer/reference-reader.js'
import { batchesIn, type StoredBatch, segmentsIn } from '../../consumer/segments.js'
import { tell } from '../../support/form.js'
import { describeWithBrokers } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { makeTopics } from '../../support/topics.js'
import { growthSettingsOf, startAgingBroker, withAdmin } from './aged-topics.js'
import { largestLog } from './cleaner-model.js'

const [markersPerSecond, ageMs, cleanerBackoffMs] = [10, 100_000, 500]
const tolerance = 0.15

interface Case {
  readonly topic: string
  readonly settings: Readonly<Record<string, string>>
  /** Each so many commits write a tombstone. */
  readonly every?: number
}

const cases: readonly Case[] = [
  // If the retention were a multiple of this, chance would decide which pass removes a marker.
  { topic: 'by-roll', settings: { 'segment.ms': '6000' } },
  { topic: 'by-ratio', settings: { 'min.cleanable.dirty.ratio': '0.5' } },
  { topic: 'by-lag', settings: { 'min.cleanable.dirty.ratio': '0.99', 'max.compaction.lag.ms': '8000' } },
  { topic: 'tombstones', settings: { 'segment.ms': '3000' }, every: 2 },
]

function topicOf({ topic, settings }: Case) {
  const all = {
    'cleanup.policy': 'compact',
    'message.timestamp.type': 'LogAppendTime',
    'delete.retention.ms': '20000',
    'segment.ms': '1000',
    'segment.bytes': '1048576',
    'min.cleanable.dirty.ratio': '0.1',
    ...settings,
  }
  return { topic, numPartitions: 1, configEntries: Object.entries(all).map(([name, value]) => ({ name, value })) }
}

const value = Buffer.alloc(100, 'v')
const goneKey = (number: number): Buffer => Buffer.from(`gone-${String(number).padStart(9, '0')}`)
const hasRecord = ({ kind, records }: StoredBatch): boolean => kind === 'transactional' && records > 0

/** Undefined if the cleaner swapped a segment meanwhile. */
function sizeOnDisk(folder: string) {
  try {
    const names = segmentsIn(folder)
    const batches = batchesIn(folder)
    const bytes = names.reduce((sum, name) => sum + statSync(join(folder, name)).size, 0)
    if (segmentsIn(folder).join() !== names.join()) return undefined
    const markers = batches.filter(({ kind }) => kind === 'commit').length
    return { bytes, markers, records: batches.filter(hasRecord).length }
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return undefined
    // The broker is in the middle of an append.
    if (error instanceof RangeError) return undefined
    throw error
  }
}

describeWithBrokers('the model of the cleaner', () => {
  test('gives the largest size of a real log within 15 %', async () => {
    const overrides = { 'log.cleaner.enable': 'true', 'log.cleaner.backoff.ms': `${cleanerBackoffMs}` }
    await using broker = await startAgingBroker({ overrides })
    await makeTopics(broker.brokers, cases.map(topicOf))
    await using client = new CoordinationClient({ kafka: kafkaAt(broker.brokers) })
    const leadership = await client.acquire('writer')
    const largest = new Map<string, NonNullable<ReturnType<typeof sizeOnDisk>>>()
    let startedAt: number | undefined
    for (let number = 0; number < (ageMs * markersPerSecond) / 1_000; number++) {
      await leadership.send(
        cases.map(({ topic, every }) => ({
          topic,
          messages: [every && number % every === 0 ? { key: goneKey(number), value: null } : { key: 'key', value }],
        })),
      )
      startedAt ??= performance.now()
      for (const { topic } of cases) {
        const size = sizeOnDisk(join(broker.folder, `${topic}-0`))
        if (size !== undefined && size.bytes > (largest.get(topic)?.bytes ?? 0)) largest.set(topic, size)
      }
      await delay(Math.max(0, startedAt + ((number + 1) * 1_000) / markersPerSecond - performance.now()))
    }

    for (const { topic, every } of cases) {
      const sizes = batchesIn(join(broker.folder, `${topic}-0`))
        .filter(hasRecord)
        .map(({ bytes }) => bytes)
      const settings = await withAdmin(broker.brokers, (admin) => growthSettingsOf(admin, topic))
      const batchBytes = Math.max(...sizes)
      const tombstones = every === undefined ? undefined : { share: 1 / every, batchBytes: Math.min(...sizes) }
      const load = { markersPerSecond, ageMs, cleanerBackoffMs, batchBytes, tombstones, storedBytes: batchBytes }
      const log = largestLog(settings, load)
      const model = { bytes: log.bytes, markers: log.markers, records: log.tail + log.tombstones }
      tell(`${topic}: Kafka ${JSON.stringify(largest.get(topic))}, the model ${JSON.stringify(model)}`)
      for (const name of ['bytes', 'markers', 'records'] as const) {
        const ratio = model[name] / (largest.get(topic)?.[name] ?? 0)
        expect.soft(Math.abs(ratio - 1), `${name} of ${topic}`).toBeLessThan(tolerance)
      }
    }
  })

  test("an aged log has the model's size, and Java reads its records", async () => {
    await using broker = await startAgingBroker()
    const topic = 'aged'
    await makeTopics(broker.brokers, [topicOf({ topic, settings: { 'delete.retention.ms': '3600000' } })])
    const [log] = await broker.age([
      {
        topic,
        partition: 0,
        markersPerSecond,
        record: () => ({ key: Buffer.from('key'), value, headers: [] }),
        tombstones: { every: 4, key: ({ number }) => goneKey(number) },
      },
    ])
    if (log === undefined) throw new Error('one partition was aged')
    const size = sizeOnDisk(join(broker.folder, `${topic}-0`))
    tell(`On disk ${JSON.stringify(size)}, in the model ${JSON.stringify({ ...log, spans: log.spans.length })}`)
    expect((size?.bytes ?? 0) / log.bytes).toBeCloseTo(1, 1)
    expect((size?.markers ?? 0) / log.markers).toBeCloseTo(1, 1)
    await using java = await ReferenceReader.start(broker.brokers)
    const records = await java.read(topic)
    expect(records).toHaveLength(size?.records ?? 0)
    expect(records.length / (log.tail + log.tombstones)).toBeCloseTo(1, 1)
  })
})
