/** How the other Kafka clients for Node.js read a backlog: only committed records, in batches, and without commits of offsets. */
import { randomUUID } from 'node:crypto'
import zlib from 'node:zlib'
import kafkajs from 'kafkajs'
import { decompressFrameSync } from 'lz4-napi'
import { deferred } from '../../../src/base/deferred.js'
import { kafkaAt } from '../../../test/support/kafkajs.js'
import { called, confluent, platformatic, type Valued } from './node-clients.js'
import { missingPackages, requireRival } from './packages.js'

/** A connected client that reads once. */
export interface Reading {
  /** Reads the first partition from its start, until `count` says that no record is left. */
  read(count: (messages: readonly Valued[]) => number): Promise<void>
  close(): Promise<unknown>
}

export interface NodeReader {
  readonly name: string
  missing(): string | undefined
  connect(brokers: readonly string[], topic: string, records: number): Promise<Reading>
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
  async connect(brokers, topic) {
    addCodecs()
    const consumer = kafkaAt(brokers).consumer({ groupId: randomUUID(), maxWaitTimeInMs: maxWaitMs })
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

export const platformaticReader: NodeReader = {
  name: `${platformatic.name}, batches`,
  missing: platformatic.missing,
  async connect(brokers, topic) {
    const consumer = new (platformatic.load().Consumer)({
      clientId: 'bench',
      bootstrapBrokers: brokers,
      groupId: randomUUID(),
      retryDelay: 1,
      autocommit: false,
      maxWaitTime: maxWaitMs,
      maxBytesPerPartition: 1024 * 1024,
    })
    await consumer.findGroupCoordinator()
    return {
      async read(count) {
        const batches = await consumer.consume({ topics: [topic], mode: 'earliest', batch: true })
        for await (const { messages } of batches) if (count(messages) <= 0) return
      },
      close: () => consumer.close(true),
    }
  },
}

export const confluentReader: NodeReader = {
  name: `${confluent.name}, batches`,
  missing: confluent.missing,
  async connect(brokers, topic, records) {
    const consumer = new (confluent.load().KafkaConsumer)({
      'bootstrap.servers': brokers.join(),
      'group.id': randomUUID(),
      'enable.auto.commit': false,
      'enable.auto.offset.store': false,
      'fetch.wait.max.ms': maxWaitMs,
      // By default it pauses for a second whenever its queue is full.
      'fetch.queue.backoff.ms': 1,
      'queued.min.messages': 10_000,
    })
    await called((done) => consumer.connect({ topic }, done))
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
