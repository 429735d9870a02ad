/** Hands the due messages of a member's partitions to the mailboxes of their entities, a bounded number at a time. */
import { thrownMessage } from '../../base/errors.js'
import { inNoCallersContext } from '../../base/reentrancy.js'
import { nextTurnOf, type Runtime, type Timer } from '../../base/runtime.js'
import type { MessageStats } from '../../client/internals.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { Diagnostics } from '../../telemetry/diagnostics.js'
import type { DurableSettings } from '../durable/options.js'
import type { StateStore } from '../durable/state-store.js'
import { Slices } from '../entities/gates.js'
import type { Membership } from '../member/membership.js'
import { Mailbox, type MailboxContext, type MailboxFailure, type Recipients } from './mailbox.js'

export interface ReceiverOptions extends Recipients {
  readonly membership: Pick<Membership, 'fleet' | 'brokerNow'>
  readonly runtime: Runtime
  readonly store: StateStore
  readonly receive: DurableSettings['receive']
  readonly diagnostics: Pick<Diagnostics, 'warn' | 'alert'>
}

interface OwnedPartition extends MailboxContext {
  readonly mailboxes: Map<EntityName, Mailbox>
}

/** The most entities that receive at a time. Their batches have about as many messages in all, which limits the wait of an `update`. */
const maxReceiving = 512
/** Further entities with a failing message count as receiving, so that memory stays bounded if all fail. */
const maxFailing = 10_000
/** Messages that lie together in a partition share their Fetch and their transaction marker. */
const stepsPerPartition = 128
const stepsPerTurn = 4_096
/** One Fetch brings the messages of hundreds of entities. After this long the rest wait, so that the lease is renewed. */
const sliceMs = 200
/** The member looks at its timers at least this often, because the broker's clock may be set meanwhile. */
const longestSleepMs = 10_000
/** Health names a message after so many failures. One or two are usually caused by Kafka, and pass. */
const attemptsUntilReport = 3
/** Kafka ends the transaction of a crashed sender sooner, unless its lease is as long. */
const longestHoldMs = 60_000
const maxNamed = 10

export class Receiver {
  readonly #options: ReceiverOptions
  /** The partition that has waited longest for its turn comes first. */
  readonly #partitions = new Map<number, OwnedPartition>()
  /** The mailboxes whose next message has failed, in the order of their first failures. */
  readonly #failing = new Set<Mailbox>()
  readonly #slices: Slices
  #mailboxes = 0
  #timer: Timer | undefined
  #isRoundQueued = false

  constructor(options: ReceiverOptions) {
    this.#options = options
    this.#slices = new Slices(options.runtime, sliceMs)
  }

  get problem(): string | undefined {
    const [stuck] = this.#stuck
    if (stuck?.failure !== undefined) {
      const isFull = this.#failing.size >= maxFailing + maxReceiving
      const ofAll = isFull ? `${this.#failing.size} entities have a failing message, so no other entity receives. ` : ''
      return ofAll + this.#explain(stuck.entity, stuck.failure)
    }
    const pending = this.#options.receive === undefined ? this.#pending : 0
    return pending === 0
      ? this.#longHold
      : `Nobody receives the pending messages of this member's partitions (${pending}); set durable.receive`
  }

