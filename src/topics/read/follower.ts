/**
 * Follows partitions of a topic and hands their committed records to a reader.
 *
 * Each broker gets one long-poll Fetch for all followed partitions that it leads. The end of a partition comes from
 * ListOffsets, never from the high watermark of a Fetch, which may go back after a leader move (I12, complete read).
 * Offsets, and so terms, are comparable only while the topic stays the same: the follower stops when the topic was made
 * again, gained partitions or lost records.
 */

import { type CoordinationError, coordinationError, retriableError } from '../../base/errors.js'
import { retentionSetting } from '../../base/retention.js'
import { instantOf, longestSince, sleep } from '../../base/runtime.js'
import type { ApiResponse, MetadataTopic, Node } from '../../kafka/requests/api-table.js'
import { listOffset, readingOf } from '../../kafka/requests/at-leader.js'
import type { Cluster } from '../../kafka/requests/cluster.js'
import { RequestFailure } from '../../kafka/requests/connection.js'
import { type Deadline, isPast, pause, waitWithin } from '../../kafka/requests/deadline.js'
import { dispositionOf, refusalError } from '../../kafka/requests/error-table.js'
import { checkRetriable, OperatingFailure } from '../../kafka/requests/failures.js'
import { hasHoles } from '../../kafka/requests/holes.js'
import { isDisplaced, landmarkOf, needsLandmark, unseenAfterMs } from '../../kafka/requests/log-landmark.js'
import type { PartitionLeader } from '../../kafka/requests/metadata.js'
import type { FetchedBatch } from '../../kafka/requests/record-types.js'
import { backoffMs } from '../../kafka/requests/retry.js'
import { SharedRequests } from '../../kafka/requests/shared-requests.js'
import { codecError } from '../../kafka/requests/topic.js'
import { replicasOutOfSync } from './absent-replicas.js'
import { ClearedBits } from './cleared-bits.js'
import { inFetchOrder } from './fetch-order.js'
import { bytesOf } from './fetch-size.js'
import type { FirstReads } from './first-reads.js'
import {
  type AskedEnd,
  type EndReached,
  type EndWaiter,
  emptyMarkerWarning,
  type Followed,
  failWaiters,
  hasReached,
  noteHighWatermark,
  noteTurn,
  type PartitionReader,
  type ReadFromEarliest,
  unmarkedError,
  unreachedError,
} from './followed.js'
import { type FetchTarget, LongPoll, longPollMs, type PollOptions } from './long-poll.js'
import {
  abortedBy,
  copyOpenBatches,
  type OpenBatch,
  oldestOpenOffset,
  type SettledRecord,
  settleBatch,
} from './markers.js'
import { type TopicChange, TopicIdentityCheck, type TopicIdentityOptions } from './topic-identity.js'

export interface FollowerOptions extends PollOptions, TopicIdentityOptions {
  readonly firstReads?: FirstReads
  readonly warn?: (message: string) => void
  /** For a warning that must be seen even without a logger. */
  readonly alert?: (message: string) => void
}

const maxSlowReads = 3
const noSlowReads = { all: 0, errorFree: 0 }

export class Follower {
  readonly #cluster: Cluster
  readonly #options: FollowerOptions
  readonly #identity: TopicIdentityCheck
  readonly #followed = new Map<number, Followed>()
  readonly #polls = new Map<number, LongPoll>()
  readonly #closed = new AbortController()

  constructor(cluster: Cluster, options: FollowerOptions) {
    this.#cluster = cluster
    this.#options = options
    const checked = (found: MetadataTopic): void => this.#noteReplicas(found)
    this.#identity = new TopicIdentityCheck(cluster, { ...options, checked }, (change) => this.#stopForChange(change))
  }

  get topic(): string {
    return this.#options.topic
  }

  get topicId(): string | undefined {
    return this.#options.identity.topicId
  }

  get partitionCount(): number {
    return this.#options.identity.partitionCount
  }

  get isClosed(): boolean {
    return this.#closed.signal.aborted
  }

