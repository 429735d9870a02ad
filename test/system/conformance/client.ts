/**
 * One client of the contract: each request once and by the seam, at the broker that serves it, with its response as it came.
 *
 * It asks again only where its name says so (`bumped`, `topic`, `finished`, `until`), and judges no response but there.
 */
import { inspect } from 'node:util'
import { expect } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import type {
  ApiName,
  ApiRequest,
  ApiResponse,
  Node,
  TransactionDescription,
} from '../../../src/kafka/requests/api-table.js'
import type { ChannelName } from '../../../src/kafka/requests/connection.js'
import type { Compression, ProducedRecord } from '../../../src/kafka/requests/record-types.js'
import { freshName } from '../../support/kafka-suites.js'
import type { Target } from './target.js'

export interface ProducerIdAndEpoch {
  readonly producerId: bigint
  readonly producerEpoch: number
}

export interface Bumped extends ProducerIdAndEpoch {
  readonly errorCode: number
}

type ProducedPartition = ApiResponse<'Produce'>['topics'][number]['partitions'][number]
type FetchedPartition = ApiResponse<'Fetch'>['partitions'][number]

export const noIdAndEpoch: ProducerIdAndEpoch = { producerId: -1n, producerEpoch: -1 }

/** What passes by itself: a coordinator or a leader that is on its way, a transaction whose markers are. */
const passing: ReadonlySet<number> = new Set([3, 5, 6, 14, 15, 16, 51, 78])
const requestMs = 15_000
const longestWaitMs = 30_000
const transactionMs = 60_000

export class ContractClient {
  readonly target: Target
  readonly #coordinators = new Map<string, Node>()
  readonly #leaders = new Map<string, Node>()

  constructor(target: Target) {
    this.target = target
  }

  async send<A extends ApiName>(
    node: Node | 'seed',
    request: ApiRequest<A> & { readonly api: A },
    channel: ChannelName = 'work',
  ): Promise<ApiResponse<A>> {
    const expiresAt = this.target.runtime.monotonicNow() + requestMs
    return await this.target.connection.request<A>(node, channel, request, { expiresAt })
  }

  /** The time for a record: Kafka begins a new segment where a marker's time is a week later. */
  now(): bigint {
    return BigInt(Math.trunc(this.target.runtime.wallNow()))
  }

  wait(ms: number): Promise<void> {
    return sleep(this.target.runtime, ms)
  }

  /** Asks until `isIt` says that the response is the one waited for; fails with the last response. */
  async until<T>(ask: () => Promise<T>, isIt: (response: T) => boolean, forWhat: string): Promise<T> {
    const end = this.target.runtime.monotonicNow() + longestWaitMs
    for (;;) {
      const response = await ask()
      if (isIt(response)) return response
      if (this.target.runtime.monotonicNow() > end) {
        throw new Error(`Waited ${longestWaitMs} ms for ${forWhat}; the last response was ${inspect(response)}`)
      }
      await this.wait(1)
    }
  }

  /** Asks until the response is of the request and not of a cluster that is still moving. */
  settled<T>(ask: () => Promise<T>, codeOf: (response: T) => number): Promise<T> {
    return this.until(ask, (response) => !passing.has(codeOf(response)), 'a code that does not pass by itself')
  }

  // Who serves what.

  brokers(): Promise<readonly Node[]> {
    return this.send('seed', { api: 'Metadata', topics: [] }).then(({ brokers }) => brokers)
  }

  async broker(nodeId: number): Promise<Node> {
    const found = (await this.brokers()).find(({ id }) => id === nodeId)
    if (found === undefined) throw new Error(`There is no broker ${nodeId}`)
    return found
  }

  async coordinator(key: string, keyType: 'transaction' | 'group' = 'transaction'): Promise<Node> {
    const known = this.#coordinators.get(`${keyType} ${key}`)
    if (known !== undefined) return known
    const { node } = await this.settled(
      () => this.send('seed', { api: 'FindCoordinator', keyType, key }),
      ({ errorCode }) => errorCode,
    )
    this.#coordinators.set(`${keyType} ${key}`, node)
    return node
  }

  async leader(topic: string, partition: number = 0): Promise<Node> {
    const known = this.#leaders.get(`${topic} ${partition}`)
    if (known !== undefined) return known
    const { brokers, topics } = await this.send('seed', { api: 'Metadata', topics: [topic] })
    const leaderId = topics[0]?.partitions.find((one) => one.partition === partition)?.leaderId
    const leader = brokers.find(({ id }) => id === leaderId)
    if (leader === undefined) throw new Error(`Partition ${partition} of '${topic}' has no leader`)
    this.#leaders.set(`${topic} ${partition}`, leader)
    return leader
  }

