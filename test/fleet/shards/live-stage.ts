/** Fresh topics and a fresh group on brokers behind sockets, with members of a fleet and stock kafkajs beside them. */
import { setTimeout as delay } from 'node:timers/promises'
import type { Admin, IResourceConfigEntry, KafkaConfig, Producer, Transaction } from 'kafkajs'
import { Kafka, logLevel } from 'kafkajs'
import { expect } from 'vitest'
import type { Shard } from '../../../src/fleet/index.js'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { eventually } from '../../support/eventually.js'
import { numbers } from '../../support/input-topic.js'
import { warningsTo } from '../../support/logger.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { makeTopics } from '../../support/topics.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'
import { freshName } from '../../tools/brokers/suites.js'

/** A slow machine must neither restart a work nor lose the one inquiry after old transactions. */
const patient = { leaseMs: 120_000, requestTimeoutMs: 30_000 }

export class LiveStage implements AsyncDisposable {
  readonly groupId: string = freshName('shards')
  readonly input: string = `${this.groupId}.in`
  readonly output: string = `${this.groupId}.out`
  readonly warnings: string[] = []
  readonly kafka: Kafka
  readonly admin: Admin
  readonly producer: Producer
  readonly #brokers: readonly string[]
  readonly #partitions: number
  readonly #closers: (() => Promise<unknown>)[] = []

  static async open(
    brokers: readonly string[],
    numPartitions: number,
    configEntries: IResourceConfigEntry[] = [],
  ): Promise<LiveStage> {
    const stage = new LiveStage(brokers, numPartitions)
    const shape = { numPartitions, replicationFactor: brokers.length }
    await makeTopics(brokers, [
      { topic: stage.input, ...shape, configEntries },
      { topic: stage.output, ...shape },
    ])
    await Promise.all([stage.admin.connect(), stage.producer.connect()])
    return stage
  }

  private constructor(brokers: readonly string[], partitions: number) {
    this.#brokers = brokers
    this.#partitions = partitions
    this.kafka = this.#kafkaWith({ retry: { retries: 30, maxRetryTime: 2_000 } })
    this.admin = this.kafka.admin()
    this.producer = this.kafka.producer({ idempotent: true })
  }

  /** By default the member copies the input to the output. */
  lead(
    work: (shard: Shard) => Promise<void> = (shard) => this.copy(shard),
    config: Partial<KafkaConfig> = {},
  ): CoordinationClient {
    const client = new CoordinationClient({
      runtime: unmeasuredRuntime,
      kafka: this.#kafkaWith(config),
      logger: warningsTo(this.warnings),
      ...patient,
    })
    const led = new Fleet({ client, name: this.groupId }).lead('set', this.#partitions, work)
    this.#closers.push(() => Promise.all([client.close(), led]))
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
    await sender.send({
      topic: this.input,
      messages: values.map((value, index) => ({ value, partition: index % this.#partitions })),
    })
  }

  /** Its transactional id is `GROUP.NAME`. */
  async transaction(name: string): Promise<Transaction> {
    const producer = this.kafka.producer({ transactionalId: `${this.groupId}.${name}`, transactionTimeout: 900_000 })
    this.#closers.push(() => producer.disconnect())
    await producer.connect()
    return await producer.transaction()
  }

  /** The committed values of the output by its raw log, sorted as numbers. */
  async copied(): Promise<readonly string[]> {
    return (await readCommittedLog(this.#brokers, this.output))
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
    await Promise.all([...this.#closers.map((close) => close()), this.admin.disconnect(), this.producer.disconnect()])
  }

  #kafkaWith(config: Partial<KafkaConfig>): Kafka {
    return new Kafka({ brokers: [...this.#brokers], logLevel: logLevel.NOTHING, connectionTimeout: 20_000, ...config })
  }
}

/** Writes to the input until the story is over, and expects each value once in the output. */
export async function underLoad(
  stage: LiveStage,
  story: (flows: () => Promise<unknown>) => Promise<void>,
): Promise<void> {
  let written = 0
  let isOver = false
  const load = async (): Promise<void> => {
    for (; !isOver; await delay(100)) {
      await stage.write(numbers(12, written))
      written += 12
    }
  }
  const flows = (wanted = written + 12) => eventually(async () => (await stage.copied()).length >= wanted)
  const told = story(flows).finally(() => {
    isOver = true
  })
  await Promise.all([told, load()])
  await eventually(() => stage.hasNoLag())
  await flows(written)
  expect(await stage.copied()).toEqual(numbers(written))
}
