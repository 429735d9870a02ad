/**
 * The due messages of one entity. It receives them in order, and tries a failed one again before any later one.
 *
 * One update receives several messages and deletes them. So a failure undoes all of them, and leaves no gap.
 */
import type { Runtime, Timer } from '../../base/runtime.js'
import { decodeMessageValue, encodeDiscardKey, encodeMessageKey, type MessageKey } from '../../format/fleet/message.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { Sendable } from '../../index.js'
import { isThenable } from '../durable/encoding.js'
import { MessageQueue, type MessageRef } from '../durable/message-queue.js'
import type { DurableSettings, Turn } from '../durable/options.js'
import type { PendingMessage, PendingMessages } from '../durable/pending-messages.js'
import type { StateStore } from '../durable/state-store.js'
import type { Slices } from '../entities/gates.js'
import type { DurableEntity } from '../entities/handle.js'
import { deletionOf } from './message-record.js'

/** How a mailbox reaches its entity. */
export interface Recipients {
  open(entity: EntityName): Promise<DurableEntity<never, unknown>>
  /** Commits records for the entity, without starting it or loading its state. */
  commit(entity: EntityName, records: Sendable): Promise<unknown>
}

/** What the mailboxes of one partition share, for one term of it. */
export interface MailboxContext extends Recipients {
  readonly runtime: Runtime
  readonly store: StateStore
  readonly partition: number
  readonly pending: PendingMessages
  readonly receive: DurableSettings['receive']
  readonly slices: Slices
  /** How many messages one update may take now. */
  batchLimit(): number
  /** Called when `failure` has changed. */
  failureChanged(mailbox: Mailbox): void
  emptied(mailbox: Mailbox): void
}

export interface MailboxFailure {
  readonly id: string
  readonly attempts: number
  readonly error: unknown
}

interface LoadedMessage extends PendingMessage {
  /** Undefined if the message is no longer pending. */
  readonly value: Uint8Array | undefined
}

const firstBatchSize = 16
/** An update takes no further message after this long, because the entity's other updates wait for it. */
const batchMs = 20
const firstPauseMs = 100
const longestPauseMs = 30_000

export class Mailbox {
  readonly entity: EntityName
  /** Set from a failure until the next success. */
  failure: MailboxFailure | undefined
  readonly #context: MailboxContext
  readonly #queue = new MessageQueue()
  /** The messages of the running update. */
  #batch: readonly PendingMessage[] = []
  #batchSize = firstBatchSize
  /** The id of the message whose `receive` has not settled. If that hangs, the earlier messages fail through it. */
  #unsettled: string | undefined
  #discards: readonly MessageKey[] = []
  #pause: Timer | undefined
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

  add(ref: MessageRef): void {
    this.#queue.add(ref)
    if (this.#pause === undefined) void this.#run()
  }

  /** Deletes the message as soon as no update receives it. */
  discard(message: MessageKey): void {
    this.#discards = [...this.#discards, message]
    void this.#run()
  }

  /** Gives all that is left back to the partition's index. A running update ends with its handle. */
  stop(): void {
    this.#isStopped = true
    this.#pause?.cancel()
    this.#requeue(this.#batch)
    this.#context.pending.giveBack(this.#queue.drain(), this.#discards)
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    this.#pause?.cancel()
    this.#pause = undefined
    // The messages that fall due in this tick then share an update.
    await Promise.resolve()
    while (!this.#isStopped && this.#pause === undefined && this.#queue.size + this.#discards.length > 0) {
      await (this.#discards.length > 0 ? this.#deleteDiscarded() : this.#receiveBatch())
    }
    this.#isRunning = false
    if (!this.#isStopped && this.#pause === undefined) this.#context.emptied(this)
  }

  async #deleteDiscarded(): Promise<void> {
    const { store, partition, commit } = this.#context
    const discards = this.#discards
    const keys = discards.flatMap((message) => [encodeMessageKey(message), encodeDiscardKey(message)])
    try {
      await commit(this.entity, deletionOf(store.topic, partition, keys))
      this.#discards = this.#discards.slice(discards.length)
      if (discards.some(({ id }) => id === this.failure?.id)) this.#setFailure(undefined)
    } catch (error) {
      this.#pauseAfter(discards[0]?.id ?? '', error)
    }
  }

  async #receiveBatch(): Promise<void> {
    const batch = this.#takeBatch()
    const [first] = batch
    if (first === undefined) return this.#setFailure(undefined)
    this.#batch = batch
    try {
      const received = await this.#receive(batch)
      this.#requeue(batch.slice(received))
      this.#batchSize = 2 * received
      this.#setFailure(undefined)
    } catch (error) {
      this.#requeue(batch)
      // Any of the messages may be at fault. Those before it must not wait for it.
      this.#batchSize = 1
      if (batch.length === 1) this.#pauseAfter(this.#unsettled ?? first.id, error)
    }
  }

  #takeBatch(): readonly PendingMessage[] {
    const { pending, batchLimit } = this.#context
    const size = Math.min(this.#batchSize, batchLimit())
    const batch: PendingMessage[] = []
    while (batch.length < size) {
      const ref = this.#queue.earliest.take()
      if (ref === undefined) break
      const message = pending.find(ref)
      if (message !== undefined) batch.push(message)
    }
    return batch
  }

  #requeue(messages: readonly PendingMessage[]): void {
    this.#batch = []
    for (const { ref } of messages) this.#queue.add(ref)
  }

