/**
 * Tails partitions of a topic: finds their leaders, fetches from them, and passes each response to its
 * `TailedPartition`, which hands the committed records to a reader.
 *
 * Each broker gets one long-poll Fetch for all tailed partitions that it leads. The end of a partition comes from
 * ListOffsets, never from the high watermark of a Fetch, which may go back after a leader move (I12, complete read).
 * The tailer stops if the topic was created again, gained partitions or lost records. Its offsets, and so the term
 * numbers, could then not be compared with earlier ones.
 */

import { type CoordinationError, coordinationError, retriableError } from '../../base/errors.js'
import { sleep } from '../../base/runtime.js'
import type { ApiResponse, MetadataTopic, Node } from '../../kafka/requests/api-table.js'
import { listOffset, readingOf } from '../../kafka/requests/at-leader.js'
import type { Cluster } from '../../kafka/requests/cluster.js'
import { RequestFailure } from '../../kafka/requests/connection.js'
import { type Deadline, isPast, pause } from '../../kafka/requests/deadline.js'
import { dispositionOf, refusalError } from '../../kafka/requests/error-table.js'
import { checkRetriable, OperatingFailure } from '../../kafka/requests/failures.js'
import { isDisplaced, needsLandmark } from '../../kafka/requests/log-landmark.js'
import type { PartitionLeader } from '../../kafka/requests/metadata.js'
import { backoffMs } from '../../kafka/requests/retry.js'
import { replicasOutOfSync } from './absent-replicas.js'
import { inFetchOrder } from './fetch-order.js'
import { type FetchTarget, LongPoll, longPollMs, type PollOptions } from './long-poll.js'
import type { OpenBatch } from './markers.js'
import type { EndReached, PartitionReader } from './partition-reader.js'
import { topicChangedError } from './tail-errors.js'
import { type AskedEnd, type PartitionHost, type PartitionOptions, TailedPartition } from './tailed-partition.js'
import { type TopicChange, TopicIdentityCheck, type TopicIdentityOptions } from './topic-identity.js'

export interface TailerOptions extends PollOptions, PartitionOptions, TopicIdentityOptions {}

/** A partition that lags by more than two long polls has had a break, in which compaction may have run. */
const breakMs = 2 * longPollMs