  get stats(): MessageStats {
    let earliest = Number.POSITIVE_INFINITY
    for (const { pending, mailboxes } of this.#indexed) {
      earliest = Math.min(earliest, pending.earliestDueAt)
      for (const { earliestDueAt } of mailboxes.values()) earliest = Math.min(earliest, earliestDueAt)
    }
    const stuck = this.#stuck
    return {
      pending: this.#pending,
      overdueMs: Math.max(0, this.#options.membership.brokerNow() - earliest),
      stuck: stuck.length,
      stuckEntities: stuck.slice(0, maxNamed).map(({ entity }) => entity),
    }
  }

  /** Call it when the entities of the partition can be opened. */
  start(partition: number): void {
    const { runtime, store, receive, open, commit, diagnostics, membership } = this.#options
    const pending = store.messagesOf(partition)
    if (pending === undefined) return
    const mailboxes = new Map<EntityName, Mailbox>()
    this.#partitions.set(partition, {
      ...{ runtime, store, receive, open, commit, partition, pending, mailboxes },
      gate: { pause: () => this.#slices.pause(0) },
      batchLimit: () => Math.ceil(maxReceiving / Math.max(1, this.#receiving)),
      failureChanged: (mailbox) => this.#noteFailure(mailbox),
      discarded: ({ entity, id }) =>
        diagnostics.warn(
          { fleet: membership.fleet, entity },
          `The message ${id} to '${entity}' is discarded, as an operator has asked`,
        ),
      emptied: (mailbox) => {
        mailboxes.delete(mailbox.entity)
        this.#forget(mailbox)
      },
    })
    pending.onChange = () => this.wake()
    this.wake()
  }

  stop(partition: number): void {
    const owned = this.#partitions.get(partition)
    if (owned === undefined) return
    this.#partitions.delete(partition)
    owned.pending.onChange = undefined
    for (const mailbox of owned.mailboxes.values()) {
      mailbox.stop()
      this.#forget(mailbox)
    }
    if (this.#partitions.size === 0) this.#timer?.cancel()
  }

  close(): void {
    for (const partition of this.#partitions.keys()) this.stop(partition)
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

  get #receiving(): number {
    return this.#mailboxes - Math.min(this.#failing.size, maxFailing)
  }

  /** While a partition is read from its start, a message's tombstone may be yet to come. */
  get #indexed(): readonly OwnedPartition[] {
    return [...this.#partitions.values()].filter(({ store, partition }) => store.isIndexed(partition))
  }

  get #pending(): number {
    return this.#indexed.reduce((sum, { pending }) => sum + pending.count, 0)
  }

  get #stuck(): readonly Mailbox[] {
    return [...this.#failing].filter(({ failure }) => (failure?.attempts ?? 0) >= attemptsUntilReport)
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

  #round(): void {
    const { membership, runtime, receive } = this.#options
    this.#timer?.cancel()
    for (const owned of this.#indexed) {
      for (const message of owned.pending.takeDiscards()) this.#mailboxOf(owned, message.entity).discard(message)
    }
    if (receive === undefined) return
    const now = membership.brokerNow()
    let steps = 0
    for (const owned of this.#indexed) {
      // The next mailbox that empties or fails begins another round.
      if (this.#receiving >= maxReceiving) return
      const taken = this.#handOut(owned, now)
      steps += taken
      if (taken === stepsPerPartition || steps >= stepsPerTurn) this.wake()
      if (steps >= stepsPerTurn) return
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
    this.#partitions.delete(owned.partition)
    this.#partitions.set(owned.partition, owned)
    for (const message of owned.pending.due(now)) {
      if (message !== undefined) this.#mailboxOf(owned, message.entity).add(message.ref)
      if (++steps === stepsPerPartition || this.#receiving >= maxReceiving) break
    }
    return steps
  }

  #mailboxOf(owned: OwnedPartition, entity: EntityName): Mailbox {
    const known = owned.mailboxes.get(entity)
    if (known !== undefined) return known
    const mailbox = new Mailbox(owned, entity)
    owned.mailboxes.set(entity, mailbox)
    this.#mailboxes += 1
    return mailbox
  }

  #forget(mailbox: Mailbox): void {
    this.#mailboxes -= 1
    this.#failing.delete(mailbox)
    this.wake()
  }

  #noteFailure(mailbox: Mailbox): void {
    const { entity, failure } = mailbox
    if (failure === undefined) return void this.#failing.delete(mailbox)
    this.#failing.add(mailbox)
    this.wake()
    const isNews = Number.isInteger(Math.log2(failure.attempts)) && this.#failing.size <= maxNamed
    if (!isNews) return
    const { diagnostics, membership } = this.#options
    const fields = { fleet: membership.fleet, entity, err: failure.error }
    diagnostics[failure.attempts === 1 ? 'warn' : 'alert'](fields, this.#explain(entity, failure))
  }

  #explain(entity: EntityName, { id, attempts, error }: MailboxFailure): string {
    const times = attempts === 1 ? 'once' : `${attempts} times`
    return `The message ${id} to '${entity}' has failed ${times}: ${thrownMessage(error)}. It is tried again, and the entity's later messages wait; correct the cause, or use \`mandate fleet discard\``
  }
}