  /** Looks for leaders and coordinators anew. */
  forgetPlaces(): void {
    this.#leaders.clear()
    this.#coordinators.clear()
  }

  /** A broker that is not the one given; only where there are several. */
  async anotherBroker(than: Node): Promise<Node> {
    const found = (await this.brokers()).find(({ id }) => id !== than.id)
    if (found === undefined) throw new Error('There is no other broker')
    return found
  }

  // Topics.

  /** A fresh topic, which every broker knows of when this resolves. */
  async topic(
    configs: Readonly<Record<string, string>> = {},
    options: { readonly partitions?: number; readonly replicationFactor?: number } = {},
  ): Promise<string> {
    const topic = freshName('conformance')
    const { partitions = 1, replicationFactor = this.target.facts.brokers } = options
    const response = await this.create(topic, { partitions, replicationFactor, configs })
    expect(response).toMatchObject({ errorCode: 0 })
    for (const broker of await this.brokers()) {
      await this.until(
        () => this.send(broker, { api: 'Metadata', topics: [topic] }),
        ({ topics }) =>
          topics[0]?.errorCode === 0 &&
          topics[0].partitions.length === partitions &&
          topics[0].partitions.every(({ errorCode, leaderId }) => errorCode === 0 && leaderId >= 0),
        `broker ${broker.id} to know '${topic}'`,
      )
    }
    for (let partition = 0; partition < partitions; partition += 1) {
      await this.settled(
        () => this.listed(topic, 'latest', { partition }),
        ({ errorCode }) => errorCode,
      )
    }
    return topic
  }

  async create(
    topic: string,
    options: {
      readonly partitions: number
      readonly replicationFactor: number
      readonly configs?: Readonly<Record<string, string>>
    },
  ): Promise<ApiResponse<'CreateTopics'>> {
    const { partitions, replicationFactor, configs = {} } = options
    return await this.send(await this.controller(), {
      api: 'CreateTopics',
      topic,
      partitions,
      replicationFactor,
      configs: new Map(Object.entries(configs)),
      timeoutMs: 10_000,
    })
  }

  async controller(): Promise<Node> {
    const { brokers, controllerId } = await this.send('seed', { api: 'Metadata', topics: [] })
    const found = brokers.find(({ id }) => id === controllerId) ?? brokers[0]
    if (found === undefined) throw new Error('The cluster has no brokers')
    return found
  }

  async listed(
    topic: string,
    at: 'earliest' | 'latest' | bigint,
    options: { readonly currentLeaderEpoch?: number; readonly node?: Node; readonly partition?: number } = {},
  ): Promise<ApiResponse<'ListOffsets'>['partitions'][number]> {
    const { currentLeaderEpoch = -1, partition = 0 } = options
    const node = options.node ?? (await this.leader(topic, partition))
    const partitions = [{ partition, currentLeaderEpoch, at }]
    return only((await this.send(node, { api: 'ListOffsets', topic, partitions })).partitions)
  }

  /** The high watermark. */
  async end(topic: string): Promise<bigint> {
    const { errorCode, offset } = await this.listed(topic, 'latest')
    expect(errorCode).toBe(0)
    return offset
  }

  async fetch(
    topic: string,
    offset: bigint,
    options: {
      readonly maxWaitMs?: number
      readonly currentLeaderEpoch?: number
      readonly lastFetchedEpoch?: number
      readonly node?: Node
      readonly partition?: number
      readonly partitionMaxBytes?: number
    } = {},
  ): Promise<FetchedPartition> {
    const { maxWaitMs = 0, currentLeaderEpoch = -1, lastFetchedEpoch = -1, partition = 0 } = options
    const node = options.node ?? (await this.leader(topic, partition))
    const { partitionMaxBytes = 1_000_000 } = options
    const limits = { maxWaitMs, minBytes: 1, maxBytes: 1_000_000, partitionMaxBytes }
    const partitions = [{ partition, currentLeaderEpoch, offset, lastFetchedEpoch }]
    const response = await this.send(node, { api: 'Fetch', topic, ...limits, partitions }, 'poll')
    expect(response.errorCode).toBe(0)
    return only(response.partitions)
  }

  /** Every batch of a partition, as a reader of everything sees it. */
  async log(topic: string): Promise<FetchedPartition['batches']> {
    const end = await this.end(topic)
    const batches: FetchedPartition['batches'][number][] = []
    for (let position = 0n; position < end; ) {
      const response = await this.fetch(topic, position, { maxWaitMs: 1_000 })
      expect(response.errorCode).toBe(0)
      const last = response.batches.at(-1)
      if (last === undefined) break
      batches.push(...response.batches)
      position = last.lastOffset + 1n
    }
    return batches
  }