export class Tailer {
  readonly #cluster: Cluster
  readonly #options: TailerOptions
  readonly #identity: TopicIdentityCheck
  readonly #tailed = new Map<number, TailedPartition>()
  readonly #polls = new Map<number, LongPoll>()
  readonly #closed = new AbortController()
  readonly #host: PartitionHost = {
    askEnd: (tailed, deadline) => this.#askEnd(tailed, deadline),
    endRest: (tailed) => this.#endRest(tailed),
    reassign: (tailed) => this.#assign(tailed),
    stop: (error) => this.#stopWith(error),
  }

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

  /** Whether the newest Metadata response shows another topic, or none. */
  get isTopicInDoubt(): boolean {
    return !this.#identity.isSame()
  }

  /** Tails a partition until `drop` is called or the tailer closes. */
  tail(partition: number, reader: PartitionReader): void {
    if (this.#tailed.has(partition)) throw new Error(`partition ${partition} is followed already`)
    if (this.isClosed) return
    const tailed = new TailedPartition(this.#cluster, this.#options, this.#host, partition, reader)
    this.#tailed.set(partition, tailed)
    reader.started()
    this.#identity.start()
    this.#assign(tailed)
  }

  /** Stops tailing a partition. Its reader gets no more calls, and its waits reject with a retriable `TRANSPORT`. */
  drop(partition: number): void {
    const tailed = this.#tailed.get(partition)
    if (tailed === undefined) return
    this.#tailed.delete(partition)
    tailed.close(this.#droppedError(partition))
  }

  /** Reads a partition again from its earliest offset. Never call it from a method of the partition's reader. */
  readAgain(partition: number): void {
    this.#tailed.get(partition)?.readAgain()
  }

  /** The next offset to be read, once it is known. */
  positionOf(partition: number): bigint | undefined {
    return this.#tailed.get(partition)?.cursor.position
  }

  /** The partition's high watermark when the tailer last met a hole that compaction has left. 0 if it has met none. */
  holesEndOf(partition: number): bigint {
    return this.#tailed.get(partition)?.cursor.holesEnd ?? 0n
  }

  /** Monotonic instant of the partition's last error, if it ever gave one. */
  lastErrorAt(partition: number): number | undefined {
    return this.#tailed.get(partition)?.lastErrorAt
  }

  /** Monotonic instant of the partition's last good response, if it ever gave one. */
  lastResponseAt(partition: number): number | undefined {
    const tailed = this.#tailed.get(partition)
    // While the partition is read again, `position` is undefined and `readBefore` shows that there were responses.
    const hasResponded = tailed !== undefined && (tailed.cursor.position ?? tailed.cursor.readBefore) !== undefined
    return hasResponded ? tailed.freshness.lastResponseAt.monotonic : undefined
  }

  /**
   * Asks for the partition's end now and resolves when it has been read, with the read from earliest complete. Rejects
   * with the signal's reason, with `TOPIC` once the topic is no longer the one that was read, or with `TRANSPORT` at
   * the deadline: an unreachable end is an error (I12, complete read).
   */
  async readToEnd(partition: number, deadline: Deadline): Promise<EndReached> {
    const tailed = this.#tailedAt(partition)
    const { runtime } = this.#cluster
    // The read from earliest is about to request the end offset, so this call needs no request of its own.
    if (tailed.catchUp.willRequestEnd) {
      return await tailed.waiters.wait({ end: undefined, producerId: undefined }, deadline)
    }
    for (let attempt = 0; ; attempt++) {
      deadline.signal?.throwIfAborted()
      this.#tailedAt(partition, tailed)
      const { end, askedAt, readBefore } = await tailed.ends.ask(deadline).catch((error: unknown) => {
        throw error instanceof OperatingFailure ? tailed.unreachedError() : error
      })
      // An end below what was read comes from a truncated log, or from a broker that is no longer the leader.
      if (end !== undefined && (readBefore === undefined || end >= readBefore)) {
        this.#tailedAt(partition, tailed)
        return await tailed.waiters.wait({ end: { end, askedAt }, producerId: undefined }, deadline)
      }
      if (end !== undefined) this.#trackError(tailed, `ListOffsets answered ${end}, below what was read`)
      await pause(runtime, backoffMs(runtime, attempt), deadline)
      if (isPast(runtime, deadline)) throw tailed.unreachedError()
    }
  }

  /**
   * Resolves when the partition has been read up to `offset`, the records of open transactions included. With a
   * producer id it also waits for the marker that decides what this producer wrote up to there. Rejects as `readToEnd`.
   */
  async readTo(partition: number, offset: bigint, deadline: Deadline, producerId?: bigint): Promise<void> {
    const tailed = this.#tailedAt(partition)
    const end = { end: offset + 1n, askedAt: this.#cluster.runtime.monotonicNow() }
    await tailed.waiters.wait({ end, producerId }, deadline)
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
    return this.#tailed.get(partition)?.cursor.open ?? new Map()
  }

  /** Stops tailing all partitions. Their waits reject with `CLOSED`. */
  close(): void {
    this.#stop(coordinationError('CLOSED', 'The client is closed; create a new one', {}))
    // Otherwise the next tailer on this channel would wait behind a long poll that nobody needs.
    for (const poll of this.#polls.values()) poll.cut()
  }

  /**
   * @throws if the tailer has stopped or the partition is not tailed. Also if `known` was dropped, even if the
   * partition is tailed again.
   */
  #tailedAt(partition: number, known?: TailedPartition): TailedPartition {
    this.#closed.signal.throwIfAborted()
    const tailed = this.#tailed.get(partition)
    if (tailed === undefined || tailed !== (known ?? tailed)) throw this.#droppedError(partition)
    return tailed
  }

  /** False once the partition was dropped, or the tailer has stopped. */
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
    for (const tailed of stopped) tailed.close(error)
    return stopped
  }

  /** Stops the tailer, because the topic's offsets can no longer be compared with those that were read. */
  #stopForChange(change: TopicChange): void {
    this.#stopWith(topicChangedError(this.topic, change))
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

  /** Finds the partition's leader and position, and adds it to that broker's poll. Retries until that succeeds. */
  #assign(tailed: TailedPartition): void {
    if (tailed.link.beginSearch()) void this.#place(tailed)
  }

  async #place(tailed: TailedPartition): Promise<void> {
    const { runtime } = this.#cluster
    while (this.#isTailed(tailed)) {
      try {
        const { attempts } = tailed.link
        if (attempts > 0) await sleep(runtime, backoffMs(runtime, attempts), this.#closed.signal)
        tailed.link.countAttempt()
        const placed = await this.#tryToPlace(tailed)
        if (placed) return
      } catch (error) {
        tailed.waiters.rejectAll(error)
      }
    }
  }

  /** Returns false if the attempt must be repeated. */
  async #tryToPlace(tailed: TailedPartition): Promise<boolean> {
    const { cursor, catchUp } = tailed
    const leader = await this.#leaderOf(tailed, this.#cluster.deadline(1))
    if (!this.#identity.isSame()) {
      this.#cluster.metadata.forget(this.#options.topic, tailed.partition)
      return false
    }
    if (leader === undefined) return false
    // Without a topic id, check the log now. A recreated topic may have the same end offset, and its Fetch responses
    // would then hold no batch to trigger the check.
    if (this.topicId === undefined && !(await this.#isSameLog(tailed))) return false
    tailed.freshness.trackBreak()
    if (cursor.position === undefined) {
      catchUp.restart()
      this.#cluster.connection.dialAhead?.(leader.node, this.#options.channel ?? 'poll', this.#cluster.deadline(1))
      catchUp.trackEndRequest()
      const [earliest, latest] = await this.#startAndEndOf(tailed)
      if (earliest === undefined || latest === undefined || !this.#isTailed(tailed)) return false
      if (cursor.readBefore !== undefined && latest < cursor.readBefore) {
        this.#stopForChange({ setting: 'end', found: String(latest), wanted: `at least ${cursor.readBefore}` })
        return true
      }
      tailed.startAt(earliest, latest)
      // `startAt` gives the position up again if the read is already overdue.
      if (cursor.position === undefined) return false
    }
    if (!this.#isTailed(tailed)) return true
    // End the search before the join: its Fetch may fail in this tick, and `#assign` must then start a new search.
    tailed.link.endSearch(leader, cursor.position)
    this.#join(leader.node, tailed)
    return true
  }

  async #startAndEndOf(tailed: TailedPartition): Promise<readonly (bigint | undefined)[]> {
    const ask = (at: 'earliest' | 'latest') => this.#offsetOf(tailed, at, this.#cluster.deadline(1))
    // Both requests use one socket, so the broker responds to them in this order.
    if (tailed.link.attempts <= 1) return await Promise.all([ask('earliest'), ask('latest')])
    // On a retry, each request gets its own timeout: one may have been too short for a dial and both requests.
    const earliest = await ask('earliest')
    return [earliest, earliest === undefined ? undefined : await ask('latest')]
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
    const readBefore = tailed.cursor.position
    // Fetch now, so that the records below the end offset arrive while ListOffsets is in flight.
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

  /** Records a failed request. @throws the failure if it is permanent. */
  #trackFailure(tailed: TailedPartition, error: unknown): void {
    if (error instanceof RequestFailure) this.#cluster.metadata.forget(this.topic, tailed.partition)
    if (error instanceof RequestFailure || error instanceof OperatingFailure) this.#trackError(tailed, error.message)
    checkRetriable(error, readingOf(this))
  }

  #trackError(tailed: TailedPartition, message: string): void {
    tailed.lastErrorAt = this.#cluster.runtime.monotonicNow()
    tailed.lastError = message
  }

  /**
   * Adds the partition to its leader's poll. It cuts short a Fetch in flight that lacks the partition, because the
   * partition's records would otherwise wait until that long poll ends.
   */
  #join(node: Node, tailed: TailedPartition): void {
    const poll = this.#polls.get(node.id)
    if (poll === undefined) {
      const started = new LongPoll(this.#cluster, this.#options, node)
      this.#polls.set(node.id, started)
      void this.#run(started)
    } else if (poll.asked !== undefined && poll.asked.get(tailed.partition) !== tailed.cursor.position) {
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
   * Resolves with whether somebody waits for this broker's records. It is not part of `#run`, whose frame would keep
   * each response alive until the next one, so that the garbage collector would copy its records.
   */
  async #fetchAndTake(poll: LongPoll, targets: readonly FetchTarget[], asked: Map<number, bigint>): Promise<boolean> {
    const response = await poll.fetch(targets)
    poll.asked = undefined
    const doubted = this.#doubtedIn(response)
    if (doubted.length > 0) await Promise.all(doubted.map((tailed) => this.#keepIfSameLog(tailed, asked)))
    for (const { partition, batches } of response.partitions) {
      const checked = this.#tailed.get(partition)?.checkBits(batches, breakMs)
      const refusal = checked instanceof Promise ? await checked : checked
      if (refusal !== undefined) this.#stopWith(refusal)
    }
    if (!this.#closed.signal.aborted) this.#take(response, asked, poll.node)
    for (const { giveBack } of response.partitions) giveBack?.()
    return this.#isAwaited(poll.node)
  }

  /** The partitions whose batches in the response may come from another log than the one that was read. */
  #doubtedIn({ partitions }: ApiResponse<'Fetch'>): readonly TailedPartition[] {
    return partitions.flatMap((response) => {
      const tailed = this.#tailed.get(response.partition)
      if (tailed === undefined || !tailed.freshness.endsBreak(response.batches.length > 0)) return []
      return needsLandmark(this.topicId, tailed.cursor.lastFetchedEpoch, response) ? [tailed] : []
    })
  }

  /** Unless the log proves to be the same, takes the partition out of `asked`, so that `#take` drops its response. */
  async #keepIfSameLog(tailed: TailedPartition, asked: Map<number, bigint>): Promise<void> {
    if (await this.#isSameLog(tailed)) return
    asked.delete(tailed.partition)
    this.#assign(tailed)
  }

  /** Whether the log is still the one that was read. Stops the tailer if it is not. False after a failure too. */
  async #isSameLog(tailed: TailedPartition): Promise<boolean> {
    const { partition } = tailed
    const { landmark } = tailed.cursor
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
      ({ link, reader, catchUp, waiters }) =>
        link.leader?.node.id === node.id && (catchUp.isRunning || waiters.size > 0 || reader.mayLag?.() !== true),
    )
  }

  #endRest({ link: { leader } }: TailedPartition): void {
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
      tailed.waiters.rejectAll(permanentFailure)
    }
  }

  /** Whether `#join` cut the Fetch, which is no error: it lacked a partition that this broker leads. */
  #wasCutToJoin(node: Node, asked: ReadonlyMap<number, bigint>): boolean {
    return this.#targetsOf(node).some(({ tailed, position }) => asked.get(tailed.partition) !== position)
  }

  #targetsOf(node: Node): readonly FetchTarget[] {
    return [...this.#tailed.values()].flatMap((tailed) => {
      const { leader } = tailed.link
      const { position } = tailed.cursor
      if (leader?.node.id !== node.id || position === undefined) return []
      return [{ tailed, position, leaderEpoch: leader.leaderEpoch }]
    })
  }

  #take(response: ApiResponse<'Fetch'>, asked: ReadonlyMap<number, bigint>, node: Node): void {
    const { metadata, runtime } = this.#cluster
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
      const position = tailed?.cursor.position
      if (tailed === undefined || position === undefined || position !== asked.get(reply.partition)) continue
      const disposition = dispositionOf('Fetch', reply.errorCode)
      const sharedEnd = 'divergingEpoch' in reply ? reply.divergingEpoch?.endOffset : undefined
      if (sharedEnd !== undefined) {
        if (sharedEnd < position) {
          // The tailer reads only what all in-sync replicas had. So the log has lost records, even if it has grown past
          // their offsets again.
          this.#stopForChange({ setting: 'end', found: String(sharedEnd), wanted: `at least ${position}` })
          return
        }
        // The leader has all records but does not know the epoch, as after a copy of a compacted log. It accepts a
        // Fetch without an epoch.
        tailed.cursor.forgetEpoch()
      } else if (disposition === 'ok') {
        tailed.take(reply, node.id, now)
      } else if (disposition === 're-read') {
        tailed.readAgain()
      } else {
        tailed.lastErrorAt = now
        metadata.forget(this.topic, reply.partition)
        if (disposition === 'permanent') {
          tailed.waiters.rejectAll(refusalError('Fetch', reply.errorCode, readingOf(this)))
        }
        this.#assign(tailed)
      }
    }
  }
}