  /** Whether the newest Metadata answer shows another topic, or none. */
  get isTopicInDoubt(): boolean {
    return !this.#identity.isSame()
  }

  /** Follows a partition until `drop` is called or the follower closes. */
  follow(partition: number, reader: PartitionReader): void {
    if (this.#followed.has(partition)) throw new Error(`partition ${partition} is followed already`)
    if (this.isClosed) return
    const followed: Followed = {
      partition,
      reader,
      leader: undefined,
      source: undefined,
      position: undefined,
      readBefore: undefined,
      reading: this.#readFromEarliest(),
      slowReads: noSlowReads,
      lastFetchedEpoch: -1,
      landmark: undefined,
      isAfterBreak: false,
      open: new Map(),
      clearedBits: new ClearedBits(this.#cluster, { topic: this.topic, partition }),
      holesEnd: 0n,
      readAsOf: instantOf(this.#cluster.runtime),
      milestone: undefined,
      lastAnswerAt: instantOf(this.#cluster.runtime),
      lastErrorAt: undefined,
      lastError: undefined,
      attempts: 0,
      assigning: false,
      waiters: new Set(),
      ends: new SharedRequests(this.#cluster.runtime, (_, deadline) => this.#askEnd(followed, deadline)),
    }
    this.#followed.set(partition, followed)
    reader.started()
    this.#identity.start()
    this.#assign(followed)
  }

  /**
   * Stops following a partition. Its reader hears no more, and waits for its end reject with a retriable `TRANSPORT`.
   */
  drop(partition: number): void {
    const followed = this.#followed.get(partition)
    if (followed === undefined) return
    this.#followed.delete(partition)
    followed.reading?.progress?.end()
    failWaiters(followed, this.#droppedError(partition))
  }

  /** The next offset to be read, once it is known. */
  positionOf(partition: number): bigint | undefined {
    return this.#followed.get(partition)?.position
  }

  /** The partition's end when this reader last met a hole that compaction has left. 0 if it has met none. */
  holesEndOf(partition: number): bigint {
    return this.#followed.get(partition)?.holesEnd ?? 0n
  }

  /** Monotonic instant of the partition's last error, if it ever gave one. */
  lastErrorAt(partition: number): number | undefined {
    return this.#followed.get(partition)?.lastErrorAt
  }

  /** Monotonic instant of the partition's last good answer, if it ever gave one. */
  lastAnswerAt(partition: number): number | undefined {
    const followed = this.#followed.get(partition)
    // While the partition is read again, `position` is undefined and `readBefore` shows that there were answers.
    const hasAnswered = followed !== undefined && (followed.position ?? followed.readBefore) !== undefined
    return hasAnswered ? followed.lastAnswerAt.monotonic : undefined
  }

  /**
   * Asks for the partition's end now and resolves when it has been read, with the read from earliest complete. Rejects
   * with the signal's reason, with `TOPIC` once the topic is no longer the one that was read, or with `TRANSPORT` at
   * the deadline: an unreachable end is an error (I12, complete read).
   */
  async readToEnd(partition: number, deadline: Deadline): Promise<EndReached> {
    const followed = this.#followedAt(partition)
    const { runtime } = this.#cluster
    // The initial read will request the end offset itself: wait for that one.
    if (followed.reading !== undefined && followed.reading.endAskedAt === undefined) {
      return await this.#reached(followed, { end: undefined, producerId: undefined }, deadline)
    }
    for (let attempt = 0; ; attempt++) {
      deadline.signal?.throwIfAborted()
      this.#followedAt(partition, followed)
      const { end, askedAt, readBefore } = await followed.ends.ask(deadline).catch((error: unknown) => {
        throw error instanceof OperatingFailure ? unreachedError(this.topic, followed, undefined) : error
      })
      // An end below what was read comes from a log that was cut back, or from a broker that no longer leads the
      // partition.
      if (end !== undefined && (readBefore === undefined || end >= readBefore)) {
        this.#followedAt(partition, followed)
        return await this.#reached(followed, { end: { end, askedAt }, producerId: undefined }, deadline)
      }
      if (end !== undefined) this.#noteError(followed, `ListOffsets answered ${end}, below what was read`)
      await pause(runtime, backoffMs(runtime, attempt), deadline)
      if (isPast(runtime, deadline)) throw unreachedError(this.topic, followed, undefined)
    }
  }

  /**
   * Resolves when the partition has been read up to `offset`, the records of open transactions included. With a
   * producer id it also waits for the marker that decides what this producer wrote up to there. Rejects as `readToEnd`.
   */
  async readTo(partition: number, offset: bigint, deadline: Deadline, producerId?: bigint): Promise<void> {
    const followed = this.#followedAt(partition)
    const end = { end: offset + 1n, askedAt: this.#cluster.runtime.monotonicNow() }
    await this.#reached(followed, { end, producerId }, deadline)
  }

  /**
   * Resolves when the partition's leader has shown that the topic is still the one that was read. Rejects as
   * `readToEnd`.
   */
  confirmTopic(partition: number, deadline: Deadline): Promise<void> {
    return this.#identity.confirm(partition, deadline, this.#closed.signal)
  }

  /** The batches of a partition whose markers were not read yet, by producer id. They change with what is read. */
  openTransactions(partition: number): ReadonlyMap<bigint, readonly OpenBatch[]> {
    return this.#followed.get(partition)?.open ?? new Map()
  }

  /** Stops following; waits for an end reject with `CLOSED`. */
  close(): void {
    this.#stop(coordinationError('CLOSED', 'The client is closed; create a new one', {}))
    // Otherwise the next follower on this channel would wait behind a long poll that nobody needs.
    for (const poll of this.#polls.values()) poll.cut()
  }

  /** @throws if the follower has stopped, or if the partition was dropped since `known` followed it. */
  #followedAt(partition: number, known?: Followed): Followed {
    this.#closed.signal.throwIfAborted()
    const followed = this.#followed.get(partition)
    if (followed === undefined || followed !== (known ?? followed)) throw this.#droppedError(partition)
    return followed
  }

  /** False once the partition was dropped, or the follower has stopped. */
  #isFollowed(followed: Followed): boolean {
    return this.#followed.get(followed.partition) === followed
  }

  #droppedError(partition: number): CoordinationError {
    return retriableError(`${this.topic}-${partition} is not followed by this client at the moment; try again`)
  }

  #stop(error: CoordinationError): readonly Followed[] {
    if (this.#closed.signal.aborted) return []
    this.#closed.abort(error)
    this.#identity.stop()
    for (const poll of this.#polls.values()) poll.endRest()
    const stopped = [...this.#followed.values()]
    this.#followed.clear()
    for (const followed of stopped) {
      followed.reading?.progress?.end()
      failWaiters(followed, error)
    }
    return stopped
  }

  /** Offsets are not comparable with earlier ones any more, so nothing may be concluded from the log. */
  #stopForChange({ setting, found, wanted }: TopicChange): void {
    const { topic } = this.#options
    const isGone = setting === 'existence'
    const change = isGone ? 'it was deleted' : `its ${setting} is ${found}, was ${wanted}`
    const orElse = isGone ? ', or the cluster was replaced (as when a dev broker restarts)' : ''
    const error = coordinationError(
      'TOPIC',
      `Topic '${topic}' changed while in use: ${change}${orElse}. Its offsets, and so the term numbers, may restart. Stop every process, fix the topic or choose a new one, and create new clients; see docs/operations/runbooks.md#a-deleted-topic`,
      { topic, setting, found, wanted },
    )
    this.#stopWith(error)
  }

  #stopWith(error: CoordinationError): void {
    for (const { reader } of this.#stop(error)) reader.topicChanged(error)
  }

  #noteReplicas(found: MetadataTopic): void {
    this.#options.checked?.(found)
    for (const one of found.partitions) {
      if (one.leaderId < 0) continue
      this.#followed.get(one.partition)?.reader.replicasChecked?.(replicasOutOfSync(one).length === 0)
    }
  }

  /** Finds the partition's leader and position, then hands it to that broker's poll; goes on until it has. */
  #assign(followed: Followed): void {
    followed.leader = undefined
    if (followed.assigning) return
    followed.assigning = true
    void this.#place(followed)
  }

  async #place(followed: Followed): Promise<void> {
    const { runtime } = this.#cluster
    while (this.#isFollowed(followed)) {
      try {
        if (followed.attempts > 0) await sleep(runtime, backoffMs(runtime, followed.attempts), this.#closed.signal)
        followed.attempts += 1
        const placed = await this.#tryToPlace(followed)
        if (placed) return
      } catch (error) {
        failWaiters(followed, error)
      }
    }
  }

  async #tryToPlace(followed: Followed): Promise<boolean> {
    const leader = await this.#leaderOf(followed, this.#cluster.deadline(1))
    if (!this.#identity.isSame()) {
      this.#cluster.metadata.forget(this.#options.topic, followed.partition)
      return false
    }
    if (leader === undefined) return false
    // A new topic may be just as long as the old one, and would then send no batch to prompt the check.
    if (this.topicId === undefined && !(await this.#isSameLog(followed))) return false
    followed.isAfterBreak = true
    if (followed.position === undefined) {
      const reading = this.#readFromEarliest()
      followed.reading = reading
      this.#cluster.connection.dialAhead?.(leader.node, this.#options.channel ?? 'poll', this.#cluster.deadline(1))
      reading.endAskedAt = this.#cluster.runtime.monotonicNow()
      const [earliest, latest] = await this.#startAndEndOf(followed)
      if (earliest === undefined || latest === undefined || !this.#isFollowed(followed)) return false
      if (followed.readBefore !== undefined && latest < followed.readBefore) {
        this.#stopForChange({ setting: 'end', found: String(latest), wanted: `at least ${followed.readBefore}` })
        return true
      }
      reading.end = latest
      // A read that errors slow down is repeated without limit, so its callers must be able to time out.
      const moves = followed.slowReads.all < maxSlowReads ? 'all' : 'none'
      reading.progress = this.#options.firstReads?.begin(this.topic, earliest, latest, moves)
      followed.readBefore = undefined
      followed.position = earliest
      followed.lastFetchedEpoch = -1
      followed.open = new Map()
      followed.clearedBits = new ClearedBits(this.#cluster, { topic: this.topic, partition: followed.partition })
      followed.holesEnd = 0n
      this.#noteProgress(followed)
      // `#noteProgress` starts the read again when it took too long.
      if (followed.position === undefined) return false
    }
    if (!this.#isFollowed(followed)) return true
    followed.leader = leader
    if (followed.source?.broker !== leader.node.id)
      followed.source = { broker: leader.node.id, from: followed.position }
    // Set before the join: its Fetch may fail in this tick, and `#assign` returns early while `assigning` is true.
    followed.assigning = false
    this.#join(leader.node, followed)
    return true
  }

  async #startAndEndOf(followed: Followed): Promise<readonly (bigint | undefined)[]> {
    const ask = (at: 'earliest' | 'latest') => this.#offsetOf(followed, at, this.#cluster.deadline(1))
    // One socket carries both, so the broker answers them in this order.
    if (followed.attempts <= 1) return await Promise.all([ask('earliest'), ask('latest')])
    // One timeout may have been too short for a dial and both requests.
    const earliest = await ask('earliest')
    return [earliest, earliest === undefined ? undefined : await ask('latest')]
  }

  #readFromEarliest(): ReadFromEarliest {
    const startedAt = instantOf(this.#cluster.runtime)
    return { startedAt, hasBatches: false, endAskedAt: undefined, end: undefined, progress: undefined }
  }

  async #leaderOf(followed: Followed, deadline: Deadline): Promise<PartitionLeader | undefined> {
    const { metadata } = this.#cluster
    const { topic } = this.#options
    try {
      const leader = await metadata.leaderOf(topic, followed.partition, { expiresAt: deadline.expiresAt })
      if (leader === undefined) followed.lastError = 'the partition has no leader'
      return leader
    } catch (error) {
      this.#noteFailure(followed, error)
      return undefined
    }
  }

  async #askEnd(followed: Followed, deadline: Deadline): Promise<AskedEnd> {
    const askedAt = this.#cluster.runtime.monotonicNow()
    const readBefore = followed.position
    // The records that the log has by now arrive while its end is asked for.
    this.#endRest(followed)
    return { end: await this.#offsetOf(followed, 'latest', deadline), askedAt, readBefore }
  }

  /** Asks the leader for an offset once. Undefined after a failure; the next call looks the leader up again. */
  async #offsetOf(followed: Followed, at: 'earliest' | 'latest', deadline: Deadline): Promise<bigint | undefined> {
    try {
      return await listOffset(this.#cluster, { topic: this.topic, partition: followed.partition }, at, deadline)
    } catch (error) {
      this.#noteFailure(followed, error)
      return undefined
    }
  }

  /** @throws a failure that no further attempt can overcome. */
  #noteFailure(followed: Followed, error: unknown): void {
    if (error instanceof RequestFailure) this.#cluster.metadata.forget(this.topic, followed.partition)
    if (error instanceof RequestFailure || error instanceof OperatingFailure) this.#noteError(followed, error.message)
    checkRetriable(error, readingOf(this))
  }

  #noteError(followed: Followed, message: string): void {
    followed.lastErrorAt = this.#cluster.runtime.monotonicNow()
    followed.lastError = message
  }

  async #reached(
    followed: Followed,
    { end, producerId }: Pick<EndWaiter, 'end' | 'producerId'>,
    deadline: Deadline,
  ): Promise<EndReached> {
    if (end !== undefined && hasReached(followed, end.end, producerId)) return end
    const wait = waitWithin<EndReached>(
      this.#cluster.runtime,
      deadline,
      () => unmarkedError(this.topic, followed, { end, producerId }) ?? unreachedError(this.topic, followed, end),
    )
    const waiter: EndWaiter = { end, producerId, wait }
    followed.waiters.add(waiter)
    this.#endRest(followed)
    try {
      return await wait.ended
    } finally {
      followed.waiters.delete(waiter)
    }
  }

  /**
   * Adds the partition to its leader's poll. A long poll in flight without the partition is cut short: its records
   * would wait for the end of that poll.
   */
  #join(node: Node, followed: Followed): void {
    const poll = this.#polls.get(node.id)
    if (poll === undefined) {
      const started = new LongPoll(this.#cluster, this.#options, node)
      this.#polls.set(node.id, started)
      void this.#run(started)
    } else if (poll.asked !== undefined && poll.asked.get(followed.partition) !== followed.position) {
      poll.cut()
    } else poll.endRest()
  }

  async #run(poll: LongPoll): Promise<void> {
    for (let turn = 1; !this.#closed.signal.aborted; turn++) {
      const targets = inFetchOrder(this.#targetsOf(poll.node), turn)
      if (targets.length === 0) break
      const asked = new Map<number, bigint>()
      for (const { followed, position } of targets) asked.set(followed.partition, position)
      poll.asked = asked
      try {
        const wasAwaited = await this.#fetchAndTake(poll, targets, asked)
        if (this.#closed.signal.aborted) break
        await poll.restUnless(wasAwaited || this.#isAwaited(poll.node))
      } catch (error) {
        poll.asked = undefined
        if (this.#closed.signal.aborted) break
        const wasCut =
          error instanceof RequestFailure && error.kind === 'closed' && this.#wasCutToJoin(poll.node, asked)
        if (wasCut) continue
        for (const { followed } of targets) this.#lose(followed, error)
      }
    }
    this.#polls.delete(poll.node.id)
  }

  /**
   * Resolves with whether somebody waited for the response. In the frame of `#run`, a response would live until the
   * next one, and the collector would copy its records.
   */
  async #fetchAndTake(poll: LongPoll, targets: readonly FetchTarget[], asked: Map<number, bigint>): Promise<boolean> {
    const response = await poll.fetch(targets)
    poll.asked = undefined
    const doubted = this.#doubtedIn(response)
    if (doubted.length > 0) await Promise.all(doubted.map((followed) => this.#keepIfSameLog(followed, asked)))
    for (const { partition, batches } of response.partitions) {
      const checked = this.#checkBits(partition, batches)
      const refusal = checked instanceof Promise ? await checked : checked
      if (refusal !== undefined) this.#stopWith(refusal)
    }
    if (!this.#closed.signal.aborted) this.#take(response, asked)
    for (const { giveBack } of response.partitions) giveBack?.()
    return this.#isAwaited(poll.node)
  }

  #checkBits(partition: number, batches: readonly FetchedBatch[]): ReturnType<ClearedBits['check']> {
    const followed = this.#followed.get(partition)
    if (followed === undefined) return undefined
    const { clearedBits, readAsOf, reading } = followed
    if (reading === undefined && longestSince(this.#cluster.runtime, readAsOf) > 2 * longPollMs)
      clearedBits.forgetProducers()
    return clearedBits.check(batches, this.#cluster.deadline(1))
  }

  /** The partitions whose batches in the answer may be of another log. */
  #doubtedIn({ partitions }: ApiResponse<'Fetch'>): readonly Followed[] {
    return partitions.flatMap((answer) => {
      const followed = this.#followed.get(answer.partition)
      if (followed === undefined) return []
      followed.isAfterBreak ||= longestSince(this.#cluster.runtime, followed.lastAnswerAt) > unseenAfterMs
      if (answer.batches.length === 0 || !followed.isAfterBreak) return []
      followed.isAfterBreak = false
      return needsLandmark(this.topicId, followed.lastFetchedEpoch, answer) ? [followed] : []
    })
  }

  /** Takes the partition out of `asked`, so that its answer is dropped, unless its log is shown to be the same. */
  async #keepIfSameLog(followed: Followed, asked: Map<number, bigint>): Promise<void> {
    if (await this.#isSameLog(followed)) return
    asked.delete(followed.partition)
    this.#assign(followed)
  }

  /** False after a failure too. Stops the follower if the log is another one. */
  async #isSameLog(followed: Followed): Promise<boolean> {
    const { partition, landmark } = followed
    if (landmark === undefined) return true
    try {
      if (!(await isDisplaced(this.#cluster, { topic: this.topic, partition }, landmark, this.#cluster.deadline(1))))
        return true
      const wanted = `the one that was read at offset ${landmark.lastOffset} of partition ${partition}`
      this.#stopForChange({ setting: 'record batch', found: 'another one', wanted })
    } catch (error) {
      this.#failIfPermanent(followed, error)
    }
    return false
  }

  /** Whether somebody waits for the records of a partition that this broker leads. */
  #isAwaited(node: Node): boolean {
    return [...this.#followed.values()].some(
      ({ leader, reader, reading, waiters }) =>
        leader?.node.id === node.id && (reading !== undefined || waiters.size > 0 || reader.mayLag?.() !== true),
    )
  }

  #endRest({ leader }: Followed): void {
    if (leader !== undefined) this.#polls.get(leader.node.id)?.endRest()
  }

  /** Takes the partition out of its poll and looks up its leader again. */
  #lose(followed: Followed, error: unknown): void {
    this.#failIfPermanent(followed, error)
    this.#assign(followed)
  }

  #failIfPermanent(followed: Followed, error: unknown): void {
    try {
      this.#noteFailure(followed, error)
    } catch (permanentFailure) {
      failWaiters(followed, permanentFailure)
    }
  }

  /** Whether `#join` cut the Fetch, which is no error: it lacked a partition that this broker leads. */
  #wasCutToJoin(node: Node, asked: ReadonlyMap<number, bigint>): boolean {
    return this.#targetsOf(node).some(({ followed, position }) => asked.get(followed.partition) !== position)
  }

  #targetsOf(node: Node): readonly FetchTarget[] {
    return [...this.#followed.values()].flatMap((followed) => {
      const { leader, position } = followed
      if (leader?.node.id !== node.id || position === undefined) return []
      return [{ followed, position, leaderEpoch: leader.leaderEpoch }]
    })
  }

  #take(response: ApiResponse<'Fetch'>, asked: ReadonlyMap<number, bigint>): void {
    const { metadata, runtime } = this.#cluster
    const { topic, longestSilenceMs } = this.#options
    const now = runtime.monotonicNow()
    const answers: ApiResponse<'Fetch'>['partitions'] =
      dispositionOf('Fetch', response.errorCode) === 'ok'
        ? response.partitions
        : [...asked.keys()].map((partition) => ({
            partition,
            errorCode: response.errorCode,
            highWatermark: -1n,
            logStartOffset: -1n,
            batches: [],
          }))
    for (const answer of answers) {
      const followed = this.#followed.get(answer.partition)
      if (followed?.position === undefined || followed.position !== asked.get(answer.partition)) continue
      const disposition = dispositionOf('Fetch', answer.errorCode)
      const sharedEnd = 'divergingEpoch' in answer ? answer.divergingEpoch?.endOffset : undefined
      if (sharedEnd !== undefined) {
        if (sharedEnd < followed.position) {
          // Only what every in-sync replica had was ever read, so records are lost, even where the log has grown past
          // them again.
          this.#stopForChange({ setting: 'end', found: String(sharedEnd), wanted: `at least ${followed.position}` })
          return
        }
        // The leader lacks the epoch and no record, as after a copy of a compacted log. Without an epoch the next Fetch
        // goes on.
        followed.lastFetchedEpoch = -1
        continue
      }
      if (disposition === 're-read') {
        this.#readAgain(followed)
      } else if (disposition !== 'ok') {
        followed.lastErrorAt = now
        metadata.forget(topic, answer.partition)
        if (disposition === 'permanent') {
          failWaiters(followed, refusalError('Fetch', answer.errorCode, readingOf(this)))
        }
        this.#assign(followed)
      } else if (longestSince(runtime, followed.readAsOf) > longestSilenceMs && followed.reading === undefined) {
        this.#readAgain(followed)
      } else {
        followed.lastAnswerAt = instantOf(runtime)
        followed.attempts = 0
        followed.lastError = undefined
        noteTurn(followed, answer.batches.length > 0)
        if (answer.highWatermark > followed.holesEnd && hasHoles(followed.position, answer.batches))
          followed.holesEnd = answer.highWatermark
        this.#apply(followed, answer, now)
        noteHighWatermark(followed, answer.highWatermark)
      }
    }
  }

  #apply(followed: Followed, { batches, giveBack }: ApiResponse<'Fetch'>['partitions'][number], now: number): void {
    if (batches.length === 0 || followed.position === undefined) return
    const missingCodec = batches.find((batch) => batch.missingCodec !== undefined)?.missingCodec
    if (missingCodec !== undefined) {
      this.#stopWith(codecError(this.topic, missingCodec))
      return
    }
    const settled: SettledRecord[] = []
    let position = followed.position
    for (const batch of batches) {
      if (batch.lastOffset < position) continue
      if (batch.undecodable !== undefined) followed.reader.undecodable(batch.baseOffset, batch.undecodable)
      this.#noteAbort(followed, batch)
      for (const record of settleBatch(followed.open, batch, now)) settled.push(record)
      position = batch.lastOffset + 1n
      followed.lastFetchedEpoch = batch.partitionLeaderEpoch
    }
    if (giveBack !== undefined) copyOpenBatches(followed.open, batches[0]?.baseOffset ?? 0n)
    followed.reading?.progress?.advance(position, bytesOf([{ batches }]))
    const last = batches.at(-1)
    if (last !== undefined && position > followed.position) followed.landmark = landmarkOf(last)
    followed.position = position
    if (settled.length > 0) followed.reader.records(settled, oldestOpenOffset(followed.open) ?? position)
    this.#noteProgress(followed)
  }

  #noteAbort(followed: Followed, batch: FetchedBatch): void {
    const aborted = abortedBy(followed.open, batch)
    if (aborted?.[0] === undefined) return
    if (batch.isEmptyMarker) {
      const { baseOffset } = aborted[0]
      // The replica is stale only if it has both at once. Another one, or this one long ago, may just be less
      // compacted.
      const isStale = baseOffset >= (followed.source?.from ?? 0n) && !this.#isOverdue(followed)
      if (isStale) this.#options.alert?.(emptyMarkerWarning(this.topic, followed, baseOffset))
      followed.reader.missedMarker?.(baseOffset)
    }
    for (const { records } of aborted) followed.reader.aborted?.(records)
  }

  /** During a read from earliest this long, the cleaner may have removed a tombstone that the read had not reached. */
  #isOverdue({ reading }: Followed): boolean {
    if (reading === undefined) return false
    return longestSince(this.#cluster.runtime, reading.startedAt) > this.#options.longestSilenceMs
  }

  #noteProgress(followed: Followed): void {
    const { runtime } = this.#cluster
    const { position, reading } = followed
    if (position === undefined) return
    if (reading !== undefined && this.#isOverdue(followed)) {
      this.#abandon(followed, reading)
      return
    }
    let caughtUp: EndReached | undefined
    if (
      reading?.end !== undefined &&
      reading.endAskedAt !== undefined &&
      position >= reading.end &&
      position >= followed.holesEnd
    ) {
      followed.lastAnswerAt = instantOf(runtime)
      followed.readAsOf = followed.lastAnswerAt
      followed.milestone = undefined
      reading.progress?.end()
      followed.reading = undefined
      followed.slowReads = noSlowReads
      caughtUp = { end: reading.end, askedAt: reading.endAskedAt }
      followed.reader.caughtUp()
    }
    for (const { end = caughtUp, producerId, wait } of [...followed.waiters]) {
      if (end !== undefined && hasReached(followed, end.end, producerId)) wait.resolve(end)
    }
  }

  /** Begins a read anew that has taken too long. Stops if that keeps happening, because then the log is too large. */
  #abandon(followed: Followed, { startedAt }: ReadFromEarliest): void {
    const { topic, longestSilenceMs, warn } = this.#options
    const hadError = (followed.lastErrorAt ?? Number.NEGATIVE_INFINITY) >= startedAt.monotonic
    const { all, errorFree } = followed.slowReads
    followed.slowReads = { all: all + 1, errorFree: errorFree + (hadError ? 0 : 1) }
    const problem = `Reading ${topic}-${followed.partition} from its start took longer than ${longestSilenceMs} ms, a quarter of the topic's delete.retention.ms, so compaction may have removed tombstones meanwhile`
    if (followed.slowReads.errorFree < maxSlowReads) {
      warn?.(`${problem}; reading it again automatically`)
      this.#readAgain(followed)
      return
    }
    const message = `${problem}. That happened ${maxSlowReads} times in a row. Raise delete.retention.ms (without the DESCRIBE_CONFIGS permission, an hour is assumed), and restart this process; see docs/operations/cluster.md#growth`
    const details = { topic, setting: retentionSetting, found: 'too short', wanted: 'four times as long as a read' }
    this.#stopWith(coordinationError('TOPIC', message, details))
  }

  #readAgain(followed: Followed): void {
    followed.reading?.progress?.end()
    this.#cluster.metadata.forget(this.#options.topic, followed.partition)
    followed.source = undefined
    followed.readBefore = followed.position
    followed.position = undefined
    followed.reading = this.#readFromEarliest()
    followed.reader.started()
    this.#assign(followed)
  }
}
