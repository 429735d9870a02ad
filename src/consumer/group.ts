/**
 * The consumer group in which a reader stores its offsets, without joining it.
 *
 * Kafka accepts these commits even while an ordinary consumer of the group reads the same partition, so both would
 * process the same messages. To prevent that, reading begins only when the group has no consumers.
 */
import { coordinationError, isCoordinationError } from '../base/errors.js'
import { sleep } from '../base/runtime.js'
import type { ApiRequest, ApiResponse } from '../kafka/requests/api-table.js'
import { readingOf, type TopicPartition } from '../kafka/requests/at-leader.js'
import type { Cluster } from '../kafka/requests/cluster.js'
import { dispositionOf, isTopicForbidden, isUndecidedOffset, ownCode } from '../kafka/requests/error-table.js'
import { checkResponse, isUnserved, OperatingFailure } from '../kafka/requests/failures.js'
import { backoffMs } from '../kafka/requests/retry.js'
import { nameOf, persist, type Source } from '../kafka/requests/source.js'
import { servesUpTo } from '../kafka/requests/versions.js'
import type { CommitHabit } from './commit-habit.js'
import type { OldTransactions } from './fetch/old-transactions.js'

export type GroupOffset = ApiResponse<'OffsetFetch'>['topics'][number]['partitions'][number]

type GroupApi =
  | 'ApiVersions'
  | 'DescribeGroups'
  | 'ConsumerGroupDescribe'
  | 'StreamsGroupDescribe'
  | 'ListGroups'
  | 'OffsetFetch'

const endTxnKey = 26

interface GroupSnapshot {
  readonly hasConsumers: boolean
  /** By the name of the partition. */
  readonly offsets: ReadonlyMap<string, GroupOffset>
}

export class Group {
  readonly id: string
  /** The habit of each loop's handler, by the loop's first topic. It outlasts loops and terms, and shards share it. */
  readonly habits: Map<string, CommitHabit> = new Map()
  readonly #cluster: Cluster
  readonly #transactions: OldTransactions
  #warn: ((text: string) => void) | undefined
  readonly #reserved = new Map<string, { readonly isFirstStart: boolean }>()
  // The offset lookup that will be sent next. All readers that ask before it is sent share it. A reader never uses a
  // lookup already in flight, because the broker may have responded to it before its predecessor last committed.
  #nextRequest: { readonly partitions: Map<string, Set<number>>; readonly state: Promise<GroupSnapshot> } | undefined
  #lastRequest: Promise<unknown> = Promise.resolve()
  #mayForget: Promise<boolean> | undefined

  /** `warn` is called at most once, if the cluster does not say whether the group has consumers. */
  constructor(cluster: Cluster, id: string, transactions: OldTransactions, warn: (text: string) => void) {
    this.#warn = warn
    this.id = id
    this.#cluster = cluster
    this.#transactions = transactions
  }

  /** Reserves the partition for one read loop of this process. Returns a function that frees it. @throws `CONFIG` */
  reserve(source: Source): () => void {
    const name = nameOf(source)
    if (this.#reserved.has(name)) {
      const message = `Two loops read ${name} with the group '${this.id}', and would get the same messages; end the first, or give each its own groupId`
      throw coordinationError('CONFIG', message, { option: 'groupId' })
    }
    this.#reserved.set(name, { isFirstStart: false })
    return () => this.#reserved.delete(name)
  }