  // Transactions.

  /** InitProducerId, once. */
  async bump(
    transactionalId: string,
    expected: ProducerIdAndEpoch = noIdAndEpoch,
    options: { readonly timeoutMs?: number; readonly node?: Node } = {},
  ): Promise<Bumped> {
    const node = options.node ?? (await this.coordinator(transactionalId))
    const { timeoutMs: transactionTimeoutMs = transactionMs } = options
    const { errorCode, producerId, producerEpoch } = await this.send(
      node,
      { api: 'InitProducerId', transactionalId, transactionTimeoutMs, ...idAndEpochOf(expected) },
      'mint',
    )
    return { errorCode, producerId, producerEpoch }
  }

  /** InitProducerId, until it is not put off; must succeed. */
  async bumped(
    transactionalId: string,
    expected: ProducerIdAndEpoch = noIdAndEpoch,
    timeoutMs: number = transactionMs,
  ): Promise<ProducerIdAndEpoch> {
    const response = await this.settled(
      () => this.bump(transactionalId, expected, { timeoutMs }),
      ({ errorCode }) => errorCode,
    )
    expect(response).toMatchObject({ errorCode: 0 })
    return idAndEpochOf(response)
  }

  /** AddPartitionsToTxn, once; the codes in the order of the partitions. */
  async addPartitions(
    transactionalId: string,
    idAndEpoch: ProducerIdAndEpoch,
    topics: readonly string[],
    options: { readonly node?: Node; readonly partition?: number } = {},
  ): Promise<readonly number[]> {
    const node = options.node ?? (await this.coordinator(transactionalId))
    const { partition = 0 } = options
    const { topics: responded } = await this.send(node, {
      api: 'AddPartitionsToTxn',
      transactionalId,
      ...idAndEpochOf(idAndEpoch),
      topics: topics.map((topic) => ({ topic, partitions: [partition] })),
    })
    // Kafka lists topics in any order.
    return topics.map(
      (wanted) => responded.find(({ topic }) => topic === wanted)?.partitions[0]?.errorCode ?? Number.NaN,
    )
  }

  /** AddPartitionsToTxn of one partition, until it is not put off; must succeed. */
  async begin(transactionalId: string, idAndEpoch: ProducerIdAndEpoch, topic: string): Promise<void> {
    const codes = await this.settled(
      () => this.addPartitions(transactionalId, idAndEpoch, [topic]),
      ([errorCode = 0]) => errorCode,
    )
    expect(codes).toEqual([0])
  }

  async addOffsets(transactionalId: string, idAndEpoch: ProducerIdAndEpoch, groupId: string): Promise<number> {
    const node = await this.coordinator(transactionalId)
    return (await this.send(node, { api: 'AddOffsetsToTxn', transactionalId, ...idAndEpochOf(idAndEpoch), groupId }))
      .errorCode
  }

  async commitOffset(
    transactionalId: string,
    idAndEpoch: ProducerIdAndEpoch,
    groupId: string,
    topic: string,
    offset: bigint,
    options: { readonly node?: Node } = {},
  ): Promise<number> {
    const node = options.node ?? (await this.coordinator(groupId, 'group'))
    const { topics } = await this.send(node, {
      api: 'TxnOffsetCommit',
      transactionalId,
      ...idAndEpochOf(idAndEpoch),
      groupId,
      topics: [{ topic, partitions: [{ partition: 0, offset, metadata: 'noted' }] }],
    })
    return only(only(topics).partitions).errorCode
  }

