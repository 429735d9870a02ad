/**
 * The requests of the proofs, on a scratch role and partition 0 of a scratch topic.
 *
 * Unlike a term it remembers no fencing: each request goes to the broker, with the producer id and epoch that the
 * caller names.
 */
import { wallNow } from '../base/runtime.js'
import type { ApiRequest, ApiResponse } from '../kafka/requests/api-table.js'
import { atLeader, checkCode, fetchAt, readingOf, type TopicPartition } from '../kafka/requests/at-leader.js'
import type { Cluster } from '../kafka/requests/cluster.js'
import { transactionKey } from '../kafka/requests/coordinator.js'
import type { Deadline } from '../kafka/requests/deadline.js'
import type { ProducerIdAndEpoch } from '../kafka/requests/epoch-bump.js'
import { type Attempted, dispositionOf, isTopicForbidden, refusalError } from '../kafka/requests/error-table.js'
import { OperatingFailure } from '../kafka/requests/failures.js'
import type { FetchedBatch, RecordSink } from '../kafka/requests/record-types.js'
import { retryRequest } from '../kafka/requests/retry.js'
import { textOf } from './scratch-topic.js'

export type WriteApi = 'InitProducerId' | 'AddPartitionsToTxn' | 'Produce' | 'EndTxn'

/** A broker's final response. */
export interface Reply {
  readonly api: WriteApi
  readonly errorCode: number
}

export interface CommittedView {
  /** The names of this role's records that a read_committed reader gets. */
  readonly seen: ReadonlySet<string>
  readonly lastStableOffset: bigint
}

/** Short, so that the next run can outwait the transaction of a killed one within its default timeout. */
export const scratchTransactionTimeoutMs = 15_000

const noIdAndEpoch: ProducerIdAndEpoch = { producerId: -1n, producerEpoch: -1 }
const fetchBytes = 128 * 1024

export class ScratchRole {
  readonly name: string
  /** The timestamp of every record: a minute ago, so that no append time equals it. */
  readonly sentTime: bigint
  /** False while no request that opens a transaction was sent. */
  mayHaveTransaction = false
  hasResponse = false
  readonly #cluster: Cluster
  readonly #place: TopicPartition
  readonly #deadline: Deadline

  constructor(cluster: Cluster, name: string, topic: string, deadline: Deadline) {
    this.#cluster = cluster
    this.name = name
    this.#place = { topic, partition: 0 }
    this.#deadline = deadline
    this.sentTime = wallNow(cluster.runtime) - 60_000n
  }

  /** Without `expected` the epoch bump is unconditional. */
  async bump(
    expected: ProducerIdAndEpoch = noIdAndEpoch,
  ): Promise<Reply & { readonly idAndEpoch: ProducerIdAndEpoch }> {
    const { producerId, producerEpoch, errorCode } = await this.#ask(this.#bumpRequest(expected), codeOf)
    return { api: 'InitProducerId', errorCode, idAndEpoch: { producerId, producerEpoch } }
  }

