/**
 * The topics of the cluster: creates, deletes, lengthens and configures them. Replicas are placed on the brokers in
 * rotation.
 */
import type { Runtime } from '../../base/runtime.js'
import type { ProducedBatch } from '../../kafka/requests/record-types.js'
import { code } from './codes.js'
import type { AppendStamp } from './log.js'
import { Partition } from './partition.js'
import { noSequence } from './producer-state.js'
import type { ClusterTimings } from './timings.js'
import { allConfigs, problemOfConfigs } from './topic-configs.js'

export const transactionStateTopic = '__transaction_state'
export const consumerOffsetsTopic = '__consumer_offsets'
/** The controller's log: clients must not create a topic of this name. */
const metadataLog = '__cluster_metadata'

export interface MemoryTopic {
  readonly name: string
  /** 32 hex digits; a topic that is deleted and created again gets a new id. */
  readonly topicId: string
  readonly configs: ReadonlyMap<string, string>
  readonly partitions: readonly Partition[]
}

export interface TopicsOptions {
  readonly runtime: Runtime
  readonly timings: ClusterTimings
  readonly brokers: readonly number[]
}

export interface NewTopic {
  readonly topic: string
  readonly partitions: number
  readonly replicationFactor: number
  readonly configs: ReadonlyMap<string, string>
}

type TopicResponse = { readonly errorCode: number; readonly errorMessage: string | null }

const topicName = /^[a-zA-Z0-9._-]{1,249}$/
const byDefault = -1
/** A request of a few bytes may ask for two billion. */
const maxPartitions = 100_000
const tooManyPartitions = `A cluster in memory has at most ${maxPartitions} partitions.`

/** Every topic, the internal ones included. */
export class MemoryTopics {
  readonly #options: TopicsOptions
  readonly #topics = new Map<string, MemoryTopic>()
  /** By node id. */
  readonly #clocksAheadMs = new Map<number, number>()
  #made = 0

  constructor(options: TopicsOptions) {
    this.#options = options
  }

