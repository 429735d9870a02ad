/** Receives the messages of one partition during one term. Only an entity with due messages has a mailbox. */
import type { DueEntity } from '../../format/fleet/message-report.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { Inbox } from '../durable/store/inbox.js'
import { AttemptLog, type AttemptLogOptions } from './attempt-log.js'
import { type InboxStatus, Mailbox, type MailboxContext } from './mailbox.js'
import { Pauses } from './pauses.js'
import { WatermarkWriter, type WatermarkWriterOptions } from './watermark-writer.js'

export type MailboxesOptions = Omit<MailboxContext, 'attempts' | 'emptied' | 'paused'> &
  AttemptLogOptions &
  WatermarkWriterOptions

export class Mailboxes {
  readonly partition: number
  readonly inbox: Inbox
  /** A fleet without `receive` writes no watermarks. */
  readonly watermarkWriter: WatermarkWriter | undefined
  readonly #context: MailboxContext
  readonly #pauses = new Pauses()
  /** The mailboxes that do not pause. */
  readonly #byEntity = new Map<EntityName, Mailbox>()

  constructor(options: MailboxesOptions) {
    this.partition = options.partition
    this.inbox = options.inbox
    this.watermarkWriter = options.receive && new WatermarkWriter(options)
    this.#context = {
      ...options,
      attempts: new AttemptLog(options),
      emptied: (mailbox) => this.#remove(mailbox),
      paused: (mailbox, until) => this.#pause(mailbox, until),
    }
  }

  get pausedCount(): number {
    return this.#pauses.size
  }

  /** When the next timer is due, or the next pause ends. */
  get nextWakeAt(): number {
    return Math.min(this.inbox.nextTimerAt, this.#pauses.nextEndAt)
  }

  get all(): Iterable<Mailbox> {
    return this.#byEntity.values()
  }

  /** The paused entities with long queues, and further ones until there are `least`. */
  pausedEntities(least: number): readonly DueEntity[] {
    const found = this.inbox.longQueues.filter(({ entity }) => this.#pauses.get(entity as EntityName) !== undefined)
    for (const { entity } of this.#pauses.all()) {
      if (found.length >= least) break
      if (!found.some((one) => one.entity === entity)) found.push({ entity, due: this.inbox.dueOf(entity).count() })
    }
    return found
  }

  lagMsAt(now: number): number {
    let lagMs = now - this.inbox.earliestWaitingAt
    for (const mailbox of this.#byEntity.values()) lagMs = Math.max(lagMs, mailbox.lagMsAt(now))
    return lagMs
  }

  statusOf(entity: EntityName): InboxStatus | undefined {
    return this.#find(entity)?.status
  }

  /** Gives due messages to their mailboxes while the queue takes new ones. Returns the number of steps that it took. */
  wakeDue(now: number, mostSteps: number): number {
    const { slots } = this.#context
    let steps = 0
    for (const entity of this.inbox.admitDue(now)) {
      if (entity !== undefined && !this.#find(entity)) this.#of(entity).admit()
      if (++steps === mostSteps || !slots.takesNew) break
    }
    return steps
  }

  /** Lets the mailboxes whose pauses are over queue for a slot. False if some are left for the next round. */
  endPauses(now: number, most: number): boolean {
    for (let count = 0; count < most && this.#pauses.nextEndAt <= now; count++) {
      const entity = this.#pauses.takeNextEnd()
      if (entity !== undefined) this.#of(entity).retry()
    }
    return this.#pauses.nextEndAt > now
  }

  /**
   * Passes on the requests to discard a message, the commands, and the records of attempts that have outlasted their
   * messages.
   */
  passRequests(): void {
    for (const entity of this.inbox.forgotten.splice(0)) {
      const { waiting, status } = this.#find(entity) ?? {}
      // A named timer ends with its entity.
      if (waiting && status && !waiting.isNamed) this.#context.health.reportForgotten(waiting, status.due)
    }
    for (const message of this.inbox.takeDiscards()) this.#of(message.entity).discard(message).resume()
    while (this.#context.slots.takesCommand) {
      const [commanded, gone] = [this.inbox.commands.takeFresh(), this.inbox.attempted.takeGone()]
      if (commanded !== undefined) this.#of(commanded).trackCommand().admit()
      if (gone !== undefined) this.#of(gone.entity).discard(gone).admit(true)
      else if (commanded === undefined) return
    }
  }

  /** Ends the pause of the entity's mailbox, whose failing message may be gone. */
  resume(entity: EntityName): void {
    if (this.#find(entity)) this.#of(entity).resume()
  }

  /** No further `receive` begins. A running one ends with its handle. */
  close(): void {
    this.#context.attempts.stop()
    this.inbox.commands.refresh()
    for (const { entity } of this.#pauses.all()) this.#of(entity)
    // All close first, because a slot that is freed may go to one of them.
    for (const mailbox of this.#byEntity.values()) mailbox.close()
    for (const mailbox of this.#byEntity.values()) this.#remove(mailbox)
  }

  /** Call it when all entities of the partition have ended. Undefined if there is nothing to await. Never rejects. */
  writeLast(): Promise<void> | undefined {
    const [withdrawn, watermarkWritten] = [this.#context.attempts.withdraw(), this.watermarkWriter?.finish()]
    return withdrawn?.then(() => watermarkWritten) ?? watermarkWritten
  }

  #find(entity: EntityName): Mailbox | undefined {
    return this.#byEntity.get(entity) ?? this.#pauses.get(entity)
  }

  /** Ends the pause of a mailbox, so the caller must let that go on. */
  #of(entity: EntityName): Mailbox {
    const known = this.#byEntity.get(entity)
    if (known !== undefined) return known
    const paused = this.#pauses.get(entity)
    if (paused !== undefined) {
      this.#pauses.delete(entity)
      this.inbox.setPaused(entity, false, this.#context.membership.brokerNow())
    }
    const mailbox = paused ?? new Mailbox(this.#context, entity)
    this.#byEntity.set(entity, mailbox)
    return mailbox
  }

  #pause(mailbox: Mailbox, until: number): void {
    this.#byEntity.delete(mailbox.entity)
    this.#pauses.add(mailbox, until)
    this.inbox.setPaused(mailbox.entity, true, this.#context.membership.brokerNow())
  }

  #remove(mailbox: Mailbox): void {
    this.#byEntity.delete(mailbox.entity)
    this.inbox.release(mailbox.entity)
    this.#context.health.trackFailure(mailbox, undefined)
    this.#context.slots.release(mailbox)
  }
}
