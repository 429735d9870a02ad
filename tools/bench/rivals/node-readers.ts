/** How the other Kafka clients for Node.js read a backlog: only committed records, in batches, and without commits of offsets. */
import { randomUUID } from 'node:crypto'
import zlib from 'node:zlib'
import kafkajs from 'kafkajs'
import { decompressFrameSync } from 'lz4-napi'
import { deferred } from '../../../src/base/deferred.js'
import { kafkaAt } from '../../../test/support/kafkajs.js'
import { type Confluent, called, confluent, type Platformatic, platformatic, type Valued } from './node-clients.js'
import { missingPackages, requireRival } from './packages.js'

/** A connected client that reads once. */
export interface Reading {
  /** Reads the first partition from its start, until `count` says that no record is left. */
  read(count: (messages: readonly Valued[]) => number): Promise<void>
  close(): Promise<unknown>
}

/** The topic that a client reads, and the size of its Fetches. */
export interface Source {
  readonly brokers: readonly string[]
  readonly topic: string
  readonly records: number
  /** The most that one Fetch takes of the partition. */
  readonly fetchBytes: number
}

/** The MiB of a Fetch at which a client is fastest, of 1, 2 and 4. mandate asks for at most 4 MiB of a partition. */
export interface FetchMiB {
  readonly near: number
  readonly distant: number
  readonly smallBatches: number
}

export interface NodeReader {
  readonly name: string
  missing(): string | undefined
  readonly fetchMiB: FetchMiB
  connect(source: Source): Promise<Reading>
}

/** A client waits for its last Fetch when it closes. That Fetch finds no records. */
const maxWaitMs = 100

/** kafkajs has only gzip. Its packages for lz4 and zstd need a compiler, so the synchronous calls of two libraries replace them. */
function addCodecs(): void {
  const { CompressionCodecs, CompressionTypes } = kafkajs
  CompressionCodecs[CompressionTypes.Snappy] = requireRival('kafkajs-snappy')
  CompressionCodecs[CompressionTypes.LZ4] = () => ({ decompress: decompressFrameSync })
  CompressionCodecs[CompressionTypes.ZSTD] = () => ({ decompress: Reflect.get(zlib, 'zstdDecompressSync') })
}

export const kafkajsReader: NodeReader = {
  name: 'stock kafkajs, eachBatch',
  missing: missingPackages,
  fetchMiB: { near: 2, distant: 4, smallBatches: 2 },
  async connect({ brokers, topic, fetchBytes }) {
    addCodecs()
    const consumer = kafkaAt(brokers).consumer({
      groupId: randomUUID(),
      maxWaitTimeInMs: maxWaitMs,
      maxBytesPerPartition: fetchBytes,
    })
    await consumer.connect()
    return {
      async read(count) {
        const over = deferred<void>()
        consumer.on(consumer.events.CRASH, ({ payload }) => over.reject(payload.error))
        await consumer.subscribe({ topic, fromBeginning: true })
        await consumer.run({
          autoCommit: false,
          async eachBatch({ batch }) {
            if (count(batch.messages) <= 0) over.resolve()
          },
        })
        await over.promise
      },
      close: () => consumer.disconnect(),
    }
  },
}

export function platformaticConsumer(
  { brokers, fetchBytes }: Source,
  groupId: string,
): InstanceType<Platformatic['Consumer']> {
  return new (platformatic.load().Consumer)({
    clientId: 'bench',
    bootstrapBrokers: brokers,
    groupId,
    retryDelay: 1,
    autocommit: false,
    maxWaitTime: maxWaitMs,
    maxBytesPerPartition: fetchBytes,
  })
}

export const platformaticReader: NodeReader = {
  name: `${platformatic.name}, batches`,
  missing: platformatic.missing,
  fetchMiB: { near: 2, distant: 4, smallBatches: 1 },
  async connect(source) {
    const consumer = platformaticConsumer(source, randomUUID())
    await consumer.findGroupCoordinator()
    return {
      async read(count) {
        const batches = await consumer.consume({ topics: [source.topic], mode: 'earliest', batch: true })
        for await (const { messages } of batches) if (count(messages) <= 0) return
      },
      close: () => consumer.close(true),
    }
  },
}

/** A connected consumer without a partition. */
export async function confluentConsumer(
  { brokers, topic, fetchBytes }: Source,
  groupId: string,
): Promise<InstanceType<Confluent['KafkaConsumer']>> {
  const consumer = new (confluent.load().KafkaConsumer)({
    'bootstrap.servers': brokers.join(),
    'group.id': groupId,
    'enable.auto.commit': false,
    'enable.auto.offset.store': false,
    'fetch.wait.max.ms': maxWaitMs,
    'max.partition.fetch.bytes': fetchBytes,
    // By default it pauses for a second whenever its queue is full.
    'fetch.queue.backoff.ms': 1,
    'queued.min.messages': 10_000,
  })
  await called((done) => consumer.connect({ topic }, done))
  return consumer
}

export const confluentReader: NodeReader = {
  name: `${confluent.name}, batches`,
  missing: confluent.missing,
  fetchMiB: { near: 1, distant: 1, smallBatches: 1 },
  async connect(source) {
    const { topic, records } = source
    const consumer = await confluentConsumer(source, randomUUID())
    return {
      async read(count) {
        consumer.assign([{ topic, partition: 0, offset: 0 }])
        // A call for more records than are left would wait for them.
        for (let left = records; left > 0; ) {
          left = count(await called((done) => consumer.consume(Math.min(left, 1_000), done)))
        }
      },
      close: () => called((done) => consumer.disconnect(done)),
    }
  },
}
