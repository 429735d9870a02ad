/** Receives the messages of one partition during one term. Only an entity with due messages has a mailbox. */
import type { MessageKey } from '../../format/fleet/message.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { Inbox } from '../durable/inbox.js'
import { AttemptLog, type AttemptLogOptions } from './attempt-log.js'
import { type InboxStatus, Mailbox, type MailboxContext } from './mailbox.js'
import { MarkWriter, type MarkWriterOptions } from './mark-writer.js'

export type MailboxesOptions = Omit<MailboxContext, 'attempts' | 'emptied'> & AttemptLogOptions & MarkWriterOptions

export class Mailboxes {
  readonly partition: number
  readonly inbox: Inbox
  /** A fleet without `receive` writes no marks. */
  readonly marks: MarkWriter | undefined
  readonly #context: MailboxContext
  readonly #byEntity = new Map<EntityName, Mailbox>()

  constructor(options: MailboxesOptions) {
    this.partition = options.partition
    this.inbox = options.inbox
    this.marks = options.receive && new MarkWriter(options)
    this.#context = { ...options, attempts: new AttemptLog(options), emptied: (mailbox) => this.#remove(mailbox) }
  }

  get all(): Iterable<Mailbox> {
    return this.#byEntity.values()
  }

  lagMsAt(now: number): number {
    let lagMs = now - this.inbox.earliestWaitingAt
    for (const mailbox of this.#byEntity.values()) lagMs = Math.max(lagMs, mailbox.lagMsAt(now))
    return lagMs
  }

  statusOf(entity: EntityName): InboxStatus | undefined {
    return this.#byEntity.get(entity)?.status
  }

  /** Wakes the mailboxes of due messages while there is room. Returns the number of steps that it took. */
  wakeDue(now: number, mostSteps: number): number {
    let steps = 0
    for (const entity of this.inbox.admitDue(now)) {
      if (entity !== undefined) this.#of(entity).wake()
      if (++steps === mostSteps || !this.#context.slots.hasRoom) break
    }
    return steps
  }

  /** Passes on the requests to discard a message, and the records of attempts that have outlasted theirs. */
  discardAsAsked(): void {
    const discard = (message: MessageKey): void => this.#of(message.entity).discard(message)
    for (const message of this.inbox.takeDiscards()) discard(message)
    while (this.#context.slots.hasRoom) {
      const gone = this.inbox.takeGone()
      if (gone === undefined) return
      discard(gone)
    }
  }

  /** Ends the pause of the entity's mailbox, whose failing message may be gone. */
  resume(entity: EntityName): void {
    this.#byEntity.get(entity)?.resume()
  }

  /** No further `receive` begins. A running one ends with its handle. */
  close(): void {
    this.#context.attempts.stop()
    // All close first, because a slot that is freed may go to one of them.
    for (const mailbox of this.#byEntity.values()) mailbox.close()
    for (const mailbox of this.#byEntity.values()) this.#remove(mailbox)
  }

  /** Call it when all entities of the partition have ended. Undefined if there is nothing to await. Never rejects. */
  writeLast(): Promise<void> | undefined {
    const [withdrawn, marked] = [this.#context.attempts.withdraw(), this.marks?.finish()]
    return withdrawn?.then(() => marked) ?? marked
  }

  #of(entity: EntityName): Mailbox {
    const known = this.#byEntity.get(entity)
    if (known !== undefined) return known
    const mailbox = new Mailbox(this.#context, entity)
    this.#byEntity.set(entity, mailbox)
    return mailbox
  }

  #remove(mailbox: Mailbox): void {
    this.#byEntity.delete(mailbox.entity)
    this.inbox.release(mailbox.entity)
    this.#context.health.noteFailure(mailbox, undefined)
    this.#context.slots.release(mailbox)
  }
}
