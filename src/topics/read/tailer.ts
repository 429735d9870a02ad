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
import { type FetchTarget, LongPoll, longPollMs, type PollOptions } from './long-poll.js'
import {
  abortedBy,
  copyOpenBatches,
  type OpenBatch,
  oldestOpenOffset,
  type SettledRecord,
  settleBatch,
} from './markers.js'
import {
  type AskedEnd,
  type EndReached,
  type EndWaiter,
  emptyMarkerWarning,
  failWaiters,
  hasReached,
  missingMarkerError,
  type PartitionReader,
  type ReadFromEarliest,
  type TailedPartition,
  trackHighWatermark,
  trackSkippedFetch,
  unreachedError,
} from './tailed-partition.js'
import { type TopicChange, TopicIdentityCheck, type TopicIdentityOptions } from './topic-identity.js'

export interface TailerOptions extends PollOptions, TopicIdentityOptions {
  readonly firstReads?: FirstReads
  readonly warn?: (message: string) => void
  /** For a warning that must be seen even without a logger. */
  readonly alert?: (message: string) => void
}

const maxSlowReads = 3
const noSlowReads = { all: 0, errorFree: 0 }

export class Tailer {
  readonly #cluster: Cluster
  readonly #options: TailerOptions
  readonly #identity: TopicIdentityCheck
  readonly #tailed = new Map<number, TailedPartition>()
  readonly #polls = new Map<number, LongPoll>()
  readonly #closed = new AbortController()