  get all(): readonly MemoryTopic[] {
    return [...this.#topics.values()]
  }

  find(name: string): MemoryTopic | undefined {
    return this.#topics.get(name)
  }

  partition(name: string, partition: number): Partition | undefined {
    return this.#topics.get(name)?.partitions[partition]
  }

  config(name: string, setting: string): string | undefined {
    return this.#topics.get(name)?.configs.get(setting)
  }

  setBrokerClock(nodeId: number, aheadMs: number): void {
    this.#clocksAheadMs.set(nodeId, aheadMs)
  }

  clockAheadMs(nodeId: number): number {
    return this.#clocksAheadMs.get(nodeId) ?? 0
  }

  /** What the broker adds to a batch that it appends to the partition now. */
  stamp(partition: Partition): AppendStamp {
    const { topic, leaderEpoch } = partition
    const aheadMs = this.clockAheadMs(partition.leaderIn(leaderEpoch))
    return {
      leaderEpoch,
      wallMs: Math.trunc(this.#options.runtime.wallNow() + aheadMs),
      logAppendTime: this.config(topic, 'message.timestamp.type') === 'LogAppendTime',
    }
  }

  /** Appends a batch without any check; returns its base offset. */
  append(partition: Partition, batch: Partial<ProducedBatch> & Pick<ProducedBatch, 'records'>): bigint {
    const plain = { producerId: -1n, producerEpoch: -1, baseSequence: noSequence, transactional: false }
    const offset = partition.log.append({ ...plain, ...batch }, this.stamp(partition))
    partition.replicate()
    return offset
  }

  *partitions(): Iterable<Partition> {
    for (const { partitions } of this.#topics.values()) yield* partitions
  }

  /** Creates a topic; -1 = the broker's default for partitions and replication. Returns Kafka's error code. */
  create(wanted: NewTopic): TopicResponse {
    const brokers = this.#options.brokers.length
    const { topic, configs } = wanted
    const partitions = wanted.partitions === byDefault ? 1 : wanted.partitions
    const replicationFactor = wanted.replicationFactor === byDefault ? Math.min(3, brokers) : wanted.replicationFactor
    if (this.#topics.has(topic)) return refused(code.topicAlreadyExists, `Topic '${topic}' already exists.`)
    if (topic === metadataLog) return refused(code.invalidRequest, `Creation of internal topic ${topic} is prohibited.`)
    if (!isTopicName(topic)) {
      return refused(code.invalidTopic, `Topic name is invalid: '${topic}'`)
    }
    const likeIt = [...this.#topics.keys()].find((name) => metricName(name) === metricName(topic))
    if (likeIt !== undefined) {
      return refused(code.invalidTopic, `Topic '${topic}' collides with existing topics: ${likeIt}`)
    }
    if (!(partitions > 0)) return refused(code.invalidPartitions, 'Number of partitions was set to an invalid value.')
    if (!this.#hasRoomFor(partitions)) return refused(code.invalidPartitions, tooManyPartitions)
    if (!(replicationFactor > 0) || replicationFactor > brokers) {
      const message = `Unable to replicate the partition ${replicationFactor} time(s): only ${brokers} broker(s) are registered.`
      return refused(code.invalidReplicationFactor, message)
    }
    const problem = problemOfConfigs(configs)
    if (problem !== undefined) return refused(code.invalidConfig, problem)
    this.#made += 1
    const made = this.#made
    this.#topics.set(topic, {
      name: topic,
      topicId: made.toString(16).padStart(32, '0'),
      configs: allConfigs(configs),
      partitions: Array.from({ length: partitions }, (_, index) => this.#partition(topic, index, replicationFactor)),
    })
    return { errorCode: code.none, errorMessage: null }
  }

  /** Adds partitions until there are `count`. Returns Kafka's error code. */
  grow(name: string, count: number): TopicResponse {
    const topic = this.#topics.get(name)
    if (topic === undefined) return refused(code.unknownTopicOrPartition, `There is no topic '${name}'.`)
    const present = topic.partitions.length
    if (count <= present) return refused(code.invalidPartitions, `Topic currently has ${present} partitions.`)
    if (!this.#hasRoomFor(count - present)) return refused(code.invalidPartitions, tooManyPartitions)
    const replicationFactor = topic.partitions[0]?.replicas.length ?? 1
    const added = Array.from({ length: count - present }, (_, index) =>
      this.#partition(name, present + index, replicationFactor),
    )
    this.#topics.set(name, { ...topic, partitions: [...topic.partitions, ...added] })
    return { errorCode: code.none, errorMessage: null }
  }

  /** Gives a topic these settings, and all other settings their defaults. Returns Kafka's error code. */
  alter(name: string, configs: ReadonlyMap<string, string>, validateOnly: boolean): TopicResponse {
    const topic = this.#topics.get(name)
    if (topic === undefined) return refused(absenceOf(name), `There is no topic '${name}'.`)
    const problem = problemOfConfigs(configs)
    if (problem !== undefined) return refused(code.invalidConfig, problem)
    if (!validateOnly) this.#topics.set(name, { ...topic, configs: allConfigs(configs) })
    return { errorCode: code.none, errorMessage: null }
  }

  delete(name: string): number {
    const topic = this.#topics.get(name)
    if (topic === undefined) return code.unknownTopicOrPartition
    this.#topics.delete(name)
    for (const partition of topic.partitions) partition.removed()
    return code.none
  }

  #hasRoomFor(added: number): boolean {
    return this.all.reduce((sum, { partitions }) => sum + partitions.length, added) <= maxPartitions
  }

  #partition(topic: string, partition: number, replicationFactor: number): Partition {
    const { brokers, runtime, timings } = this.#options
    const replicas = Array.from(
      { length: replicationFactor },
      (_, index) => brokers[(partition + index) % brokers.length] ?? 0,
    )
    return new Partition({ topic, partition, replicas, runtime, timings })
  }
}

function isTopicName(name: string): boolean {
  return topicName.test(name) && name !== '.' && name !== '..'
}

export function absenceOf(topic: string): number {
  return isTopicName(topic) ? code.unknownTopicOrPartition : code.invalidTopic
}

/** Whether the topic is the brokers' own, which clients may not write to. */
export function isInternal(topic: string): boolean {
  return topic === transactionStateTopic || topic === consumerOffsetsTopic
}

/** Kafka refuses two topics whose names differ only in `.` and `_`, because their metrics would have one name. */
function metricName(topic: string): string {
  return topic.replaceAll('.', '_')
}

function refused(errorCode: number, errorMessage: string): TopicResponse {
  return { errorCode, errorMessage }
}
