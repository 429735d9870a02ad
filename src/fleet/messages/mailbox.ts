/**
 * The due messages of one entity. It receives them in order, and tries a failed one again before any later one.
 *
 * Each message is an update, which also deletes it. The updates of a batch are called together, so that they share a
 * commit. Each runs only if the one before it has succeeded, so a failure leaves no gap.
 */
import type { Runtime, Timer } from '../../base/runtime.js'
import { decodeMessageValue, encodeDiscardKey, encodeMessageKey, type MessageKey } from '../../format/fleet/message.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { Sendable } from '../../index.js'
import { MessageQueue, type MessageRef } from '../durable/message-queue.js'
import type { DurableSettings, NamedTurn, Turn } from '../durable/options.js'
import type { PendingMessage, PendingMessages } from '../durable/pending-messages.js'
import type { StateStore } from '../durable/state-store.js'
import { isApplied } from '../durable/update.js'
import type { Gate } from '../entities/gates.js'
import type { Handle } from '../entities/handle.js'
import { deletionOf } from './message-record.js'

/** How a mailbox reaches its entity. */
export interface Recipients {
  open(entity: EntityName): Promise<Handle<unknown>>
  /** Commits records for the entity, without starting it or loading its state. */
  commit(entity: EntityName, records: Sendable): Promise<unknown>
}

/** The context that the mailboxes of one partition share during one term. */
export interface MailboxContext extends Recipients {
  readonly runtime: Runtime
  readonly store: StateStore
  readonly partition: number
  readonly pending: PendingMessages
  readonly receive: DurableSettings['receive']
  readonly gate: Gate
  /** How many messages one batch may have now. */
  batchLimit(): number
  /** Called when `failure` has changed. */
  failureChanged(mailbox: Mailbox): void
  emptied(mailbox: Mailbox): void
  discarded(message: MessageKey): void
}

export interface MailboxFailure {
  readonly id: string
  readonly attempts: number
  readonly error: unknown
}

interface LoadedMessage {
  readonly message: PendingMessage
  readonly value: Uint8Array
}

/** The progress of one batch, which its updates share. */
interface Chain {
  /** The turns of the updates that have called `receive`. */
  readonly turns: Turn[]
  endsAt: number | undefined
}

/** The messages of a batch that may still be pending, in order. */
interface Leftovers {
  readonly left: readonly PendingMessage[]
  /** `isOfFirst` is set if the first of them has caused the failure. */
  readonly failure?: { readonly error: unknown; readonly isOfFirst: boolean }
}

const firstBatchSize = 16
/** A batch receives no further message after this long, because the entity's other updates wait for it. */
const batchMs = 100
const firstPauseMs = 100
const longestPauseMs = 30_000

export class Mailbox {
  readonly entity: EntityName
  /** Set from a failure until the next success. */
  failure: MailboxFailure | undefined
  readonly #context: MailboxContext
  readonly #queue = new MessageQueue()
  /** The messages that are being received. */
  #batch: readonly PendingMessage[] = []
  #batchSize = firstBatchSize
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
    // The messages that fall due in this tick then share a batch.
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
      for (const message of discards) this.#context.discarded(message)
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
    const { left, failure } = await this.#receive(batch).catch(
      (error: unknown): Leftovers => ({ left: batch, failure: { error, isOfFirst: false } }),
    )
    this.#requeue(left)
    if (left.length < batch.length) this.#setFailure(undefined)
    if (failure === undefined) this.#batchSize = Math.max(1, 2 * (batch.length - left.length))
    else if (failure.isOfFirst || batch.length === 1) this.#pauseAfter((left[0] ?? first).id, failure.error)
    // Any message of a failed write may be at fault. Those before it must not wait for it.
    else this.#batchSize = 1
  }

  #takeBatch(): readonly PendingMessage[] {
    const { pending, batchLimit } = this.#context
    const size = this.failure === undefined ? Math.min(this.#batchSize, batchLimit()) : 1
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
    for (const { ref } of messages) this.#queue.add(ref)
  }

  async #receive(batch: readonly PendingMessage[]): Promise<Leftovers> {
    const { store, partition, open, gate } = this.#context
    const handle = await open(this.entity)
    handle.paceBy(gate)
    try {
      // The handle may belong to a later term of the partition, which has a mailbox of its own.
      if (this.#isStopped) return { left: [] }
      const deadline = store.loadDeadline()
      // `newest` reads to the end first if an earlier owner, or a write of this member, may have deleted the message.
      const records = await Promise.all(batch.map(({ key }) => store.newest(partition, key, deadline)))
      const chain: Chain = { turns: [], endsAt: undefined }
      const messages = batch.flatMap((message, index) => {
        const value = records[index]?.value
        return value ? [{ message, value }] : []
      })
      const results = await Promise.allSettled(
        messages.map((one, index) => handle.update((state, turn) => this.#receiveOne(state, turn, one, chain, index))),
      )
      const index = results.findIndex(({ status }, at) => status === 'rejected' || at >= chain.turns.length)
      if (index < 0) return { left: [] }
      const [result, turn] = [results[index], chain.turns[index]]
      const left = messages.slice(index).map(({ message }) => message)
      if (result?.status !== 'rejected') return { left }
      return { left, failure: { error: result.reason, isOfFirst: turn !== undefined && !isApplied(turn) } }
    } finally {
      await handle.close()
    }
  }

  /** The function of a message's update. It passes on the result of `receive`, because `update` warns of a returned state. */
  #receiveOne(state: never, turn: NamedTurn, loaded: LoadedMessage, chain: Chain, index: number): unknown {
    const { runtime, store, partition, receive } = this.#context
    const before = chain.turns[index - 1]
    const isInOrder = index === 0 || (before !== undefined && isApplied(before))
    const isLate = chain.endsAt !== undefined && runtime.monotonicNow() >= chain.endsAt
    if (!isInOrder || isLate || this.#isStopped) return undefined
    chain.turns.push(turn)
    chain.endsAt ??= runtime.monotonicNow() + batchMs
    turn.send(deletionOf(store.topic, partition, [loaded.message.key]))
    return receive?.(state, decodeMessageValue(loaded.value) as never, turn)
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
