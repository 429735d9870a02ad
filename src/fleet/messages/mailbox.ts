/** The due messages of one entity. It receives them in order, and tries a failed one again before any later one. */
import type { Timer } from '../../base/runtime.js'
import { utf8 } from '../../format/bytes.js'
import { type Attempts, encodeAttemptsKey, isStuck, noAttempts } from '../../format/fleet/attempts.js'
import type { DiscardOutcome, MessageKey } from '../../format/fleet/message.js'
import type { EntityName } from '../../format/fleet/names.js'
import { backoffMs } from '../../kafka/requests/retry.js'
import { isThenable } from '../durable/encoding.js'
import { MessageQueue, type MessageRef, type RefVisitor } from '../durable/message-queue.js'
import type { DurableSettings } from '../durable/options.js'
import type { PendingMessage } from '../durable/pending-messages.js'
import { mailboxRecords } from '../durable/state-records.js'
import { type AnnouncingContext, attemptAnnounced } from './announced-attempt.js'
import { afterFailure, isOfOutage, isSuspect, mayShareAttempt } from './attempt-rules.js'
import { type BatchFailure, type BatchResult, receiveBatch } from './batch.js'
import type { Thrown } from './bulk-entity.js'
import { discardMessage, type Recipients } from './discarding.js'
import { type LoadedMessage, type LoadingContext, loadMessages } from './message-loading.js'
import type { Search, Trial } from './search.js'
import type { SlotHolder, SlotQueue, Slots } from './slots.js'

/** The context that the mailboxes of one partition share during one term. */
export interface MailboxContext extends LoadingContext, Recipients, AnnouncingContext {
  readonly search: Search
  readonly slots: Slots
  readonly receive: DurableSettings['receive']
  brokerNow(): number
  /** Called when `failure` has changed. `error` is set if an attempt has just failed in this process. */
  failureChanged(mailbox: Mailbox, error?: unknown): void
  /** Called before each attempt of a suspect. */
  suspected(): void
  emptied(mailbox: Mailbox): void
  discardEnded(message: MessageKey, outcome: DiscardOutcome): void
}

/** A failure keeps only the text of its error, because thousands of entities may fail. */
export interface MailboxFailure {
  readonly id: string
  readonly attempts: Attempts
}

/** The mailbox goes on when it has got a slot from this queue, which it joins after the pause. */
interface Wait {
  readonly queue: SlotQueue
  readonly pauseMs?: number
}

const firstBatchSize = 16
/** After a death, each message of the sole suspect's batch has to run alone. */
const maxSuspectsInBatch = 16
/** A `receive` that is pending for so long is not quick. */
const quickMs = 10
const maxStaleTimers = 32
const pauses = { firstMs: 100, longestMs: 30_000 }
/** A message that is held back is looked at again after this long, because the broker's clock may be set meanwhile. */
const longestTimerMs = 600_000

export class Mailbox implements SlotHolder {
  readonly entity: EntityName
  /** Set from a failure until the next success. */
  failure: MailboxFailure | undefined
  bytes = 0
  readonly #context: MailboxContext
  readonly #queue = new MessageQueue()
  /** The messages that are being received. */
  #batch: readonly PendingMessage[] = []
  /** When the batch was taken, by the brokers' clock. */
  #batchTakenAt = 0
  /** The partition's count of erasures when the batch was taken. */
  #batchErasures = 0
  #batchSize = firstBatchSize
  /** How many timers were left when the stale ones were last dropped. */
  #timersKept = 0
  /** The failure of the attempt that the next message has had in bulk. */
  #thrown: Thrown | undefined
  /** Set while the next message is a suspect, which waits for its attempt or has it. */
  #suspect: { readonly id: string; readonly trial: Trial } | undefined
  #discards: readonly MessageKey[] = []
  #wait: Timer | undefined
  #isRunning = false
  #isStopped = false

  constructor(context: MailboxContext, entity: EntityName) {
    this.#context = context
    this.entity = entity
  }

