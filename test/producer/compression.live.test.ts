/** Compressed guarded records on a real broker, and what consumers of Java and kafkajs read of them. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import type { Compression } from '../../src/kafka/requests/record-types.js'
import { isSupported } from '../../src/kafka/wire/bytes/compression.js'
import { defaultKafkaVersion, kafkaArtifacts } from '../../tools/brokers/artifacts.js'
import { startFrameProxy } from '../support/frame-proxy.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { projectPath } from '../support/project-root.js'
import { readCommittedLog } from '../support/raw-log.js'
import { makeTopics } from '../support/topics.js'

const values = Array.from({ length: 300 }, (_, index) => JSON.stringify({ device: `pump-${index}`, state: 'open' }))

describeWithKafka('guarded records with compression', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  /** Writes all values, each in a call of its own, through a network that loses the response to the first Produce. */
  async function write(compression: Compression): Promise<{ readonly topic: string; readonly coordination: string }> {
    const { bootstrap } = cluster()
    const [topic, coordination] = [freshName('compressed'), freshName('coordination')]
    await makeTopics(bootstrap, [{ topic, numPartitions: 1 }])
    const proxy = await startFrameProxy(bootstrap)
    const kafka = kafkaAt(proxy.bootstrap)
    const client = new CoordinationClient({ kafka, topic: coordination, compression, requestTimeoutMs: 2_000 })
    try {
      const leadership = await client.acquire(freshName('role'))
      proxy.rule({ api: 'Produce' }, { do: 'dropAnswer' })
      const sent = await Promise.all(values.map((value) => leadership.send({ topic, messages: [{ value }] })))
      expect(sent.flat().map(({ offset }) => offset)).toEqual(values.map((_, index) => BigInt(index)))
    } finally {
      await client.close()
      await proxy.close()
    }
    return { topic, coordination }
  }

  async function readByJava(topic: string): Promise<readonly string[]> {
    const { java, classpath } = await kafkaArtifacts(defaultKafkaVersion)
    const program = projectPath('test/producer/CommittedReader.java')
    const silent = '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn'
    const reader = [program, cluster().bootstrap.join(), topic, String(values.length)]
    const { stdout } = await promisify(execFile)(java, [silent, '-cp', classpath, ...reader])
    return stdout.trimEnd().split('\n')
  }

  async function readByKafkajs(topic: string): Promise<readonly string[]> {
    const kafka = kafkaAt(cluster().bootstrap)
    const consumer = kafka.consumer({ groupId: freshName('group') })
    await consumer.connect()
    try {
      await consumer.subscribe({ topic, fromBeginning: true })
      const read: string[] = []
      await new Promise<void>((resolve) => {
        void consumer.run({
          eachMessage: async ({ message }) => {
            if (read.push(String(message.value)) === values.length) resolve()
          },
        })
      })
      return read
    } finally {
      await consumer.disconnect()
    }
  }

  test('gzip: each record is there once although a response was lost, and every consumer reads it', async () => {
    const { topic, coordination } = await write('gzip')
    const log = await readCommittedLog(cluster().bootstrap, topic)
    expect(log.map(({ value, outcome }) => [String(value), outcome])).toEqual(
      values.map((value) => [value, 'committed']),
    )
    expect(log.some(({ isCompressed }) => isCompressed)).toBe(true)
    const records = await readCommittedLog(cluster().bootstrap, coordination)
    expect(records.length).toBeGreaterThan(0)
    expect(records.filter(({ isCompressed }) => isCompressed)).toEqual([])
    expect(await readByJava(topic)).toEqual(values)
    expect(await readByKafkajs(topic)).toEqual(values)
  })

  // No skipped test: CI runs the oldest Node.js, which has no zstd.
  if (isSupported('zstd')) {
    test('zstd: a Java consumer reads the records', async () => {
      const { topic } = await write('zstd')
      expect(await readByJava(topic)).toEqual(values)
    })
  }
})
