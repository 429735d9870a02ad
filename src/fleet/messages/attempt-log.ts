/** Reads and writes the records of attempts for the messages of one partition, during one term. */
import { utf8 } from '../../format/bytes.js'
import {
  type Attempts,
  attemptsIn,
  encodeAttempts,
  encodeAttemptsKey,
  noAttempts,
} from '../../format/fleet/attempts.js'
import type { MessageKey } from '../../format/fleet/message.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { Sendable } from '../../index.js'
import type { PendingMessage, PendingMessages } from '../durable/pending-messages.js'
import { mailboxRecords } from '../durable/state-records.js'
import type { StateStore } from '../durable/state-store.js'
import { afterDeath, announced } from './attempt-rules.js'

export interface AttemptLogOptions {
  readonly store: StateStore
  readonly partition: number
  readonly pending: PendingMessages
  /** The random name of this member's process. */
  readonly process: string
  /** The brokers' time at the start of this term, if the term before it had no clean end. */
  readonly uncleanAt: number | undefined
  brokerNow(): number
  commit(entity: EntityName, records: Sendable): Promise<unknown>
}

/** The due time comes from another broker than `uncleanAt`, and that one's clock may be ahead. */
const clockSlackMs = 1_000

export class AttemptLog {
  readonly #options: AttemptLogOptions
  /** By id, for each message that may have a record. Announcements of this term are left out: this process lives. */
  readonly #known = new Map<string, Attempts>()

  constructor(options: AttemptLogOptions) {
    this.#options = options
  }

  /** Call `load` first. */
  of({ id }: MessageKey): Attempts {
    return this.#known.get(id) ?? noAttempts
  }

  isLoaded({ id }: MessageKey): boolean {
    return this.#known.has(id) || !this.#options.pending.hasAttempts(id)
  }

  mayHaveRecord({ id }: MessageKey): boolean {
    return this.#known.has(id)
  }

  /** Whether the message may have been due when the last owner died, so that it may be the cause. */
  mayHaveKilled({ ref }: PendingMessage): boolean {
    const { uncleanAt, brokerNow } = this.#options
    return uncleanAt !== undefined && Math.min(ref.dueAt, brokerNow()) <= uncleanAt + clockSlackMs
  }

  /** Undefined if there is nothing to read. Call it once the index has been read to an end in this term. */
  load(messages: readonly MessageKey[]): Promise<unknown> | undefined {
    const unread = messages.filter((message) => !this.isLoaded(message))
    return unread.length === 0 ? undefined : Promise.all(unread.map((message) => this.#read(message)))
  }

  /** Commits that an attempt of each message begins. The messages belong to one entity. */
  async announce(messages: readonly MessageKey[], isAlone: boolean, isBesideSlow = false): Promise<void> {
    for (const message of messages) this.#known.set(message.id, this.of(message))
    const aloneIn = isAlone ? this.#options.process : undefined
    await this.#write(messages, (message) => announced(this.of(message), aloneIn, isBesideSlow))
  }

  /** Never rejects. If the write fails, only this term knows the counts, and the stored ones are still lower bounds. */
  async store(message: MessageKey, attempts: Attempts): Promise<void> {
    this.#known.set(message.id, attempts)
    await this.#write([message], () => attempts).catch(() => undefined)
  }

  /** Changes the counts without a write. */
  note(message: MessageKey, attempts: Attempts): void {
    this.#known.set(message.id, attempts)
  }

  /** Call it when the message is no longer pending. */
  forget(id: string): void {
    this.#known.delete(id)
  }

  async #read(message: MessageKey): Promise<void> {
    const { store, partition, process, uncleanAt, brokerNow } = this.#options
    const record = await store.newest(partition, utf8(encodeAttemptsKey(message)), store.loadDeadline())
    const { aloneIn, ...attempts } = attemptsIn(record?.value)
    const hasDied = aloneIn !== undefined && aloneIn !== process && uncleanAt !== undefined
    if (hasDied) await this.store(message, afterDeath(attempts, brokerNow()))
    else this.note(message, attempts)
  }

  async #write(messages: readonly MessageKey[], attemptsOf: (message: MessageKey) => Attempts): Promise<void> {
    const { store, partition, commit } = this.#options
    const records = messages.map((one) => ({ key: encodeAttemptsKey(one), value: encodeAttempts(attemptsOf(one)) }))
    if (messages[0] !== undefined) await commit(messages[0].entity, mailboxRecords(store.topic, partition, records))
  }
}
