/** The topic on which the proofs write: made and deleted here, or lent by the user and kept. */
import { badValueError } from '../base/config-errors.js'
import { askAnyBroker } from '../kafka/requests/any-broker.js'
import type { ApiRequest, ApiResponse } from '../kafka/requests/api-table.js'
import { fetchAt, listOffset, readingOf } from '../kafka/requests/at-leader.js'
import type { Cluster } from '../kafka/requests/cluster.js'
import { type ClusterConnection, RequestFailure } from '../kafka/requests/connection.js'
import { type Deadline, requestDeadline } from '../kafka/requests/deadline.js'
import { dispositionOf } from '../kafka/requests/error-table.js'
import { checkResponse, OperatingFailure } from '../kafka/requests/failures.js'
import { retryRequest } from '../kafka/requests/retry.js'
import { ensureTopic, readSettings } from '../kafka/requests/topic.js'

/** Every name that the proofs choose contains this word, and so does the key of each of their records. */
export const scratchWord = 'mandate-prove'

const timestampType = 'message.timestamp.type'

export class ScratchTopic {
  readonly name: string
  readonly #cluster: Cluster
  readonly #isLent: boolean
  /** `maybe`: a CreateTopics was sent, and no response has said what became of it. */
  #made: 'no' | 'maybe' | 'yes' = 'no'
  #askedForAppendTime = false

  constructor(cluster: Cluster, name: string, isLent: boolean) {
    this.#cluster = cluster
    this.name = name
    this.#isLent = isLent
  }

  /** @throws `CONFIG` for a lent topic that is missing or holds records of others. */
  async open(deadline: Deadline): Promise<void> {
    if (this.#isLent) return await this.#checkUnused(deadline)
    const spec = { topic: this.name, create: true, partitions: 1, partitionsAreFixed: false }
    const cluster = { ...this.#cluster, connection: this.#trackingCreation() }
    await ensureTopic(cluster, { ...spec, replicationFactor: undefined, isTemporary: true }, deadline)
    if (this.#made === 'no')
      throw new OperatingFailure(`topic '${this.name}' existed before, and is left alone; run this again`)
    this.#made = 'yes'
  }

  /** Whether the broker has agreed to stamp the records of this topic. */
  async wantsAppendTime(deadline: Deadline): Promise<boolean> {
    if (this.#askedForAppendTime) return true
    return (await readSettings(this.#cluster, this.name, deadline))?.get(timestampType) === 'LogAppendTime'
  }

  /** Deletes the topic if this run has made it. */
  async remove(deadline: Deadline): Promise<void> {
    if (this.#made === 'no') return
    const { connection, runtime, requestTimeoutMs } = this.#cluster
    const attempted = { operation: 'Delete', resource: `topic '${this.name}'` }
    await retryRequest(runtime, attempted, deadline, async () => {
      const options = { expiresAt: requestDeadline(runtime, requestTimeoutMs, deadline) }
      const { brokers, controllerId } = await askAnyBroker(
        connection,
        runtime,
        { api: 'Metadata', topics: [] },
        options,
      )
      // With ZooKeeper only the controller deletes topics.
      const node = brokers.find(({ id }) => id === controllerId) ?? 'seed'
      const request = { api: 'DeleteTopics', topic: this.name, timeoutMs: requestTimeoutMs } as const
      const { errorCode } = await connection.request(node, 'work', request, options)
      if (dispositionOf('DeleteTopics', errorCode) !== 'absent') checkResponse('DeleteTopics', errorCode, attempted)
      else if (this.#made === 'maybe') throw new OperatingFailure('an unanswered CreateTopics may still make it')
    })
  }

  /** `ensureTopic` takes a topic that exists for its own. Only the responses to CreateTopics show who made it. */
  #trackingCreation(): ClusterConnection {
    const { connection } = this.#cluster
    return {
      reset: (node, channel) => connection.reset(node, channel),
      leaveSeed: () => connection.leaveSeed(),
      close: () => connection.close(),
      request: async (node, channel, request, options) => {
        const response = connection.request(node, channel, request, options)
        if (request.api === 'CreateTopics') {
          await this.#trackCreation(
            request as ApiRequest<'CreateTopics'>,
            response as Promise<ApiResponse<'CreateTopics'>>,
          )
        }
        return await response
      },
    }
  }

  async #trackCreation(
    request: ApiRequest<'CreateTopics'>,
    response: Promise<ApiResponse<'CreateTopics'>>,
  ): Promise<void> {
    try {
      const { errorCode } = await response
      if (errorCode === 0) {
        this.#made = 'yes'
        this.#askedForAppendTime = request.configs.get(timestampType) === 'LogAppendTime'
      } else if (dispositionOf('CreateTopics', errorCode) === 'retry-later' && this.#made === 'no') this.#made = 'maybe'
    } catch (error) {
      if (error instanceof RequestFailure && error.written && this.#made === 'no') this.#made = 'maybe'
    }
  }

  async #checkUnused(deadline: Deadline): Promise<void> {
    const { metadata, runtime, requestTimeoutMs } = this.#cluster
    const topic = this.name
    const attempted = readingOf({ topic })
    await retryRequest(runtime, attempted, deadline, async () => {
      const expiresAt = requestDeadline(runtime, requestTimeoutMs, deadline)
      const lookup = await metadata.fetchMetadata(topic, { expiresAt })
      if (lookup.kind === 'refused') checkResponse('Metadata', lookup.errorCode, attempted)
      if (lookup.kind === 'absent' && lookup.isCertain) throw unfitTopic(topic, 'a topic that exists')
      if (lookup.kind !== 'found') throw new OperatingFailure('the topic does not exist')
      for (const { partition } of lookup.topic.partitions) {
        const first = await listOffset(this.#cluster, { topic, partition }, 'earliest', deadline)
        const batches = await fetchAt(this.#cluster, { topic, partition }, first, deadline)
        const isUsed = batches.some(
          ({ records, undecodable }) =>
            undecodable !== undefined || records.some(({ key }) => !textOf(key).includes(scratchWord)),
        )
        if (isUsed) throw unfitTopic(topic, `a topic without other records; partition ${partition} has some`)
      }
    })
  }
}

export function unfitTopic(topic: string, wanted: string): Error {
  return badValueError('--scratch-topic', topic, wanted)
}

export function textOf(key: Uint8Array | null): string {
  return key === null ? '' : new TextDecoder().decode(key)
}
