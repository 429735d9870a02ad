/** Hands the due messages of a member's partitions to bulk passes or to mailboxes, a bounded number at a time. */

import { inNoCallersContext } from '../../base/reentrancy.js'
import { staleReplicaRunbook } from '../../base/retention.js'
import { nextTurnOf, type Runtime, type Timer } from '../../base/runtime.js'
import type { MessageStats } from '../../client/internals.js'
import { isStuck } from '../../format/fleet/attempts.js'
import type { DiscardOutcome, MessageKey } from '../../format/fleet/message.js'
import { type MessageReport, stoppedText } from '../../format/fleet/message-report.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { Diagnostics } from '../../telemetry/diagnostics.js'
import { isThenable } from '../durable/encoding.js'
import { isAsyncFunction } from '../durable/entity-updates.js'
import type { DurableSettings } from '../durable/options.js'
import type { StateStore } from '../durable/state-store.js'
import type { EntityTerm } from '../member/membership.js'
import { AttemptLog, type AttemptLogOptions } from './attempt-log.js'
import { Bulk } from './bulk.js'
import type { BulkEntityContext } from './bulk-entity.js'
import type { Recipients } from './discarding.js'
import { Mailbox, type MailboxContext, type MailboxFailure } from './mailbox.js'
import { Marker, type MarkerOptions, markEveryMs } from './marker.js'
import type { Search } from './search.js'
import { Slots } from './slots.js'

export interface ReceiverOptions extends Recipients {
  readonly membership: MarkerOptions['membership']
  readonly runtime: Runtime
  readonly store: StateStore
  readonly search: Search
  readonly receive: DurableSettings['receive']
  readonly diagnostics: Pick<Diagnostics, 'warn' | 'alert'>
  readonly durables: BulkEntityContext
  /** Whether nothing but `receive` would notice a term of the entity, and it has none. */
  isIdle(entity: EntityName): boolean
}

interface OwnedPartition extends MailboxContext {
  readonly mailboxes: Map<EntityName, Mailbox>
  /** A fleet without `receive` writes no marks. */
  readonly marker: Marker | undefined
  readonly bulk: Bulk
}

/** Messages that lie together in a partition share their Fetch and their transaction marker. */
const stepsPerPartition = 128
const stepsPerTurn = 4_096
/** The member looks at its timers at least this often, because the broker's clock may be set meanwhile. */
const longestSleepMs = 10_000
/** Kafka ends the transaction of a crashed sender sooner, unless its lease is as long. */
const longestHoldMs = 60_000
const maxNamed = 10
const searchWarningEveryMs = 30_000

export class Receiver {
  readonly #options: ReceiverOptions
  /** The partition that has waited longest for its turn comes first. */
  readonly #partitions = new Map<number, OwnedPartition>()
  /** The mailboxes whose next message has failed, in the order of their first failures. */
  readonly #failing = new Set<Mailbox>()
  readonly #slots: Slots
  readonly #process: AttemptLogOptions['process']
  #nextSearchWarningAt = Number.NEGATIVE_INFINITY
  #timer: Timer | undefined
  #markTimer: Timer | undefined
  #isRoundQueued = false
  #hasReportedStopped = false
  /** Undefined until `receive` has returned. It stays false once it has returned a promise. */
  #isSynchronous: boolean | undefined

  constructor(options: ReceiverOptions) {
    this.#options = options
    const { runtime, durables, receive, search } = options
    this.#slots = new Slots({ runtime, search, isBusy: () => durables.pace.isBusy, freed: () => this.wake() })
    if (isAsyncFunction(receive)) this.#isSynchronous = false
    const newName = (): string => Buffer.from(runtime.randomBytes(8)).toString('hex')
    const named = { name: newName(), rename: () => void Object.assign(named, { name: newName() }) }
    this.#process = named
  }