  /** Records that the loop which has reserved the partition found neither an offset nor a position for it. */
  trackFirstStart(source: Source): void {
    if (this.#reserved.has(nameOf(source))) this.#reserved.set(nameOf(source), { isFirstStart: true })
  }

  /** Whether a running loop of this process is the group's first reader of the partition. */
  isFirstStart(place: TopicPartition): boolean {
    return this.#reserved.get(nameOf(place))?.isFirstStart === true
  }

  /**
   * The group's committed offset, which is -1 if it has none. Waits until no consumer or open transaction can change
   * it.
   */
  async stableOffset(source: Source): Promise<GroupOffset> {
    const [offset] = await this.offsetsOf(source, [source.partition], 'wait')
    return offset as GroupOffset
  }

  /**
   * As `stableOffset`, for partitions of the source's topic. With `give`, an undecided offset comes with its error
   * code.
   */
  async offsetsOf(
    source: Source,
    partitions: readonly number[],
    undecided: 'wait' | 'give',
  ): Promise<readonly GroupOffset[]> {
    const { runtime } = this.#cluster
    const { topic } = source
    // A decided offset is kept, because busy partitions may never all be decided in one response.
    const decided: GroupOffset[] = []
    let open = partitions
    for (let attempt = 0; ; attempt++) {
      const offsets = await persist(this.#cluster, source, async () =>
        offsetsIn(await this.#fetchState(topic, open), topic, open),
      )
      if (offsets === 'consumers') {
        source.reportStall({ reason: offsets, text: `other consumers are active in the group '${this.id}'; stop them` })
      } else {
        if (undecided === 'give') return offsets
        decided.push(...offsets.filter(({ errorCode }) => !isUndecidedOffset(errorCode)))
        open = offsets.filter(({ errorCode }) => isUndecidedOffset(errorCode)).map(({ partition }) => partition)
        const [partition] = open
        if (partition === undefined) return decided
        source.reportStall({
          reason: 'undecided-offset',
          text: `an open transaction has an offset of the group '${this.id}' for ${nameOf({ topic, partition })}`,
          inquire: () => this.#transactions.name('__consumer_offsets'),
        })
      }
      await sleep(runtime, backoffMs(runtime, attempt), source.signal)
    }
  }

  /**
   * Whether the coordinator may return an older offset than the last committed one, as Kafka before 4.0 does after a
   * deposed leader's late TxnOffsetCommit. EndTxn 5 and `transaction.version` came with 4.0.
   */
  mayForgetOffsets(): Promise<boolean> {
    this.#mayForget ??= this.#ask<'ApiVersions'>({ api: 'ApiVersions' }).then(
      ({ apis, features }) => !features.has('transaction.version') && !servesUpTo(apis, endTxnKey, 5),
      (error: unknown) => {
        this.#mayForget = undefined
        throw error
      },
    )
    return this.#mayForget
  }

  /**
   * False also where the cluster lacks the request or refuses it for good, unless a permission is missing.
   *
   * @throws `CONFIG` for a share group
   */
  async hasConsumers(): Promise<boolean> {
    try {
      return await this.#askForConsumers()
    } catch (error) {
      if (!isUnserved(error)) throw error
      this.#warn?.(
        `Could not check whether the group '${this.id}' has other consumers; make sure that it has none, because they would get the same messages: ${error.message}`,
      )
      this.#warn = undefined
      return false
    }
  }