  async addPartition(idAndEpoch: ProducerIdAndEpoch): Promise<Reply> {
    const topics = [{ topic: this.#place.topic, partitions: [this.#place.partition] }]
    const request = { api: 'AddPartitionsToTxn', transactionalId: this.name, ...idAndEpoch, topics } as const
    const codeOfPartition = (response: ApiResponse<'AddPartitionsToTxn'>): number =>
      response.topics[0]?.partitions[0]?.errorCode ?? -1
    this.mayHaveTransaction = true
    return { api: request.api, errorCode: codeOfPartition(await this.#ask(request, codeOfPartition)) }
  }

  async commit(idAndEpoch: ProducerIdAndEpoch): Promise<Reply> {
    const request = { api: 'EndTxn', transactionalId: this.name, ...idAndEpoch, committed: true } as const
    return { api: request.api, errorCode: codeOf(await this.#ask(request, codeOf)) }
  }

  produce(
    idAndEpoch: ProducerIdAndEpoch,
    baseSequence: number,
    name: string,
  ): Promise<Reply & { readonly offset: bigint }> {
    const { topic, partition } = this.#place
    const key = new TextEncoder().encode(`${this.name} ${name}`)
    const records = [{ key, value: key, headers: [], timestamp: this.sentTime }]
    const batch = { ...idAndEpoch, baseSequence, transactional: true, records }
    const { connection, metadata, requestTimeoutMs: timeoutMs } = this.#cluster
    const topics = [{ topic, partitions: [{ partition, batch }] }]
    const request = { api: 'Produce', transactionalId: this.name, timeoutMs, topics } as const
    return this.#retry({ operation: 'Write', resource: `topic '${topic}'` }, () =>
      atLeader(this.#cluster, this.#place, this.#deadline, async ({ node }, options) => {
        const response = await connection.request(node, 'work', request, options)
        const { errorCode = -1, baseOffset = -1n } = response.topics[0]?.partitions[0] ?? {}
        const reply = { api: request.api, errorCode, offset: baseOffset }
        if (!['retry-now', 'retry-later', 'find-again'].includes(dispositionOf('Produce', errorCode))) return reply
        metadata.forget(topic, partition)
        throw new OperatingFailure(this.refusal(reply).message)
      }),
    )
  }

  /** The reply, if it is a success. */
  async must<R extends Reply>(pending: Promise<R>): Promise<R> {
    const reply = await pending
    if (reply.errorCode !== 0) throw this.refusal(reply)
    return reply
  }

  refusal({ api, errorCode }: Reply): Error {
    const resource = isTopicForbidden(errorCode) ? `topic '${this.#place.topic}'` : `transactional id '${this.name}'`
    return refusalError(api, errorCode, { operation: 'Write', resource })
  }

  batchAt(offset: bigint): Promise<FetchedBatch> {
    return this.#retry(readingOf(this.#place), async () => {
      const [batch] = await fetchAt(this.#cluster, this.#place, offset, this.#deadline)
      if (batch === undefined) throw new OperatingFailure(`nothing was read at offset ${offset}`)
      return batch
    })
  }

  /** Reads as far as the broker lets a read_committed reader go. */
  async readCommitted(from: bigint): Promise<CommittedView> {
    const seen = new Set<string>()
    const sink: RecordSink = {
      add: (_offset, _timestamp, key) => {
        const [role, name = ''] = textOf(key).split(/ (?=\S+$)/)
        if (role === this.name) seen.add(name)
        return true
      },
    }
    for (let offset = from; ; ) {
      const response = await this.#fetchCommitted(offset)
      for (const { committed } of response.batches) (await committed?.decode())?.readInto(sink)
      const last = response.batches.at(-1)?.lastOffset ?? -1n
      if (last < offset) {
        if (offset >= response.lastStableOffset) return { seen, lastStableOffset: response.lastStableOffset }
        throw new OperatingFailure(`nothing was read at offset ${offset}`)
      }
      offset = last + 1n
    }
  }

  /** An unconditional epoch bump succeeds only after any open transaction has its abort markers. */
  async abortTransaction(deadline: Deadline): Promise<void> {
    if (!this.mayHaveTransaction) return
    const key = transactionKey(this.name)
    const request = this.#bumpRequest(noIdAndEpoch)
    const { errorCode } = await this.#cluster.coordinators.ask(key, 'work', request, codeOf, this.#writing(), deadline)
    if (errorCode !== 0) throw this.refusal({ api: request.api, errorCode })
  }

  #fetchCommitted(offset: bigint): Promise<ApiResponse<'FetchCommitted'>['topics'][number]['partitions'][number]> {
    const { topic, partition } = this.#place
    return this.#retry(readingOf(this.#place), () =>
      atLeader(this.#cluster, this.#place, this.#deadline, async ({ node, leaderEpoch }, options) => {
        const partitions = [{ partition, currentLeaderEpoch: leaderEpoch, offset, lastFetchedEpoch: -1 }]
        const sizes = { maxWaitMs: 0, minBytes: 1, maxBytes: fetchBytes, partitionMaxBytes: fetchBytes }
        const request = { api: 'FetchCommitted', ...sizes, topics: [{ topic, partitions }] } as const
        const response = await this.#cluster.connection.request(node, 'work', request, options)
        checkCode(this.#cluster, this.#place, 'Fetch', response.errorCode)
        const found = response.topics[0]?.partitions[0]
        if (found === undefined) throw new OperatingFailure('the Fetch response does not include the partition')
        checkCode(this.#cluster, this.#place, 'Fetch', found.errorCode)
        return found
      }),
    )
  }

  #bumpRequest(expected: ProducerIdAndEpoch): ApiRequest<'InitProducerId'> {
    const transactionTimeoutMs = scratchTransactionTimeoutMs
    return { api: 'InitProducerId', transactionalId: this.name, transactionTimeoutMs, ...expected }
  }

  #writing(): Attempted {
    return { operation: 'Write', resource: `transactional id '${this.name}'` }
  }

  #retry<T>(attempted: Attempted, step: () => Promise<T>): Promise<T> {
    return retryRequest(this.#cluster.runtime, attempted, this.#deadline, step)
  }

  async #ask<A extends Exclude<WriteApi, 'Produce'>>(
    request: ApiRequest<A> & { readonly api: A },
    errorCodeOf: (response: ApiResponse<A>) => number,
  ): Promise<ApiResponse<A>> {
    this.#deadline.signal?.throwIfAborted()
    const key = transactionKey(this.name)
    const { coordinators } = this.#cluster
    const outcome = await coordinators.ask(key, 'work', request, errorCodeOf, this.#writing(), this.#deadline)
    this.hasResponse = true
    // A copy of the request may act later, or have fenced its own repetition (I9, unknown outcome). A sound broker
    // would then look faulty.
    const mayHaveBumped = request.api === 'InitProducerId' && outcome.appliedBefore
    if (outcome.responseLost || (mayHaveBumped && outcome.disposition === 'fenced')) {
      throw new OperatingFailure(`${request.api} had to be sent twice, so the broker's state is not known`)
    }
    return outcome.response
  }
}

function codeOf({ errorCode }: { readonly errorCode: number }): number {
  return errorCode
}