  get problem(): string | undefined {
    const [stuck] = this.#stuck
    const problem = this.#slots.problem ?? (stuck?.failure && this.#explain(stuck.entity, stuck.failure))
    if (problem !== undefined) return problem
    const pending = this.#options.receive === undefined ? this.#pending : 0
    return pending === 0
      ? (this.#longHold ?? this.#stoppedProblem)
      : `Nobody receives the pending messages of this member's partitions (${pending}); set durable.receive`
  }

  get stats(): MessageStats {
    let earliest = Number.POSITIVE_INFINITY
    let suspects = 0
    for (const { pending, mailboxes, bulk } of this.#indexed) {
      earliest = Math.min(earliest, pending.earliestDueAt, bulk.earliestDueAt)
      for (const { earliestDueAt, hasSuspect } of mailboxes.values()) {
        earliest = Math.min(earliest, earliestDueAt)
        suspects += Number(hasSuspect)
      }
    }
    const stuck = this.#stuck
    return {
      pending: this.#pending,
      overdueMs: Math.max(0, this.#options.membership.brokerNow() - earliest),
      stopped: this.#stopped,
      suspects,
      stuck: stuck.length,
      stuckEntities: stuck.slice(0, maxNamed).map(({ entity }) => entity),
    }
  }

  /** The figures of pending and stuck messages that this member publishes for other processes. */
  get report(): MessageReport {
    const { pending, overdueMs, stuck, stopped } = this.stats
    const now = this.#options.membership.brokerNow()
    let lagMs = 0
    for (const owned of this.#indexed) {
      lagMs = Math.max(lagMs, now - owned.pending.earliestDueAt)
      for (const mailbox of owned.mailboxes.values()) lagMs = Math.max(lagMs, mailbox.lagMsAt(now))
    }
    const stuckMessages = this.#stuck.slice(0, maxNamed).flatMap(({ entity, failure }) => {
      if (failure === undefined) return []
      return { entity, id: failure.id, attempts: failure.attempts.failures, error: failure.attempts.error ?? '' }
    })
    return { pending, overdueMs, lagMs, stuck, stuckMessages, stopped, partitions: this.#indexed.length }
  }

  /**
   * Call it when the entities of the partition can be opened. Returns the function that ends the term, once they have ended.
   * It gives undefined if there is nothing to await.
   */
  start(partition: number, term: EntityTerm, isAfterCrash: boolean): (() => Promise<void> | undefined) | undefined {
    const { runtime, store, open, commit, removeTimer, membership, diagnostics, durables } = this.#options
    const [pending, writer] = [store.messagesOf(partition), store.soleWriterOf(partition)]
    if (pending === undefined || writer === undefined) return undefined
    const receive = this.#watchedReceive()
    const mailboxes = new Map<EntityName, Mailbox>()
    const walkHandedOut: MarkerOptions['walkHandedOut'] = (visit) => {
      for (const mailbox of mailboxes.values()) mailbox.walk(visit)
      bulk.walk(visit)
    }
    const marker =
      receive && new Marker({ membership, runtime, store, diagnostics, partition, term, pending, walkHandedOut })
    const shared = { store, partition, pending, commit, removeTimer, brokerNow: () => membership.brokerNow() }
    const uncleanAt = isAfterCrash ? membership.brokerNow() : undefined
    const attempts = new AttemptLog({ ...shared, membership, term, process: this.#process, uncleanAt })
    const bulk = new Bulk({
      ...{ ...shared, attempts, durables, writer, term, slots: this.#slots },
      mayTake: (entity) => this.#isSynchronous === true && !durables.pace.hasQueue && this.#options.isIdle(entity),
      toMailbox: (entity, refs, thrown) => {
        const mailbox = this.#mailboxOf(owned, entity)
        mailbox.noteThrown(thrown)
        for (const ref of refs) mailbox.add(ref)
      },
      wasAsync: () => {
        this.#isSynchronous = false
      },
      wake: () => this.wake(),
    })
    const owned: OwnedPartition = {
      ...{ ...shared, runtime, receive, open, mailboxes, marker, bulk, attempts, slots: this.#slots },
      search: this.#options.search,
      leaseMs: membership.leaseMs,
      suspected: () => this.#reportSearch(),
      failureChanged: (mailbox, error) => this.#noteFailure(mailbox, error),
      discardEnded: (message, outcome) => this.#reportDiscard(message, outcome),
      emptied: (mailbox) => {
        mailboxes.delete(mailbox.entity)
        this.#failing.delete(mailbox)
      },
    }
    this.#partitions.set(partition, owned)
    this.#options.search.workloads.add(this.#slots)
    pending.onChange = () => this.wake()
    this.wake()
    if (marker !== undefined) this.#markTimer ??= this.#markLater()
    const writeLast = (): Promise<void> | undefined => {
      const [withdrawn, marked] = [attempts.withdraw(), marker?.finish()]
      return withdrawn?.then(() => marked) ?? marked
    }
    return () => bulk.settled?.then(writeLast) ?? writeLast()
  }

  stop(partition: number): void {
    const owned = this.#partitions.get(partition)
    if (owned === undefined) return
    this.#partitions.delete(partition)
    owned.pending.onChange = undefined
    owned.attempts.stop()
    owned.bulk.stop()
    // All stop first, because a slot that is freed may go to one of them.
    for (const mailbox of owned.mailboxes.values()) mailbox.stop()
    for (const mailbox of owned.mailboxes.values()) {
      this.#failing.delete(mailbox)
      this.#slots.release(mailbox)
    }
    if (this.#partitions.size > 0) return
    this.#timer?.cancel()
    this.#markTimer?.cancel()
    this.#markTimer = undefined
    this.#slots.rest()
    this.#options.search.workloads.delete(this.#slots)
  }

  close(): void {
    for (const partition of this.#partitions.keys()) this.stop(partition)
  }

  /** Ends the pause of the entity's mailbox, whose failing message may be gone. */
  resume(partition: number, entity: EntityName): void {
    this.#partitions.get(partition)?.mailboxes.get(entity)?.resume()
  }

  /** Looks for due messages in the next turn of the event loop. */
  wake(): void {
    if (this.#isRoundQueued || this.#partitions.size === 0) return
    this.#isRoundQueued = true
    void nextTurnOf(this.#options.runtime).then(() => {
      this.#isRoundQueued = false
      // The reader of the log has the context of whoever has joined, which may be a request.
      inNoCallersContext(() => this.#round())
    })
  }

  /** While a partition is read from its start, a message's tombstone may be yet to come. */
  get #indexed(): readonly OwnedPartition[] {
    return [...this.#partitions.values()].filter(({ store, partition }) => store.isIndexed(partition))
  }

  get #pending(): number {
    return this.#indexed.reduce((sum, { pending }) => sum + pending.count, 0)
  }

  get #stopped(): number {
    return this.#indexed.reduce((sum, { pending }) => sum + pending.stoppedCount, 0)
  }

  get #stoppedProblem(): string | undefined {
    const owned = this.#indexed.find(({ pending }) => pending.stoppedCount > 0)
    const first = owned?.pending.firstStopped
    if (owned === undefined || first === undefined) return undefined
    return `${stoppedText(this.#stopped)}. One is ${first.id} to '${first.entity}' in ${owned.store.topic}-${owned.partition}; see ${staleReplicaRunbook}`
  }

  get #stuck(): readonly Mailbox[] {
    return [...this.#failing].filter(({ failure }) => failure !== undefined && isStuck(failure.attempts))
  }

  get #longHold(): string | undefined {
    const { membership, store } = this.#options
    for (const { partition, pending } of this.#indexed) {
      const hold = pending.heldSince(membership.brokerNow() - longestHoldMs)
      if (hold === undefined) continue
      return `Messages to '${hold.entity}' wait for the transaction at offset ${hold.behind.offset} of ${store.topic}-${partition}, which has been open for over a minute; if it stays, use \`kafka-transactions.sh abort\``
    }
    return undefined
  }

  #markLater(): Timer {
    return this.#options.runtime.setTimer(markEveryMs, () => {
      this.#markTimer = this.#markLater()
      inNoCallersContext(() => {
        for (const { marker } of this.#partitions.values()) marker?.tick()
      })
    })
  }

  #reportStopped(): void {
    const { diagnostics, membership } = this.#options
    const problem = this.#stoppedProblem
    if (problem !== undefined && !this.#hasReportedStopped) diagnostics.alert({ fleet: membership.fleet }, problem)
    this.#hasReportedStopped = problem !== undefined
  }

  #reportSearch(): void {
    const { diagnostics, membership, runtime } = this.#options
    const now = runtime.monotonicNow()
    if (now < this.#nextSearchWarningAt) return
    this.#nextSearchWarningAt = now + searchWarningEveryMs
    const message =
      'Searching for a message that ends its process: owners have died repeatedly while some messages were due, so these suspects run in groups and take longer; see docs/reference/messages.md#a-message-that-ends-its-process'
    diagnostics.warn({ fleet: membership.fleet }, message)
  }

  #round(): void {
    const { membership, runtime, receive } = this.#options
    this.#timer?.cancel()
    this.#reportStopped()
    for (const owned of this.#indexed) {
      for (const message of owned.pending.takeDiscards()) this.#discard(owned, message)
      while (this.#slots.hasRoom) {
        const gone = owned.pending.takeGone()
        if (gone === undefined) break
        this.#discard(owned, gone)
      }
    }
    if (receive === undefined) return
    const now = membership.brokerNow()
    let steps = 0
    for (const owned of this.#indexed) {
      // The next slot that is freed begins another round.
      if (!this.#slots.hasRoom) return
      // `receive` may have left the fleet.
      if (this.#partitions.get(owned.partition) !== owned) continue
      const taken = this.#handOut(owned, now)
      steps += taken
      const isTurnOver = steps >= stepsPerTurn || !this.#hasTime
      if (taken === stepsPerPartition || isTurnOver) this.wake()
      if (isTurnOver) return
    }
    const nextAt = this.#indexed.reduce(
      (at, { pending }) => Math.min(at, pending.nextTimerAt),
      Number.POSITIVE_INFINITY,
    )
    if (nextAt === Number.POSITIVE_INFINITY || nextAt <= now) return
    this.#timer = runtime.setTimer(Math.min(nextAt - now, longestSleepMs), () => this.#round())
  }

  /** Gives the partition its turn. Returns the number of steps that it took. */
  #handOut(owned: OwnedPartition, now: number): number {
    let steps = 0
    const { bulk, mailboxes } = owned
    const mayGoOn = (): boolean => steps < stepsPerPartition && this.#slots.hasRoom && this.#hasTime
    while (mayGoOn() && bulk.takeFetched()) steps += 1
    // The next write in bulk that settles begins another round.
    for (const message of mayGoOn() && !this.#slots.waitsForBulk ? owned.pending.due(now) : []) {
      if (message !== undefined && !bulk.take(message, mailboxes.has(message.entity))) {
        this.#mailboxOf(owned, message.entity).add(message.ref)
      }
      steps += 1
      if (!mayGoOn() || this.#slots.waitsForBulk || this.#partitions.get(owned.partition) !== owned) break
    }
    bulk.flush()
    // A partition that has found no room keeps its place.
    if (steps > 0 && this.#partitions.get(owned.partition) === owned) {
      this.#partitions.delete(owned.partition)
      this.#partitions.set(owned.partition, owned)
    }
    return steps
  }

  /** Mailboxes queue for their time by themselves, but a receipt in bulk runs at once. */
  get #hasTime(): boolean {
    const { pace } = this.#options.durables
    return this.#isSynchronous !== true || pace.hasQueue || pace.hasTime
  }

  /** `receive` for mailboxes. Its first results show whether it may be called in bulk. */
  #watchedReceive(): DurableSettings['receive'] {
    const { receive } = this.#options
    if (receive === undefined) return undefined
    return (state, body, turn) => {
      const result = receive(state, body, turn)
      this.#isSynchronous = this.#isSynchronous !== false && !isThenable(result)
      return result
    }
  }

