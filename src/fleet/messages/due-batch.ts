/**
 * Receives several messages of one entity. Each is an update, which also deletes it.
 *
 * The updates are called together, so that they share a commit. Each runs only if the one before it has succeeded, so a
 * failure leaves no gap.
 */
import { type Runtime, wallNow } from '../../base/runtime.js'
import { bytesOfSends, noStamp } from '../../client/internals.js'
import { utf8 } from '../../format/bytes.js'
import { type Attempts, encodeAttemptsKey, type PolicyProgress } from '../../format/fleet/attempts.js'
import { decodeMessageValue } from '../../format/fleet/message.js'
import type { StoredTimer } from '../../format/fleet/timers.js'
import type { DurableSettings, EntityTurn } from '../durable/options.js'
import { isThenable } from '../durable/turns/encoding.js'
import { mailboxTombstone } from '../durable/turns/state-records.js'
import { UpdateTurn } from '../durable/turns/turn.js'
import type { Delivery, Update } from '../durable/turns/update.js'
import type { Handle } from '../serving/handle.js'
import { isOfOutage, isOfRecords } from './attempt-rules.js'
import type { MessageHealth } from './message-health.js'
import type { LoadedMessage, LoadingContext } from './message-loading.js'
import { isExhausted } from './retry-policy.js'
import type { Trial } from './search.js'
import type { SlotHolder, Slots } from './slots.js'

export interface BatchContext extends LoadingContext {
  readonly runtime: Runtime
  readonly receive: DurableSettings['receive']
  readonly retry: DurableSettings['retry']
  readonly slots: Slots
  readonly health: MessageHealth
}

export interface BatchOwner extends SlotHolder {
  readonly isClosed: boolean
  /** The inbox's count of `runs` at its last message, and that message's id. */
  lastRun: number
  lastRunId: string | undefined
  /** Set if its last method left no time for another. Each message that is lent in vain costs a copy of the state. */
  isSlow: boolean
  /** How many batches in a row have ended for a named timer that was due no later than their first message. */
  standstills: number
  /** Set if the messages are suspects. */
  readonly trial: Trial | undefined
}

export interface BatchResult {
  /** So many messages from the first on are committed. The others may still be pending. */
  readonly received: number
  readonly failure?: BatchFailure
  /** Set if the first message that is left has postponed itself. */
  readonly postponedUntil?: number
}

export interface BatchFailure {
  readonly error: unknown
  /** The first message that is left has failed before its write. After a failed write, any of them may be at fault. */
  readonly isOfFirst: boolean
  /** The first message that is left is certain to be the cause. */
  readonly isCaused: boolean
  readonly hasNewIds?: boolean | undefined
}

/** A batch ends when its methods have run for this long, because the entity's other updates wait for it. */
const batchMs = 100
/** A `receive` that is pending for so long is not quick. */
const quickMs = 10
/** A named timer whose due time does not advance holds up the later messages for at most so many batches. */
const maxStandstills = 16

export class DueBatch implements Delivery {
  readonly attempt: number
  readonly round: number
  readonly commitsAlone: boolean
  readonly #context: BatchContext
  readonly #owner: BatchOwner
  readonly #messages: readonly LoadedMessage[]
  /** Set if the batch gives its one message up. */
  readonly #exhausted: PolicyProgress | undefined
  /** How many updates have called `receive`, and the last of them. */
  #calls = 0
  #last: Update | undefined
  #returns = 0
  /** The size of the state and the body of the last call. */
  #givenBytes = 0
  #sentBytes = 0
  #beganAt = 0
  #methodsMs = 0
  #firstRejected: { readonly index: number; readonly error: unknown } | undefined

  constructor(context: BatchContext, owner: BatchOwner, messages: readonly LoadedMessage[], before: Attempts) {
    this.attempt = before.caused + 1
    this.round = before.caused - (before.cutOff ?? 0) + (before.postponed?.count ?? 0)
    this.commitsAlone = before.failures > 0
    this.#context = context
    this.#owner = owner
    this.#messages = messages
    this.#exhausted = isExhausted(context.retry, before) ? before.policy : undefined
  }

