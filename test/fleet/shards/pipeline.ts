/** Fresh topics and a fresh group on brokers behind sockets, with members of a fleet and stock kafkajs beside them. */
import { setTimeout as delay } from 'node:timers/promises'
import type { Admin, IResourceConfigEntry, Kafka, KafkaConfig, Producer, Transaction } from 'kafkajs'
import { expect } from 'vitest'
import type { Shard } from '../../../src/fleet/index.js'
import { Fleet } from '../../../src/fleet/index.js'
import type { CoordinationClient } from '../../../src/index.js'
import { eventually } from '../../support/eventually.js'
import { numbers } from '../../support/input-topic.js'
import { freshName } from '../../support/kafka-suites.js'
import { kafkaAt, sendByPartition } from '../../support/kafkajs.js'
import { LiveClients } from '../../support/live.js'
import { warningsTo, withCause } from '../../support/logger.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { makeTopics } from '../../support/topics.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'

/** A slow machine must neither restart a work nor lose the one inquiry after old transactions. */
const patient = { leaseMs: 120_000, requestTimeoutMs: 30_000 }
const connectionTimeout = 20_000

export class Pipeline implements AsyncDisposable {
  readonly groupId: string = freshName('shards')
  readonly input: string = `${this.groupId}.in`
  readonly output: string = `${this.groupId}.out`
  readonly warnings: string[] = []
  readonly kafka: Kafka
  readonly admin: Admin
  readonly producer: Producer
  readonly #brokers: readonly string[]
  readonly #partitions: number
  readonly #clients: LiveClients
  readonly #closers: (() => Promise<unknown>)[] = []

  static async open(
    brokers: readonly string[],
    numPartitions: number,
    configEntries: IResourceConfigEntry[] = [],
  ): Promise<Pipeline> {
    const pipeline = new Pipeline(brokers, numPartitions)
    const shape = { numPartitions, replicationFactor: brokers.length }
    await makeTopics(brokers, [
      { topic: pipeline.input, ...shape, configEntries },
      { topic: pipeline.output, ...shape },
    ])
    await Promise.all([pipeline.admin.connect(), pipeline.producer.connect()])
    return pipeline
  }

  private constructor(brokers: readonly string[], partitions: number) {
    this.#brokers = brokers
    this.#partitions = partitions
    const defaults = { runtime: unmeasuredRuntime, logger: warningsTo(this.warnings, withCause), ...patient }
    this.#clients = new LiveClients(brokers, defaults, {
      connectionTimeout,
      retry: { retries: 30, maxRetryTime: 2_000 },
    })
    this.kafka = this.#clients.kafka
    this.admin = this.kafka.admin()
    this.producer = this.kafka.producer({ idempotent: true })
  }

  /** By default the member copies the input to the output. */
  lead(
    work: (shard: Shard) => Promise<void> = (shard) => this.copy(shard),
    config: Partial<KafkaConfig> = {},
  ): CoordinationClient {
    const client = this.#clients.newClient({ kafka: kafkaAt(this.#brokers, { connectionTimeout, ...config }) })
    const led = new Fleet({ client, name: this.groupId }).lead('set', this.#partitions, work)
    this.#closers.push(() => led)
    return client
  }

  async copy(shard: Shard): Promise<void> {
    for await (const { messages, offsets } of shard.read(this.input, { groupId: this.groupId })) {
      await shard.send(
        { topic: this.output, messages: messages.map(({ value }) => ({ value, partition: shard.number })) },
        { offsets },
      )
    }
  }

  /** Spreads the values over the partitions of the input, from 0. */
  async write(values: readonly string[], sender: Pick<Producer, 'send'> = this.producer): Promise<void> {
    const messages = values.map((value, index) => ({ value, partition: index % this.#partitions }))
    await sendByPartition(sender, this.input, messages)
  }

  /** Its transactional id is `GROUP.NAME`. */
  async transaction(name: string): Promise<Transaction> {
    const producer = this.kafka.producer({ transactionalId: `${this.groupId}.${name}`, transactionTimeout: 900_000 })
    this.#closers.push(() => producer.disconnect())
    await producer.connect()
    return await producer.transaction()
  }

  copied(): Promise<readonly string[]> {
    return this.valuesOf(this.output)
  }

  /** The committed values of a topic by its raw log, sorted as numbers. */
  async valuesOf(topic: string): Promise<readonly string[]> {
    return (await readCommittedLog(this.#brokers, topic))
      .filter(({ outcome }) => outcome === 'committed' || outcome === 'plain')
      .map(({ value }) => String(value))
      .sort((a, b) => Number(a) - Number(b))
  }

  async hasNoLag(): Promise<boolean> {
    const [stored] = await this.admin.fetchOffsets({ groupId: this.groupId, topics: [this.input] })
    const ends = await this.admin.fetchTopicOffsets(this.input)
    return ends.every(({ partition, high }) =>
      stored?.partitions.some((one) => one.partition === partition && one.offset === high),
    )
  }

  warned(pattern: RegExp): Promise<unknown> {
    return eventually(() => this.warnings.some((warning) => pattern.test(warning)))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = [this.#clients.close(), ...this.#closers.map((close) => close())]
    await Promise.all([...closed, this.admin.disconnect(), this.producer.disconnect()])
  }
}

/** Writes to the input until the story is over, and expects each of its records once in the output. */
export async function underLoad(
  pipeline: Pipeline,
  story: (flows: () => Promise<unknown>) => Promise<void>,
): Promise<void> {
  let written = 0
  let isOver = false
  const load = async (): Promise<void> => {
    for (; !isOver; await delay(100)) {
      await pipeline.write(numbers(12, written))
      written += 12
    }
  }
  const flows = (wanted = written + 12) => eventually(async () => (await pipeline.copied()).length >= wanted)
  const told = story(flows).finally(() => {
    isOver = true
  })
  await Promise.all([told, load()])
  await eventually(() => pipeline.hasNoLag())
  await flows(written)
  expect(await pipeline.copied()).toEqual(numbers(written))
}