  async #askForConsumers(): Promise<boolean> {
    const { members, state } = await this.#ask<'DescribeGroups'>({ api: 'DescribeGroups', groupId: this.id })
    if (state !== 'Dead') return members.length > 0
    // DescribeGroups calls a group dead if it does not exist, and also if it is of any protocol but the classic one.
    const ofConsumers = await this.#describe<'ConsumerGroupDescribe'>({
      api: 'ConsumerGroupDescribe',
      groupId: this.id,
    })
    // Only the topics that are assigned to members are checked, so a group without members is never hidden.
    if (ofConsumers !== undefined) return ofConsumers === 'hidden' || ofConsumers.members.length > 0
    const ofStreams = await this.#describe<'StreamsGroupDescribe'>({ api: 'StreamsGroupDescribe', groupId: this.id })
    if (ofStreams === undefined) {
      await this.#refuseShareGroup()
      return false
    }
    // Here the topics of the topology are checked, and the group keeps that after its last member has left.
    const streamsState = ofStreams === 'hidden' ? await this.#listedState('streams') : ofStreams.state
    if (streamsState === undefined) throw new OperatingFailure(`ListGroups did not answer for the group '${this.id}'`)
    return streamsState !== 'Empty' && streamsState !== 'Dead'
  }

  /**
   * Undefined if the group is not of the request's protocol; `hidden` if it uses a topic that this client may not
   * describe.
   */
  async #describe<A extends 'ConsumerGroupDescribe' | 'StreamsGroupDescribe'>(
    request: ApiRequest<A> & { readonly api: A },
  ): Promise<ApiResponse<A> | 'hidden' | undefined> {
    try {
      const response = await this.#ask<A>(request)
      return dispositionOf(request.api, response.errorCode) === 'absent' ? undefined : response
    } catch (error) {
      if (isCoordinationError(error, 'UNSUPPORTED')) return undefined
      if (isCoordinationError(error, 'UNAUTHORIZED') && isTopicForbidden(error.kafkaCode ?? 0)) return 'hidden'
      throw error
    }
  }

  /**
   * Waiting would not help: a share group (KIP-932) responds that it has no offsets and takes none, also without
   * members.
   */
  async #refuseShareGroup(): Promise<void> {
    // Without this check the first commit is refused, so a failure of it may pass.
    if ((await this.#listedState('share').catch(() => undefined)) === undefined) return
    const message = `The group '${this.id}' is a share group, which keeps no offsets; choose another groupId`
    throw coordinationError('CONFIG', message, { option: 'groupId' })
  }

  /** Undefined if the coordinator lists no such group of this type. The list needs no permission on any topic. */
  async #listedState(type: ApiRequest<'ListGroups'>['type']): Promise<string | undefined> {
    const { groups } = await this.#ask<'ListGroups'>({ api: 'ListGroups', type })
    return groups.find((group) => group.groupId === this.id && group.type.toLowerCase() === type)?.state
  }

  #fetchState(topic: string, wanted: readonly number[]): Promise<GroupSnapshot> {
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
    const ofTopic = partitions.get(topic) ?? new Set<number>()
    for (const partition of wanted) ofTopic.add(partition)
    partitions.set(topic, ofTopic)
    return state
  }

  // Checks for consumers first and fetches the offsets second. In the other order, a consumer could commit and leave
  // between the two requests, and the offsets would be stale although the group looks empty.
  async #stateOf(wanted: ReadonlyMap<string, ReadonlySet<number>>): Promise<GroupSnapshot> {
    if (await this.hasConsumers()) return { hasConsumers: true, offsets: new Map() }
    const topics = [...wanted].map(([topic, partitions]) => ({ topic, partitions: [...partitions] }))
    const response = await this.#ask<'OffsetFetch'>({ api: 'OffsetFetch', groupId: this.id, topics })
    const offsets = response.topics.flatMap(({ topic, partitions }) =>
      partitions.map((stored) => [nameOf({ topic, partition: stored.partition }), stored] as const),
    )
    return { hasConsumers: false, offsets: new Map(offsets) }
  }

  async #ask<A extends GroupApi>(request: ApiRequest<A> & { readonly api: A }): Promise<ApiResponse<A>> {
    const attempted = { operation: 'Read', resource: `group '${this.id}'` }
    const key = { keyType: 'group', key: this.id } as const
    const deadline = this.#cluster.deadline(1)
    const responded = await this.#cluster.coordinators.ask<A>(key, 'work', request, ownCode, attempted, deadline)
    if (responded.disposition !== 'absent') checkResponse(request.api, responded.errorCode, attempted)
    return responded.response
  }
}

function offsetsIn(
  { hasConsumers, offsets }: GroupSnapshot,
  topic: string,
  partitions: readonly number[],
): readonly GroupOffset[] | 'consumers' {
  if (hasConsumers) return 'consumers'
  return partitions.map((partition) => {
    const name = nameOf({ topic, partition })
    const stored = offsets.get(name)
    if (stored === undefined) throw new OperatingFailure(`OffsetFetch did not answer for ${name}`)
    if (!isUndecidedOffset(stored.errorCode)) checkResponse('OffsetFetch', stored.errorCode, readingOf({ topic }))
    return stored
  })
}