  /** Resolves with how many of the messages are no longer pending, which is at least 1 unless the mailbox has stopped. */
  async #receive(batch: readonly PendingMessage[]): Promise<number> {
    const { store, partition, open } = this.#context
    const handle = await open(this.entity)
    try {
      // The handle may belong to a later term of the partition, which has a mailbox of its own.
      if (this.#isStopped) return batch.length
      const deadline = store.loadDeadline()
      // `newest` reads to the end first if an earlier owner, or a write of this member, may have deleted the message.
      const load = async (message: PendingMessage): Promise<LoadedMessage> => ({
        ...message,
        value: (await store.newest(partition, message.key, deadline))?.value ?? undefined,
      })
      const messages = await Promise.all(batch.map(load))
      if (messages.every(({ value }) => value === undefined)) return batch.length
      const progress = { received: 0 }
      await handle.update((state, turn) => this.#receiveInTurn(state, turn, messages, progress))
      return progress.received
    } finally {
      await handle.close()
    }
  }

  /** Returns a promise only if it has to wait. It passes on the last result, because `update` warns of a returned state. */
  #receiveInTurn(
    state: never,
    turn: Turn,
    messages: readonly LoadedMessage[],
    progress: { received: number },
  ): unknown {
    const { runtime, store, partition, receive, slices } = this.#context
    const pause = slices.pause(0)
    if (pause !== undefined) {
      return pause.then(() => (this.#isStopped ? undefined : this.#receiveInTurn(state, turn, messages, progress)))
    }
    const endsAt = runtime.monotonicNow() + batchMs
    const keys: Uint8Array[] = []
    const goOn = (lastResult: unknown): unknown => {
      let result = lastResult
      for (let next = messages[progress.received]; next !== undefined; next = messages[progress.received]) {
        if (keys.length > 0 && runtime.monotonicNow() >= endsAt) break
        progress.received += 1
        if (next.value === undefined) continue
        keys.push(next.key)
        result = receive?.(state, decodeMessageValue(next.value) as never, turn)
        if (isThenable(result)) return this.#settled(next, result).then(goOn)
      }
      turn.send(deletionOf(store.topic, partition, keys))
      return result
    }
    return goOn(undefined)
  }

  async #settled({ id }: PendingMessage, result: unknown): Promise<unknown> {
    this.#unsettled = id
    try {
      return await result
    } finally {
      if (this.#unsettled === id) this.#unsettled = undefined
    }
  }

  #pauseAfter(id: string, error: unknown): void {
    if (this.#isStopped) return
    const { runtime } = this.#context
    const attempts = this.failure?.id === id ? this.failure.attempts + 1 : 1
    const ceiling = Math.min(firstPauseMs * 2 ** (attempts - 1), longestPauseMs)
    this.#pause = runtime.setTimer((ceiling * (1 + runtime.random())) / 2, () => void this.#run())
    this.#setFailure({ id, attempts, error })
  }

  #setFailure(failure: MailboxFailure | undefined): void {
    if (failure === this.failure || this.#isStopped) return
    this.failure = failure
    this.#context.failureChanged(this)
  }
}