  #discard(owned: OwnedPartition, message: MessageKey): void {
    if (!owned.bulk.holds(message)) this.#mailboxOf(owned, message.entity).discard(message)
  }

  #mailboxOf(owned: OwnedPartition, entity: EntityName): Mailbox {
    const known = owned.mailboxes.get(entity)
    if (known !== undefined) return known
    const mailbox = new Mailbox(owned, entity)
    owned.mailboxes.set(entity, mailbox)
    return mailbox
  }

  #noteFailure(mailbox: Mailbox, error: unknown): void {
    const { entity, failure } = mailbox
    if (failure === undefined) return void this.#failing.delete(mailbox)
    this.#failing.add(mailbox)
    const { failures, deaths } = failure.attempts
    const isNews = deaths > 0 || (Number.isInteger(Math.log2(failures)) && this.#failing.size <= maxNamed)
    if (!isNews) return
    const { diagnostics, membership } = this.#options
    const fields = { fleet: membership.fleet, entity, err: error }
    diagnostics[failures === 1 && deaths === 0 ? 'warn' : 'alert'](fields, this.#explain(entity, failure))
  }

  #explain(entity: EntityName, { id, attempts: { failures, retryAt, error } }: MailboxFailure): string {
    const times = failures === 1 ? 'once' : `${failures} times`
    const restMs = retryAt === undefined ? 0 : retryAt - this.#options.membership.brokerNow()
    const when = restMs > 0 ? ` in ${Math.ceil(restMs / 1_000)} s` : ''
    return `The message ${id} to '${entity}' has failed ${times}: ${error}. It is tried again${when}, and the entity's later messages wait; correct the cause, or use \`mandate fleet discard\``
  }

  #reportDiscard({ entity, id }: MessageKey, outcome: DiscardOutcome): void {
    const { diagnostics, membership } = this.#options
    const what = {
      discarded: 'is discarded, as an operator has asked',
      'too-late':
        "was not discarded, because the operator's request came too late: it had been received or discarded already",
      stopped: 'was stopped, and is deleted now, as an operator has asked. It had been received or discarded before',
    }[outcome]
    diagnostics.warn({ fleet: membership.fleet, entity }, `The message ${id} to '${entity}' ${what}`)
  }
}
