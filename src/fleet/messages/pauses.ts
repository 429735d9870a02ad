/** The mailboxes of one partition whose pauses are planned. They need no timer, and no work until a pause ends. */
import type { EntityName } from '../../format/fleet/names.js'
import { MessageHeap } from '../durable/store/message-queue.js'
import type { Mailbox } from './mailbox.js'

/** The ends of cancelled pauses stay in the heap until they outnumber the others by so many. */
const maxSpareEnds = 64

export class Pauses {
  /** Each pause has a number, which the heap holds in the place of an offset. */
  readonly #ends = new MessageHeap(true)
  readonly #numbers = new Map<EntityName, number>()
  readonly #mailboxes = new Map<number, Mailbox>()
  #count = 0

  get size(): number {
    return this.#numbers.size
  }

  /** Infinite if there is no pause. */
  get nextEndAt(): number {
    return this.#ends.firstDueAt
  }

  all(): Iterable<Mailbox> {
    return this.#mailboxes.values()
  }

  get(entity: EntityName): Mailbox | undefined {
    return this.#mailboxes.get(this.#numbers.get(entity) ?? -1)
  }

  add(mailbox: Mailbox, endsAt: number): void {
    const offset = this.#count++
    this.#numbers.set(mailbox.entity, offset)
    this.#mailboxes.set(offset, mailbox)
    if (endsAt === Number.POSITIVE_INFINITY) return
    this.#ends.add({ isTimer: true, dueAt: endsAt, offset, hash: 0 })
    if (this.#ends.size > 2 * this.size + maxSpareEnds) this.#ends.keepOnly((end) => this.#mailboxes.has(end.offset))
  }

  delete(entity: EntityName): void {
    this.#mailboxes.delete(this.#numbers.get(entity) ?? -1)
    this.#numbers.delete(entity)
  }

  /** Takes the earliest end, and returns its entity. Undefined if that pause was cancelled. */
  takeNextEnd(): EntityName | undefined {
    return this.#mailboxes.get(this.#ends.take()?.offset ?? -1)?.entity
  }
}