  constructor(cluster: Cluster, options: TailerOptions) {
    this.#cluster = cluster
    this.#options = options
    const checked = (found: MetadataTopic): void => this.#trackReplicas(found)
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
  tail(partition: number, reader: PartitionReader): void {
    if (this.#tailed.has(partition)) throw new Error(`partition ${partition} is followed already`)
    if (this.isClosed) return
    const tailed: TailedPartition = {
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
      lastResponseAt: instantOf(this.#cluster.runtime),
      lastErrorAt: undefined,
      lastError: undefined,
      attempts: 0,
      assigning: false,
      waiters: new Set(),
      ends: new SharedRequests(this.#cluster.runtime, (_, deadline) => this.#askEnd(tailed, deadline)),
    }
    this.#tailed.set(partition, tailed)
    reader.started()
    this.#identity.start()
    this.#assign(tailed)
  }

  /**
   * Stops following a partition. Its reader hears no more, and waits for its end reject with a retriable `TRANSPORT`.
   */
  drop(partition: number): void {
    const tailed = this.#tailed.get(partition)
    if (tailed === undefined) return
    this.#tailed.delete(partition)
    tailed.reading?.progress?.end()
    failWaiters(tailed, this.#droppedError(partition))
  }

  /** The next offset to be read, once it is known. */
  positionOf(partition: number): bigint | undefined {
    return this.#tailed.get(partition)?.position
  }

  /** The partition's end when this reader last met a hole that compaction has left. 0 if it has met none. */
  holesEndOf(partition: number): bigint {
    return this.#tailed.get(partition)?.holesEnd ?? 0n
  }

  /** Monotonic instant of the partition's last error, if it ever gave one. */
  lastErrorAt(partition: number): number | undefined {
    return this.#tailed.get(partition)?.lastErrorAt
  }

  /** Monotonic instant of the partition's last good answer, if it ever gave one. */
  lastResponseAt(partition: number): number | undefined {
    const tailed = this.#tailed.get(partition)
    // While the partition is read again, `position` is undefined and `readBefore` shows that there were answers.
    const hasResponded = tailed !== undefined && (tailed.position ?? tailed.readBefore) !== undefined
    return hasResponded ? tailed.lastResponseAt.monotonic : undefined
  }

  /**
   * Asks for the partition's end now and resolves when it has been read, with the read from earliest complete. Rejects
   * with the signal's reason, with `TOPIC` once the topic is no longer the one that was read, or with `TRANSPORT` at
   * the deadline: an unreachable end is an error (I12, complete read).
   */
  async readToEnd(partition: number, deadline: Deadline): Promise<EndReached> {
    const tailed = this.#tailedAt(partition)
    const { runtime } = this.#cluster
    // The initial read will request the end offset itself: wait for that one.
    if (tailed.reading !== undefined && tailed.reading.endAskedAt === undefined) {
      return await this.#reached(tailed, { end: undefined, producerId: undefined }, deadline)
    }
    for (let attempt = 0; ; attempt++) {
      deadline.signal?.throwIfAborted()
      this.#tailedAt(partition, tailed)
      const { end, askedAt, readBefore } = await tailed.ends.ask(deadline).catch((error: unknown) => {
        throw error instanceof OperatingFailure ? unreachedError(this.topic, tailed, undefined) : error
      })
      // An end below what was read comes from a log that was cut back, or from a broker that no longer leads the
      // partition.
      if (end !== undefined && (readBefore === undefined || end >= readBefore)) {
        this.#tailedAt(partition, tailed)
        return await this.#reached(tailed, { end: { end, askedAt }, producerId: undefined }, deadline)
      }
      if (end !== undefined) this.#trackError(tailed, `ListOffsets answered ${end}, below what was read`)
      await pause(runtime, backoffMs(runtime, attempt), deadline)
      if (isPast(runtime, deadline)) throw unreachedError(this.topic, tailed, undefined)
    }
  }

  /**
   * Resolves when the partition has been read up to `offset`, the records of open transactions included. With a
   * producer id it also waits for the marker that decides what this producer wrote up to there. Rejects as `readToEnd`.
   */
  async readTo(partition: number, offset: bigint, deadline: Deadline, producerId?: bigint): Promise<void> {
    const tailed = this.#tailedAt(partition)
    const end = { end: offset + 1n, askedAt: this.#cluster.runtime.monotonicNow() }
    await this.#reached(tailed, { end, producerId }, deadline)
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
    return this.#tailed.get(partition)?.open ?? new Map()
  }

  /** Stops following; waits for an end reject with `CLOSED`. */
  close(): void {
    this.#stop(coordinationError('CLOSED', 'The client is closed; create a new one', {}))
    // Otherwise the next follower on this channel would wait behind a long poll that nobody needs.
    for (const poll of this.#polls.values()) poll.cut()
  }

  /** @throws if the follower has stopped, or if the partition was dropped since `known` followed it. */
  #tailedAt(partition: number, known?: TailedPartition): TailedPartition {
    this.#closed.signal.throwIfAborted()
    const tailed = this.#tailed.get(partition)
    if (tailed === undefined || tailed !== (known ?? tailed)) throw this.#droppedError(partition)
    return tailed
  }

  /** False once the partition was dropped, or the follower has stopped. */
  #isTailed(tailed: TailedPartition): boolean {
    return this.#tailed.get(tailed.partition) === tailed
  }

  #droppedError(partition: number): CoordinationError {
    return retriableError(`${this.topic}-${partition} is not followed by this client at the moment; try again`)
  }

  #stop(error: CoordinationError): readonly TailedPartition[] {
    if (this.#closed.signal.aborted) return []
    this.#closed.abort(error)
    this.#identity.stop()
    for (const poll of this.#polls.values()) poll.endRest()
    const stopped = [...this.#tailed.values()]
    this.#tailed.clear()
    for (const tailed of stopped) {
      tailed.reading?.progress?.end()
      failWaiters(tailed, error)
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

  #trackReplicas(found: MetadataTopic): void {
    this.#options.checked?.(found)
    for (const one of found.partitions) {
      if (one.leaderId < 0) continue
      this.#tailed.get(one.partition)?.reader.replicasChecked?.(replicasOutOfSync(one).length === 0)
    }
  }

  /** Finds the partition's leader and position, then hands it to that broker's poll; goes on until it has. */
  #assign(tailed: TailedPartition): void {
    tailed.leader = undefined
    if (tailed.assigning) return
    tailed.assigning = true
    void this.#place(tailed)
  }

  async #place(tailed: TailedPartition): Promise<void> {
    const { runtime } = this.#cluster
    while (this.#isTailed(tailed)) {
      try {
        if (tailed.attempts > 0) await sleep(runtime, backoffMs(runtime, tailed.attempts), this.#closed.signal)
        tailed.attempts += 1
        const placed = await this.#tryToPlace(tailed)
        if (placed) return
      } catch (error) {
        failWaiters(tailed, error)
      }
    }
  }

  async #tryToPlace(tailed: TailedPartition): Promise<boolean> {
    const leader = await this.#leaderOf(tailed, this.#cluster.deadline(1))
    if (!this.#identity.isSame()) {
      this.#cluster.metadata.forget(this.#options.topic, tailed.partition)
      return false
    }
    if (leader === undefined) return false
    // A new topic may be just as long as the old one, and would then send no batch to prompt the check.
    if (this.topicId === undefined && !(await this.#isSameLog(tailed))) return false
    tailed.isAfterBreak = true
    if (tailed.position === undefined) {
      const reading = this.#readFromEarliest()
      tailed.reading = reading
      this.#cluster.connection.dialAhead?.(leader.node, this.#options.channel ?? 'poll', this.#cluster.deadline(1))
      reading.endAskedAt = this.#cluster.runtime.monotonicNow()
      const [earliest, latest] = await this.#startAndEndOf(tailed)
      if (earliest === undefined || latest === undefined || !this.#isTailed(tailed)) return false
      if (tailed.readBefore !== undefined && latest < tailed.readBefore) {
        this.#stopForChange({ setting: 'end', found: String(latest), wanted: `at least ${tailed.readBefore}` })
        return true
      }
      reading.end = latest
      // A read that errors slow down is repeated without limit, so its callers must be able to time out.
      const moves = tailed.slowReads.all < maxSlowReads ? 'all' : 'none'
      reading.progress = this.#options.firstReads?.begin(this.topic, earliest, latest, moves)
      tailed.readBefore = undefined
      tailed.position = earliest
      tailed.lastFetchedEpoch = -1
      tailed.open = new Map()
      tailed.clearedBits = new ClearedBits(this.#cluster, { topic: this.topic, partition: tailed.partition })
      tailed.holesEnd = 0n
      this.#trackProgress(tailed)
      // `#trackProgress` starts the read again when it took too long.
      if (tailed.position === undefined) return false
    }
    if (!this.#isTailed(tailed)) return true
    tailed.leader = leader
    if (tailed.source?.broker !== leader.node.id) tailed.source = { broker: leader.node.id, from: tailed.position }
    // Set before the join: its Fetch may fail in this tick, and `#assign` returns early while `assigning` is true.
    tailed.assigning = false
    this.#join(leader.node, tailed)
    return true
  }

  async #startAndEndOf(tailed: TailedPartition): Promise<readonly (bigint | undefined)[]> {
    const ask = (at: 'earliest' | 'latest') => this.#offsetOf(tailed, at, this.#cluster.deadline(1))
    // One socket carries both, so the broker answers them in this order.
    if (tailed.attempts <= 1) return await Promise.all([ask('earliest'), ask('latest')])
    // One timeout may have been too short for a dial and both requests.
    const earliest = await ask('earliest')
    return [earliest, earliest === undefined ? undefined : await ask('latest')]
  }

  #readFromEarliest(): ReadFromEarliest {
    const startedAt = instantOf(this.#cluster.runtime)
    return { startedAt, hasBatches: false, endAskedAt: undefined, end: undefined, progress: undefined }
  }

  async #leaderOf(tailed: TailedPartition, deadline: Deadline): Promise<PartitionLeader | undefined> {
    const { metadata } = this.#cluster
    const { topic } = this.#options
    try {
      const leader = await metadata.leaderOf(topic, tailed.partition, { expiresAt: deadline.expiresAt })
      if (leader === undefined) tailed.lastError = 'the partition has no leader'
      return leader
    } catch (error) {
      this.#trackFailure(tailed, error)
      return undefined
    }
  }

  async #askEnd(tailed: TailedPartition, deadline: Deadline): Promise<AskedEnd> {
    const askedAt = this.#cluster.runtime.monotonicNow()
    const readBefore = tailed.position
    // The records that the log has by now arrive while its end is asked for.
    this.#endRest(tailed)
    return { end: await this.#offsetOf(tailed, 'latest', deadline), askedAt, readBefore }
  }

  /** Asks the leader for an offset once. Undefined after a failure; the next call looks the leader up again. */
  async #offsetOf(tailed: TailedPartition, at: 'earliest' | 'latest', deadline: Deadline): Promise<bigint | undefined> {
    try {
      return await listOffset(this.#cluster, { topic: this.topic, partition: tailed.partition }, at, deadline)
    } catch (error) {
      this.#trackFailure(tailed, error)
      return undefined
    }
  }

  /** @throws a failure that no further attempt can overcome. */
  #trackFailure(tailed: TailedPartition, error: unknown): void {
    if (error instanceof RequestFailure) this.#cluster.metadata.forget(this.topic, tailed.partition)
    if (error instanceof RequestFailure || error instanceof OperatingFailure) this.#trackError(tailed, error.message)
    checkRetriable(error, readingOf(this))
  }

  #trackError(tailed: TailedPartition, message: string): void {
    tailed.lastErrorAt = this.#cluster.runtime.monotonicNow()
    tailed.lastError = message
  }

  async #reached(
    tailed: TailedPartition,
    { end, producerId }: Pick<EndWaiter, 'end' | 'producerId'>,
    deadline: Deadline,
  ): Promise<EndReached> {
    if (end !== undefined && hasReached(tailed, end.end, producerId)) return end
    const wait = waitWithin<EndReached>(
      this.#cluster.runtime,
      deadline,
      () => missingMarkerError(this.topic, tailed, { end, producerId }) ?? unreachedError(this.topic, tailed, end),
    )
    const waiter: EndWaiter = { end, producerId, wait }
    tailed.waiters.add(waiter)
    this.#endRest(tailed)
    try {
      return await wait.ended
    } finally {
      tailed.waiters.delete(waiter)
    }
  }

  /**
   * Adds the partition to its leader's poll. A long poll in flight without the partition is cut short: its records
   * would wait for the end of that poll.
   */
  #join(node: Node, tailed: TailedPartition): void {
    const poll = this.#polls.get(node.id)
    if (poll === undefined) {
      const started = new LongPoll(this.#cluster, this.#options, node)
      this.#polls.set(node.id, started)
      void this.#run(started)
    } else if (poll.asked !== undefined && poll.asked.get(tailed.partition) !== tailed.position) {
      poll.cut()
    } else poll.endRest()
  }

  async #run(poll: LongPoll): Promise<void> {
    for (let round = 1; !this.#closed.signal.aborted; round++) {
      const targets = inFetchOrder(this.#targetsOf(poll.node), round)
      if (targets.length === 0) break
      const asked = new Map<number, bigint>()
      for (const { tailed, position } of targets) asked.set(tailed.partition, position)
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
        for (const { tailed } of targets) this.#lose(tailed, error)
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
    if (doubted.length > 0) await Promise.all(doubted.map((tailed) => this.#keepIfSameLog(tailed, asked)))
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
    const tailed = this.#tailed.get(partition)
    if (tailed === undefined) return undefined
    const { clearedBits, readAsOf, reading } = tailed
    if (reading === undefined && longestSince(this.#cluster.runtime, readAsOf) > 2 * longPollMs)
      clearedBits.forgetProducers()
    return clearedBits.check(batches, this.#cluster.deadline(1))
  }

  /** The partitions whose batches in the answer may be of another log. */
  #doubtedIn({ partitions }: ApiResponse<'Fetch'>): readonly TailedPartition[] {
    return partitions.flatMap((response) => {
      const tailed = this.#tailed.get(response.partition)
      if (tailed === undefined) return []
      tailed.isAfterBreak ||= longestSince(this.#cluster.runtime, tailed.lastResponseAt) > unseenAfterMs
      if (response.batches.length === 0 || !tailed.isAfterBreak) return []
      tailed.isAfterBreak = false
      return needsLandmark(this.topicId, tailed.lastFetchedEpoch, response) ? [tailed] : []
    })
  }

  /** Takes the partition out of `asked`, so that its answer is dropped, unless its log is shown to be the same. */
  async #keepIfSameLog(tailed: TailedPartition, asked: Map<number, bigint>): Promise<void> {
    if (await this.#isSameLog(tailed)) return
    asked.delete(tailed.partition)
    this.#assign(tailed)
  }

  /** False after a failure too. Stops the follower if the log is another one. */
  async #isSameLog(tailed: TailedPartition): Promise<boolean> {
    const { partition, landmark } = tailed
    if (landmark === undefined) return true
    try {
      if (!(await isDisplaced(this.#cluster, { topic: this.topic, partition }, landmark, this.#cluster.deadline(1))))
        return true
      const wanted = `the one that was read at offset ${landmark.lastOffset} of partition ${partition}`
      this.#stopForChange({ setting: 'record batch', found: 'another one', wanted })
    } catch (error) {
      this.#failIfPermanent(tailed, error)
    }
    return false
  }

  /** Whether somebody waits for the records of a partition that this broker leads. */
  #isAwaited(node: Node): boolean {
    return [...this.#tailed.values()].some(
      ({ leader, reader, reading, waiters }) =>
        leader?.node.id === node.id && (reading !== undefined || waiters.size > 0 || reader.mayLag?.() !== true),
    )
  }

  #endRest({ leader }: TailedPartition): void {
    if (leader !== undefined) this.#polls.get(leader.node.id)?.endRest()
  }

  /** Takes the partition out of its poll and looks up its leader again. */
  #lose(tailed: TailedPartition, error: unknown): void {
    this.#failIfPermanent(tailed, error)
    this.#assign(tailed)
  }

  #failIfPermanent(tailed: TailedPartition, error: unknown): void {
    try {
      this.#trackFailure(tailed, error)
    } catch (permanentFailure) {
      failWaiters(tailed, permanentFailure)
    }
  }

  /** Whether `#join` cut the Fetch, which is no error: it lacked a partition that this broker leads. */
  #wasCutToJoin(node: Node, asked: ReadonlyMap<number, bigint>): boolean {
    return this.#targetsOf(node).some(({ tailed, position }) => asked.get(tailed.partition) !== position)
  }

  #targetsOf(node: Node): readonly FetchTarget[] {
    return [...this.#tailed.values()].flatMap((tailed) => {
      const { leader, position } = tailed
      if (leader?.node.id !== node.id || position === undefined) return []
      return [{ tailed, position, leaderEpoch: leader.leaderEpoch }]
    })
  }

  #take(response: ApiResponse<'Fetch'>, asked: ReadonlyMap<number, bigint>): void {
    const { metadata, runtime } = this.#cluster
    const { topic, longestSilenceMs } = this.#options
    const now = runtime.monotonicNow()
    const responses: ApiResponse<'Fetch'>['partitions'] =
      dispositionOf('Fetch', response.errorCode) === 'ok'
        ? response.partitions
        : [...asked.keys()].map((partition) => ({
            partition,
            errorCode: response.errorCode,
            highWatermark: -1n,
            logStartOffset: -1n,
            batches: [],
          }))
    for (const reply of responses) {
      const tailed = this.#tailed.get(reply.partition)
      if (tailed?.position === undefined || tailed.position !== asked.get(reply.partition)) continue
      const disposition = dispositionOf('Fetch', reply.errorCode)
      const sharedEnd = 'divergingEpoch' in reply ? reply.divergingEpoch?.endOffset : undefined
      if (sharedEnd !== undefined) {
        if (sharedEnd < tailed.position) {
          // Only what every in-sync replica had was ever read, so records are lost, even where the log has grown past
          // them again.
          this.#stopForChange({ setting: 'end', found: String(sharedEnd), wanted: `at least ${tailed.position}` })
          return
        }
        // The leader lacks the epoch and no record, as after a copy of a compacted log. Without an epoch the next Fetch
        // goes on.
        tailed.lastFetchedEpoch = -1
        continue
      }
      if (disposition === 're-read') {
        this.#readAgain(tailed)
      } else if (disposition !== 'ok') {
        tailed.lastErrorAt = now
        metadata.forget(topic, reply.partition)
        if (disposition === 'permanent') {
          failWaiters(tailed, refusalError('Fetch', reply.errorCode, readingOf(this)))
        }
        this.#assign(tailed)
      } else if (longestSince(runtime, tailed.readAsOf) > longestSilenceMs && tailed.reading === undefined) {
        this.#readAgain(tailed)
      } else {
        tailed.lastResponseAt = instantOf(runtime)
        tailed.attempts = 0
        tailed.lastError = undefined
        trackSkippedFetch(tailed, reply.batches.length > 0)
        if (reply.highWatermark > tailed.holesEnd && hasHoles(tailed.position, reply.batches))
          tailed.holesEnd = reply.highWatermark
        this.#apply(tailed, reply, now)
        trackHighWatermark(tailed, reply.highWatermark)
      }
    }
  }

  #apply(
    tailed: TailedPartition,
    { batches, giveBack }: ApiResponse<'Fetch'>['partitions'][number],
    now: number,
  ): void {
    if (batches.length === 0 || tailed.position === undefined) return
    const missingCodec = batches.find((batch) => batch.missingCodec !== undefined)?.missingCodec
    if (missingCodec !== undefined) {
      this.#stopWith(codecError(this.topic, missingCodec))
      return
    }
    const settled: SettledRecord[] = []
    let position = tailed.position
    for (const batch of batches) {
      if (batch.lastOffset < position) continue
      if (batch.undecodable !== undefined) tailed.reader.undecodable(batch.baseOffset, batch.undecodable)
      this.#trackAbort(tailed, batch)
      for (const record of settleBatch(tailed.open, batch, now)) settled.push(record)
      position = batch.lastOffset + 1n
      tailed.lastFetchedEpoch = batch.partitionLeaderEpoch
    }
    if (giveBack !== undefined) copyOpenBatches(tailed.open, batches[0]?.baseOffset ?? 0n)
    tailed.reading?.progress?.advance(position, bytesOf([{ batches }]))
    const last = batches.at(-1)
    if (last !== undefined && position > tailed.position) tailed.landmark = landmarkOf(last)
    tailed.position = position
    if (settled.length > 0) tailed.reader.records(settled, oldestOpenOffset(tailed.open) ?? position)
    this.#trackProgress(tailed)
  }

  #trackAbort(tailed: TailedPartition, batch: FetchedBatch): void {
    const aborted = abortedBy(tailed.open, batch)
    if (aborted?.[0] === undefined) return
    if (batch.isEmptyMarker) {
      const { baseOffset } = aborted[0]
      // The replica is stale only if it has both at once. Another one, or this one long ago, may just be less
      // compacted.
      const isStale = baseOffset >= (tailed.source?.from ?? 0n) && !this.#isOverdue(tailed)
      if (isStale) this.#options.alert?.(emptyMarkerWarning(this.topic, tailed, baseOffset))
      tailed.reader.missedMarker?.(baseOffset)
    }
    for (const { records } of aborted) tailed.reader.aborted?.(records)
  }

  /** During a read from earliest this long, the cleaner may have removed a tombstone that the read had not reached. */
  #isOverdue({ reading }: TailedPartition): boolean {
    if (reading === undefined) return false
    return longestSince(this.#cluster.runtime, reading.startedAt) > this.#options.longestSilenceMs
  }

  #trackProgress(tailed: TailedPartition): void {
    const { runtime } = this.#cluster
    const { position, reading } = tailed
    if (position === undefined) return
    if (reading !== undefined && this.#isOverdue(tailed)) {
      this.#abandon(tailed, reading)
      return
    }
    let caughtUp: EndReached | undefined
    if (
      reading?.end !== undefined &&
      reading.endAskedAt !== undefined &&
      position >= reading.end &&
      position >= tailed.holesEnd
    ) {
      tailed.lastResponseAt = instantOf(runtime)
      tailed.readAsOf = tailed.lastResponseAt
      tailed.milestone = undefined
      reading.progress?.end()
      tailed.reading = undefined
      tailed.slowReads = noSlowReads
      caughtUp = { end: reading.end, askedAt: reading.endAskedAt }
      tailed.reader.caughtUp()
    }
    for (const { end = caughtUp, producerId, wait } of [...tailed.waiters]) {
      if (end !== undefined && hasReached(tailed, end.end, producerId)) wait.resolve(end)
    }
  }

  /** Begins a read anew that has taken too long. Stops if that keeps happening, because then the log is too large. */
  #abandon(tailed: TailedPartition, { startedAt }: ReadFromEarliest): void {
    const { topic, longestSilenceMs, warn } = this.#options
    const hadError = (tailed.lastErrorAt ?? Number.NEGATIVE_INFINITY) >= startedAt.monotonic
    const { all, errorFree } = tailed.slowReads
    tailed.slowReads = { all: all + 1, errorFree: errorFree + (hadError ? 0 : 1) }
    const problem = `Reading ${topic}-${tailed.partition} from its start took longer than ${longestSilenceMs} ms, a quarter of the topic's delete.retention.ms, so compaction may have removed tombstones meanwhile`
    if (tailed.slowReads.errorFree < maxSlowReads) {
      warn?.(`${problem}; reading it again automatically`)
      this.#readAgain(tailed)
      return
    }
    const message = `${problem}. That happened ${maxSlowReads} times in a row. Raise delete.retention.ms (without the DESCRIBE_CONFIGS permission, an hour is assumed), and restart this process; see docs/operations/cluster.md#growth`
    const details = { topic, setting: retentionSetting, found: 'too short', wanted: 'four times as long as a read' }
    this.#stopWith(coordinationError('TOPIC', message, details))
  }

  #readAgain(tailed: TailedPartition): void {
    tailed.reading?.progress?.end()
    this.#cluster.metadata.forget(this.#options.topic, tailed.partition)
    tailed.source = undefined
    tailed.readBefore = tailed.position
    tailed.position = undefined
    tailed.reading = this.#readFromEarliest()
    tailed.reader.started()
    this.#assign(tailed)
  }
}