  /** Ends the handle when all updates have settled. Never rejects. */
  run(handle: Handle<unknown>): Promise<BatchResult> {
    this.#owner.isReceiving = true
    return new Promise((resolve) => {
      let unsettled = this.#messages.length
      const settled = (): void => {
        if (--unsettled > 0) return
        const result = this.#result()
        // The end of the handle may end the partition's term, which withdraws the announcements that are left.
        for (const { id } of this.#messages.slice(0, result.received)) this.#context.attempts.forget(id)
        const [last, message] = [this.#last, this.#messages[this.#calls - 1]]
        const runsAgain = last?.fault !== undefined || result.postponedUntil !== undefined
        // A mailbox that a handover has closed stores no failure or pause, but the next owner needs the new inner ids.
        if (this.#owner.isClosed && message && runsAgain && last?.method?.hasCompensated(last.fault?.error))
          this.#context.attempts.renewIds(message)
        this.#owner.isSlow = this.#calls === 1 && this.#methodsMs >= (last?.holdsMessages ? quickMs : batchMs)
        if (last?.fault && last.signal.aborted) this.#context.health.trackTimeout()
        // A method that has timed out never returns, and its failure has yet to be stored.
        this.#context.slots.trackWriting(this.#owner, this.#methodsMs / Math.max(1, this.#calls))
        handle.end('its messages are processed')
        resolve(result)
      }
      this.#messages.forEach((message, index) => {
        const answer = handle.deliver(
          this,
          (state, turn) => this.#mayReceive(index, message, turn) && this.#receive(message, state, turn),
        )
        answer.then(settled, (error: unknown) => {
          if (index <= (this.#firstRejected?.index ?? index)) this.#firstRejected = { index, error }
          settled()
        })
      })
    })
  }

  takesState(bytes: number): boolean {
    const { slots } = this.#context
    // A suspect must run, because its attempt is announced.
    const isTaken = this.#owner.trial !== undefined || !slots.isOverdrawnFor(this.#owner)
    if (isTaken) slots.hold(this.#owner, bytes)
    return isTaken
  }

  returned(): void {
    if (this.#returns < this.#calls) this.#trackReturn()
    if (++this.#returns === this.#messages.length)
      this.#context.slots.trackWriting(this.#owner, this.#methodsMs / Math.max(1, this.#calls))
  }

  /** A method may write far more than it was given. */
  #trackReturn(): void {
    const { runtime, slots } = this.#context
    this.#methodsMs += runtime.monotonicNow() - this.#beganAt
    if (this.#last === undefined) return
    const { stateBytes, sends } = this.#last
    const sentBytes = bytesOfSends(sends, noStamp)
    if (stateBytes + sentBytes > 2 * this.#givenBytes) slots.trackBytes(this.#owner, stateBytes + sentBytes)
    this.#sentBytes += sentBytes
    slots.hold(this.#owner, stateBytes + this.#sentBytes)
  }

  #mayReceive(index: number, message: LoadedMessage, turn: EntityTurn): boolean {
    if (index !== this.#calls || this.#last?.isApplied === false || this.#owner.isClosed) return false
    if (this.#last?.holdsMessages === true) return false
    // A suspect must run, because its attempt is announced, and a later death would count against it.
    if (message.ref.isTimer && this.#owner.trial === undefined && this.#yields(index, message, turn)) return false
    this.#beganAt = this.#context.runtime.monotonicNow()
    return this.#methodsMs < batchMs
  }

  /**
   * Whether the batch ends before this timer, so that the rest is loaded again behind an earlier named timer. A timer
   * whose due time advances passes this one in the end. One that stands still would starve all messages behind it.
   */
  #yields(index: number, message: LoadedMessage, turn: EntityTurn): boolean {
    const timers = UpdateTurn.timersOf(turn)
    const isBehind = wouldOvertake(message, timers)
    if (index === 0) return isBehind
    const standsStill = timers[0] !== undefined && timers[0].dueAt <= (this.#messages[0] ?? message).ref.dueAt
    if (standsStill) return isBehind && ++this.#owner.standstills <= maxStandstills
    if (!isBehind) this.#owner.standstills = 0
    return isBehind
  }

  /** The result of `receive` is passed on, because an update warns of a returned state. */
  #receive(message: LoadedMessage, state: never, turn: EntityTurn): unknown {
    const { runtime, receive, retry, slots, attempts } = this.#context
    const update = UpdateTurn.updateOf(turn)
    this.#calls += 1
    this.#last = update
    // Only an entity's first message can have run at an earlier owner. A later round has other derived ids.
    const isFirst = this.#owner.lastRun === 0
    update.ageOfCall = (id, isOwnId) =>
      attempts.ageOfCall(message, id, isFirst && (this.round === 0 || (isOwnId && this.attempt > 1)))
    this.#owner.lastRun = ++this.#context.inbox.runs
    this.#owner.lastRunId = update.messageId = message.id
    const stored = message.value ?? UpdateTurn.takeTimer(turn, message.id)?.body
    this.#givenBytes = update.stateBytes + (stored?.length ?? 0)
    slots.trackBytes(this.#owner, this.#givenBytes)
    this.#delete(message, update)
    // An earlier update has cancelled or replaced the named timer.
    if (stored === undefined) return undefined
    const body: unknown = typeof stored === 'string' ? JSON.parse(stored) : decodeMessageValue(stored)
    const failed = this.#exhausted && {
      body: body as never,
      attempts: this.#exhausted.step,
      error: this.#exhausted.error,
      ...(this.#exhausted.reason && { reason: this.#exhausted.reason }),
    }
    const result: unknown = failed
      ? retry?.giveUp?.(state, failed, turn as never)
      : receive?.(state, body as never, turn as never)
    const { trial } = this.#owner
    if (trial === undefined || !isThenable(result)) return result
    const timer = runtime.setTimer(quickMs, trial.trackSlow)
    return Promise.resolve(result).finally(() => timer.cancel())
  }

  #delete(message: LoadedMessage, update: Update): void {
    const { runtime, store, partition, inbox, attempts } = this.#context
    const add = (key: Uint8Array): void =>
      update.addSend(mailboxTombstone(store.topic, partition, key, wallNow(runtime)))
    if (!message.isNamed) add(message.key)
    if (attempts.mayHaveRecord(message)) add(utf8(encodeAttemptsKey(message)))
    // The term may end before the index has the tombstone.
    inbox.trackDeleted(message.ref.offset, message.ref.dueAt)
  }

  #result(): BatchResult {
    const calls = this.#calls
    const postponedUntil = this.#last?.postponesUntil
    if (postponedUntil !== undefined && (this.#firstRejected?.index ?? calls) >= calls)
      return { received: calls - 1, postponedUntil }
    if (this.#firstRejected === undefined || this.#firstRejected.index > calls) return { received: calls }
    const { index: received, error } = this.#firstRejected
    const isOfFirst = received === calls - 1 && this.#last?.isApplied === false
    const fault = this.#last?.fault
    const sequel = isOfFirst && fault?.error === error ? this.#last?.method?.sequel : undefined
    const isCaused = isOfFirst
      ? fault !== undefined && Object.is(fault.error, error) && (sequel?.usesAttempt ?? !isOfOutage(error))
      : calls === 1 && this.#messages.length === 1 && isOfRecords(error, this.#context.store.ownTopics)
    return { received, failure: { error, isOfFirst, isCaused, hasNewIds: sequel?.hasNewIds } }
  }
}

/** Whether a turn has set an earlier timer that was not committed when the batch was loaded. */
function wouldOvertake({ ref, isNamed, id }: LoadedMessage, timers: readonly StoredTimer[]): boolean {
  const dueAt = isNamed ? timers.find((timer) => timer.id === id)?.dueAt : ref.dueAt
  return dueAt !== undefined && timers[0] !== undefined && timers[0].dueAt < dueAt
}
