/**
 * The consumer group in which shards store their offsets. Shards commit offsets to it without joining it.
 *
 * Kafka accepts these commits even while an ordinary consumer of the group reads the same partition, so both would
 * process the same messages. To prevent that, a shard begins to read only when the group has no consumers.
 */
import { coordinationError } from '../../base/errors.js'
import { sleep } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'
import type { ApiRequest, ApiResponse } from '../../cluster/connection.js'
import { isUndecidedOffset } from '../../cluster/error-table.js'
import { checkAnswer } from '../../cluster/failures.js'
import { readingOf } from '../../cluster/read/at-leader.js'
import { backoffMs } from '../../cluster/retry.js'
import type { OldTransactions } from './old-transactions.js'
import { nameOf, oneRequest, persist, type Source } from './source.js'

interface GroupState {
  readonly hasConsumers: boolean
  readonly offsets: ApiResponse<'OffsetFetch'>['topics']
}

export class Group {
  readonly id: string
  readonly #services: Services
  readonly #transactions: OldTransactions
  readonly #reserved = new Set<string>()
  // The offset lookup that will be sent next. All shards that ask before it is sent share it. A shard never uses a
  // lookup already in flight, because that may have been answered before the shard's previous owner last committed.
  #nextRequest: { readonly partitions: Map<string, Set<number>>; readonly state: Promise<GroupState> } | undefined
  #lastRequest: Promise<unknown> = Promise.resolve()

  constructor(services: Services, id: string, transactions: OldTransactions) {
    this.id = id
    this.#services = services
    this.#transactions = transactions
  }

  /** Reserves the partition for one read loop of this process. Returns a function that frees it. @throws `CONFIG` */
  reserve(source: Source): () => void {
    const name = nameOf(source)
    if (this.#reserved.has(name)) {
      const message = `Two loops read ${name} with the group '${this.id}', and would get the same messages; end the first, or give each its own groupId`
      throw coordinationError('CONFIG', message, { option: 'groupId' })
    }
    this.#reserved.add(name)
    return () => this.#reserved.delete(name)
  }

  /** The group's committed offset, if any. Waits until no consumer or open transaction can change it. */
  async stableOffset(source: Source): Promise<bigint | undefined> {
    const { runtime } = this.#services
    for (let attempt = 0; ; attempt++) {
      const offset = await persist(this.#services, source, async () => offsetIn(await this.#fetchState(source), source))
      if (typeof offset === 'bigint') return offset < 0n ? undefined : offset
      source.noteStall(
        offset === 'consumers'
          ? { reason: offset, text: `consumers of the group '${this.id}' run; stop them` }
          : {
              reason: offset,
              text: `an open transaction has an offset of the group '${this.id}' for ${nameOf(source)}`,
              inquire: () => this.#transactions.name('__consumer_offsets'),
            },
      )
      await sleep(runtime, backoffMs(runtime, attempt), source.signal)
    }
  }

  async hasConsumers(): Promise<boolean> {
    const { members } = await this.#ask<'DescribeGroups'>({ api: 'DescribeGroups', groupId: this.id })
    return members.length > 0
  }

  #fetchState({ topic, partition }: Source): Promise<GroupState> {
    if (this.#nextRequest === undefined) {
      const partitions = new Map<string, Set<number>>()
      const state = this.#lastRequest.then(() => {
        this.#nextRequest = undefined
        return this.#stateOf(partitions)
      })
      this.#nextRequest = { partitions, state }
      this.#lastRequest = state.catch(() => undefined)
    }
    const { partitions, state } = this.#nextRequest
    partitions.set(topic, (partitions.get(topic) ?? new Set<number>()).add(partition))
    return state
  }

  // Checks for consumers first and fetches the offsets second. In the other order, a consumer could commit and leave
  // between the two requests, and the offsets would be stale although the group looks empty.
  async #stateOf(wanted: ReadonlyMap<string, ReadonlySet<number>>): Promise<GroupState> {
    if (await this.hasConsumers()) return { hasConsumers: true, offsets: [] }
    const topics = [...wanted].map(([topic, partitions]) => ({ topic, partitions: [...partitions] }))
    const answer = await this.#ask<'OffsetFetch'>({ api: 'OffsetFetch', groupId: this.id, topics })
    return { hasConsumers: false, offsets: answer.topics }
  }

  async #ask<A extends 'DescribeGroups' | 'OffsetFetch'>(
    request: ApiRequest<A> & { readonly api: A },
  ): Promise<ApiResponse<A>> {
    const attempted = { operation: 'Read', resource: `group '${this.id}'` }
    const key = { keyType: 'group', key: this.id } as const
    const deadline = oneRequest(this.#services)
    const answer = await this.#services.coordinators.ask<A>(
      key,
      'work',
      request,
      ({ errorCode }) => errorCode,
      attempted,
      deadline,
    )
    checkAnswer(request.api, answer.errorCode, attempted)
    return answer.response
  }
}

function offsetIn({ hasConsumers, offsets }: GroupState, source: Source): bigint | 'consumers' | 'undecided-offset' {
  if (hasConsumers) return 'consumers'
  const partitions = offsets.flatMap(({ topic, partitions }) => (topic === source.topic ? partitions : []))
  const { errorCode = -1, offset = -1n } = partitions.find(({ partition }) => partition === source.partition) ?? {}
  if (isUndecidedOffset(errorCode)) return 'undecided-offset'
  checkAnswer('OffsetFetch', errorCode, readingOf(source))
  return offset
}