  /** Infinite if the mailbox has no message. */
  get earliestDueAt(): number {
    return Math.min(this.#batch[0]?.ref.dueAt ?? Number.POSITIVE_INFINITY, this.#queue.earliest.firstDueAt)
  }

  get hasSuspect(): boolean {
    return this.#suspect !== undefined
  }

  /** How long the next message has waited for its attempt. A `receive` that fails or hangs is no backlog. */
  lagMsAt(now: number): number {
    if (this.failure !== undefined) return 0
    return (this.#batch.length > 0 ? this.#batchTakenAt : now) - this.earliestDueAt
  }

  walk(visit: RefVisitor): void {
    for (const { ref } of this.#batch) visit(ref)
    this.#queue.walk(visit)
  }

  add(ref: MessageRef): void {
    this.#queue.add(ref)
    this.#dropStaleTimers()
    if (this.#wait === undefined && !this.hasSuspect) this.resume()
  }

  /** Call it before the messages are added. */
  noteThrown(thrown: Thrown | undefined): void {
    this.#thrown = thrown
  }

  /** Carries out the request to discard the message as soon as no update receives it. */
  discard(message: MessageKey): void {
    this.#discards = [...this.#discards, message]
    this.resume()
  }

  resume(): void {
    if (!this.#isRunning) void this.#run()
  }

  /** Gives all that is left back to the partition's index. A running update ends with its handle. */
  stop(): void {
    this.#isStopped = true
    this.#wait?.cancel()
    this.#endTrial()
    this.#requeue(this.#batch)
    this.#context.pending.giveBack(this.#queue.drain(), this.#discards)
  }

  /** While a named timer waits here, each write of the entity's timers brings a new reference to them. */
  #dropStaleTimers(): void {
    const { timers } = this.#queue
    if (timers.size <= 2 * this.#timersKept + maxStaleTimers) return
    timers.keepOnly((ref) => this.#context.pending.find(ref) !== undefined)
    this.#timersKept = timers.size
  }

  async #run(): Promise<void> {
    const { slots, emptied } = this.#context
    this.#isRunning = true
    this.#wait?.cancel()
    this.#wait = undefined
    slots.take(this)
    // The messages that fall due in this tick then share a batch.
    await Promise.resolve()
    let wait: Wait | undefined
    while (!this.#isStopped && wait === undefined && this.#queue.size + this.#discards.length > 0) {
      if (this.#discards.length > 0) wait = await this.#deleteDiscarded()
      else {
        wait = await this.#receiveNext()
        // A request that has come meanwhile must not wait for a pause, which may take hours.
        if (this.#discards.length > 0) wait = undefined
      }
    }
    this.#isRunning = false
    if (this.#isStopped) return
    if (wait === undefined || wait.pauseMs !== undefined) this.#endTrial()
    slots.release(this)
    if (wait === undefined) emptied(this)
    else this.#beginWait(wait)
  }

  #beginWait({ queue, pauseMs }: Wait): void {
    const { runtime, slots } = this.#context
    const state = this.#suspect?.trial.state
    if (pauseMs !== undefined) this.#wait = runtime.setTimer(pauseMs, () => this.#beginWait({ queue }))
    else if (state === 'alone') this.resume()
    else if (state !== 'waiting') this.#wait = slots.enqueue(this, queue)
  }

  /** The place of the next message in the search. Undefined if that message is no suspect. */
  #trialOf({ id }: MessageKey, attempts: Attempts): Trial | undefined {
    if (this.#suspect?.id !== id) this.#endTrial()
    if (!isSuspect(attempts)) return undefined
    const admitted = (): void => (this.#isRunning ? undefined : this.#beginWait({ queue: 'turn' }))
    this.#suspect ??= { id, trial: this.#context.search.join(attempts, admitted) }
    return this.#suspect.trial
  }

  #endTrial(): void {
    this.#suspect?.trial.end()
    this.#suspect = undefined
  }

  get #mustStandBack(): boolean {
    return this.#context.search.stopsOthers && this.#suspect?.trial.state !== 'alone'
  }

  async #deleteDiscarded(): Promise<Wait | undefined> {
    const [message] = this.#discards
    if (message === undefined) return undefined
    const { attempts, discardEnded } = this.#context
    try {
      const outcome = await discardMessage(this.#context, message, () => this.#isStopped)
      this.#discards = this.#discards.slice(1)
      if (outcome === 'pending') return undefined
      if (outcome !== 'gone') discardEnded(message, outcome)
      attempts.forget(message.id)
      if (message.id === this.failure?.id) this.#setFailure(undefined)
      return undefined
    } catch (error) {
      const before = this.failure?.id === message.id ? this.failure.attempts : noAttempts
      return this.#pauseAfter({ id: message.id, attempts: afterFailure(before, error, false) }, error)
    }
  }

  async #receiveNext(): Promise<Wait | undefined> {
    const { slots } = this.#context
    if (this.#mustStandBack) return { queue: 'turn' }
    slots.take(this)
    const size = this.failure === undefined ? Math.min(this.#batchSize, slots.batchLimit) : 1
    const taken = this.#takeBatch(size)
    this.#batch = taken
    this.#batchTakenAt = this.#context.brokerNow()
    this.#batchErasures = this.#context.pending.erasures
    try {
      const loaded = await this.#load(taken, size)
      return this.#isStopped ? undefined : await this.#receiveLoaded(loaded)
    } catch (error) {
      return await this.#afterFailure({ error, isOfFirst: false, isCaused: false })
    } finally {
      this.#requeue(this.#batch)
    }
  }

  #takeBatch(size: number): readonly PendingMessage[] {
    const { pending } = this.#context
    const batch: PendingMessage[] = []
    while (batch.length < size) {
      const ref = this.#queue.earliest.take()
      if (ref === undefined) break
      const message = pending.find(ref)
      if (message !== undefined && ref.offset !== batch.at(-1)?.ref.offset) batch.push(message)
    }
    return batch
  }

  #requeue(messages: readonly PendingMessage[]): void {
    this.#batch = []
    for (const ref of new Set(messages.map((message) => message.ref))) this.#queue.add(ref)
  }

  /** Returns at most `size` messages that are still pending, with their values. It loads their attempts too. */
  async #load(batch: readonly PendingMessage[], size: number): Promise<readonly LoadedMessage[]> {
    const { attempts } = this.#context
    const all = await loadMessages(this.#context, this.entity, batch, this.#queue.timers)
    if (this.#isStopped) return []
    const loaded = all.slice(0, size)
    this.#requeue(all.slice(size).filter(({ ref }) => !loaded.some((one) => one.ref === ref)))
    this.#batch = loaded
    const loading = attempts.load(loaded)
    if (loading !== undefined) await loading
    return loaded
  }

  /** Leaves the messages that may still be pending in `#batch`. */
  async #receiveLoaded(loaded: readonly LoadedMessage[]): Promise<Wait | undefined> {
    const { attempts: log, slots, brokerNow } = this.#context
    // All bodies of the batch stay in memory, also while the entity's `start` hangs.
    this.bytes = loaded.reduce((sum, { value }) => sum + (value?.length ?? 0), 0)
    const [first] = loaded
    const thrown = this.#thrown
    this.#thrown = undefined
    if (first === undefined) return void this.#setFailure(undefined)
    if (thrown?.id === first.id) {
      return await this.#afterFailure({ error: thrown.error, isOfFirst: true, isCaused: !isOfOutage(thrown.error) })
    }
    const attempts = log.of(first)
    if (attempts.failures > 0 && this.failure?.id !== first.id) this.#setFailure({ id: first.id, attempts })
    const heldMs = attempts.retryAt === undefined ? 0 : attempts.retryAt - brokerNow()
    if (heldMs > 0) return { queue: 'turn', pauseMs: Math.min(heldMs, longestTimerMs) }
    const trial = this.#trialOf(first, attempts)
    if (trial?.state === 'waiting' || this.#mustStandBack) return { queue: 'turn' }
    if (trial !== undefined) this.#context.suspected()
    const most = trial === undefined ? loaded.length : maxSuspectsInBatch
    const firstApart = loaded.findIndex((one, at) => at >= most || !mayShareAttempt(attempts, log.of(one)))
    const batch = firstApart < 0 ? loaded : loaded.slice(0, Math.max(1, firstApart))
    const { received, failure } = await attemptAnnounced(this.#context, batch, trial, () =>
      this.#receive(batch, attempts),
    )
    if (this.#isStopped) return undefined
    this.#batch = loaded.slice(received)
    if (received > 0 && this.failure !== undefined) slots.retrySucceeded()
    if (received > 0) this.#setFailure(undefined)
    if (failure !== undefined) return await this.#afterFailure(failure, batch.length)
    this.#endTrial()
    this.#batchSize = Math.max(1, 2 * received)
    return undefined
  }

  async #receive(batch: readonly LoadedMessage[], { failures, caused }: Attempts): Promise<BatchResult> {
    const { runtime, store, partition, pending, open, attempts, slots } = this.#context
    if (this.#isStopped) return { received: 0 }
    const handle = await open(this.entity)
    // `open` waits for an erasure of the entity, which may have deleted these messages. They would bring the entity back.
    if (pending.erasures !== this.#batchErasures) {
      await handle.close()
      return { received: 0 }
    }
    handle.deliver({ attempt: caused + 1, commitsAlone: failures > 0 })
    const deliveries = batch.map((message) => {
      // The term may end before the index has the tombstone.
      pending.noteDeleted(message.ref.offset, message.ref.dueAt)
      const tombstones = message.isNamed ? [] : [{ key: message.key, value: null }]
      if (attempts.mayHaveRecord(message)) tombstones.push({ key: utf8(encodeAttemptsKey(message)), value: null })
      const deletion = tombstones.length > 0 ? mailboxRecords(store.topic, partition, tombstones) : undefined
      return { value: message.value ?? message.id, deletion }
    })
    try {
      // The handle may belong to a later term of the partition, which has a mailbox of its own.
      if (this.#isStopped) return { received: 0 }
      const result = await receiveBatch(handle, deliveries, {
        runtime,
        receive: this.#watchedReceive(),
        stateTopic: store.topic,
        isStopped: () => this.#isStopped,
        began: (bytes) => {
          this.bytes = Math.max(this.bytes, bytes)
          slots.noteBytes(bytes)
        },
      })
      for (const { id } of batch.slice(0, result.received)) attempts.forget(id)
      return result
    } finally {
      await handle.close()
    }
  }

  /** Tells the search if a suspect's `receive` is not quick. */
  #watchedReceive(): DurableSettings['receive'] {
    const { runtime, receive } = this.#context
    const trial = this.#suspect?.trial
    if (trial === undefined) return receive
    return (state, body, turn) => {
      const result = receive?.(state, body, turn)
      if (!isThenable(result)) return result
      const timer = runtime.setTimer(quickMs, trial.noteSlow)
      return Promise.resolve(result).finally(() => timer.cancel())
    }
  }

  async #afterFailure(failure: BatchFailure, size = this.#batch.length): Promise<Wait | undefined> {
    const { attempts: log } = this.#context
    const [message] = this.#batch
    if (message === undefined || this.#isStopped) return undefined
    if (!failure.isOfFirst && size > 1) {
      // Any message of a failed write may be at fault. Those before it must not wait for it.
      this.#batchSize = 1
      return undefined
    }
    const { error, isCaused } = failure
    // Counts that could not be loaded must not be replaced by lower ones. Unread named timers have no id of their own.
    const isLoaded = log.isLoaded(message) && (!message.isNamed || 'value' in message)
    const before = !isLoaded && this.failure?.id === message.id ? this.failure.attempts : log.of(message)
    const attempts = afterFailure(before, error, isCaused)
    const wait = this.#pauseAfter({ id: message.id, attempts }, error)
    if (isLoaded && (isCaused || isStuck(attempts) || isSuspect(attempts))) await log.store(message, attempts)
    else if (isLoaded) log.note(message, attempts)
    return wait
  }

  #pauseAfter(failure: MailboxFailure, error: unknown): Wait {
    const { attempts } = failure
    this.#setFailure(failure, error)
    const pauseMs = backoffMs(this.#context.runtime, attempts.failures - 1, pauses)
    return { queue: isStuck(attempts) ? 'stuck' : 'retry', pauseMs }
  }

  #setFailure(failure: MailboxFailure | undefined, error?: unknown): void {
    if (failure === this.failure || this.#isStopped) return
    this.failure = failure
    this.#context.failureChanged(this, error)
  }
}