  /** Produce of one batch to one partition, once. */
  async produce(
    topic: string,
    records: readonly (string | Partial<ProducedRecord>)[],
    options: {
      readonly transactionalId?: string | null
      readonly idAndEpoch?: ProducerIdAndEpoch
      readonly baseSequence?: number
      readonly transactional?: boolean
      readonly compression?: Compression
      readonly node?: Node
    } = {},
  ): Promise<ProducedPartition> {
    const { transactionalId = null, idAndEpoch = noIdAndEpoch } = options
    const { baseSequence = idAndEpoch.producerId < 0n ? -1 : 0, transactional = transactionalId !== null } = options
    const node = options.node ?? (await this.leader(topic))
    const batch = {
      ...idAndEpochOf(idAndEpoch),
      baseSequence,
      transactional,
      compression: options.compression,
      records: records.map((record) => this.#recordOf(record)),
    }
    const { topics } = await this.send(node, {
      api: 'Produce',
      transactionalId,
      timeoutMs: 10_000,
      topics: [{ topic, partitions: [{ partition: 0, batch }] }],
    })
    return only(only(topics).partitions)
  }

  /** Produce within a transaction that was begun; must succeed, and returns the offset of the first record. */
  async write(
    transactionalId: string,
    idAndEpoch: ProducerIdAndEpoch,
    topic: string,
    values: readonly string[],
    baseSequence: number = 0,
  ): Promise<bigint> {
    const response = await this.produce(topic, values, { transactionalId, idAndEpoch, baseSequence })
    expect(response).toMatchObject({ errorCode: 0 })
    return response.baseOffset
  }

  /** EndTxn, once. */
  async endTransaction(
    transactionalId: string,
    idAndEpoch: ProducerIdAndEpoch,
    committed: boolean,
    options: { readonly node?: Node } = {},
  ): Promise<number> {
    const node = options.node ?? (await this.coordinator(transactionalId))
    return (await this.send(node, { api: 'EndTxn', transactionalId, ...idAndEpochOf(idAndEpoch), committed })).errorCode
  }

  /** EndTxn, until the transaction has its markers; must succeed. */
  async ended(transactionalId: string, idAndEpoch: ProducerIdAndEpoch, committed: boolean): Promise<void> {
    expect(await this.endTransaction(transactionalId, idAndEpoch, committed)).toBe(0)
    await this.finished(transactionalId)
  }

  /** Waits until no transaction of the id is open or undecided. */
  finished(transactionalId: string): Promise<TransactionDescription> {
    const restful = ['Empty', 'CompleteCommit', 'CompleteAbort']
    return this.until(
      () => this.describe(transactionalId),
      ({ state }) => restful.includes(state),
      'a finished transaction',
    )
  }

  async describe(transactionalId: string, options: { readonly node?: Node } = {}): Promise<TransactionDescription> {
    const node = options.node ?? (await this.coordinator(transactionalId))
    const request = { api: 'DescribeTransactions', transactionalIds: [transactionalId] } as const
    return only((await this.send(node, request, 'mint')).transactions)
  }

  #recordOf(record: string | Partial<ProducedRecord>): ProducedRecord {
    const given = typeof record === 'string' ? { value: Buffer.from(record) } : record
    return { key: null, value: null, headers: [], timestamp: this.now(), ...given }
  }

  // What the seam does not ask.

  /** Last stable offset, and what a reader of committed records is told to leave out. */
  async stable(
    topic: string,
  ): Promise<{ readonly offset: bigint; readonly highWatermark: bigint; readonly aborted: readonly unknown[] }> {
    const node = await this.leader(topic)
    const limits = { isolation: 1, maxWaitMs: 0, minBytes: 0, maxBytes: 1_000_000 } as const
    const wanted = { partition: 0, currentLeaderEpoch: -1, offset: 0n, lastFetchedEpoch: -1, maxBytes: 1_000_000 }
    const fetched = await this.target.other.ask(
      node,
      { api: 'Fetch', ...limits, topics: [{ topic, partitions: [wanted] }] },
      12,
    )
    const { errorCode, highWatermark, lastStableOffset, abortedTransactions } = only(only(fetched.topics).partitions)
    expect(errorCode).toBe(0)
    const partitions = [{ partition: 0, currentLeaderEpoch: -1, at: 'latest' as const }]
    const listed = await this.target.other.ask(
      node,
      { api: 'ListOffsets', isolation: 1, topics: [{ topic, partitions }] },
      7,
    )
    expect(only(only(listed.topics).partitions)).toMatchObject({ errorCode: 0, offset: lastStableOffset })
    return { offset: lastStableOffset, highWatermark, aborted: abortedTransactions }
  }

  /** What a group has committed of a topic's first partition; undefined = nothing. */
  async committedOffset(groupId: string, topic: string): Promise<bigint | undefined> {
    const node = await this.coordinator(groupId, 'group')
    const { errorCode, offsets } = await this.target.other.ask(node, { api: 'OffsetFetch', groupId }, 5)
    expect(errorCode).toBe(0)
    return offsets.find((one) => one.topic === topic && one.partition === 0)?.offset
  }
}

/** The one entry of a list; fails where there is another number of them. */
export function only<T>(entries: readonly T[]): T {
  expect(entries).toHaveLength(1)
  const [entry] = entries
  if (entry === undefined) throw new Error('there is no entry')
  return entry
}

export function idAndEpochOf({ producerId, producerEpoch }: ProducerIdAndEpoch): ProducerIdAndEpoch {
  return { producerId, producerEpoch }
}

/** The same producer id with the next epoch, or a further one. */
export function later({ producerId, producerEpoch }: ProducerIdAndEpoch, by: number = 1): ProducerIdAndEpoch {
  return { producerId, producerEpoch: producerEpoch + by }
}
