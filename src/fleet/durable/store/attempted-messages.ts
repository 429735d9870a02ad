/**
 * Knows which messages of one partition have a record of attempts, so that no such record outlasts its message. No I/O.
 */
import type { MessageKey } from '../../../format/fleet/message.js'
import type { EntityName } from '../../../format/fleet/names.js'
import { timersOrUnknown } from '../../../format/fleet/timers.js'

export class AttemptedMessages {
  readonly #ids = new Set<string>()
  readonly #byEntity = new Map<EntityName, readonly MessageKey[]>()
  /**
   * By id, those that may be gone. A cancelled timer leaves its record, and an old record may outlast its message.
   */
  readonly #mayBeGone = new Map<string, MessageKey>()
  /** By the offset of its own record, so that no tombstone's key has to be parsed. It stays until that is replaced. */
  readonly #byOffset = new Map<number, MessageKey>()
  readonly #offsetOf: (message: MessageKey) => number | undefined

  /** The index does not know the ids of named timers, so `offsetOf` is not asked about them. */
  constructor(offsetOf: (message: MessageKey) => number | undefined) {
    this.#offsetOf = offsetOf
  }

  has(id: string): boolean {
    return this.#ids.size > 0 && this.#ids.has(id)
  }

  of(entity: EntityName): readonly MessageKey[] {
    return this.#byEntity.get(entity) ?? []
  }

  /** Returns whether the message may be gone. */
  add(message: MessageKey): boolean {
    const { id, entity, isNamed } = message
    const isKnown = this.#ids.has(id)
    this.#ids.add(id)
    if (!isKnown) this.#byEntity.set(entity, [...this.of(entity), message])
    if (isNamed ? isKnown : this.#locate(message)) return false
    this.#mayBeGone.set(id, message)
    return true
  }

  delete({ id, entity }: MessageKey): void {
    this.#ids.delete(id)
    this.#mayBeGone.delete(id)
    const others = this.of(entity).filter((other) => other.id !== id)
    if (others.length === 0) this.#byEntity.delete(entity)
    else this.#byEntity.set(entity, others)
  }

  /** Call it when a tombstone or a copy has replaced the record of a message at this offset. */
  trackReplaced(offset: number): void {
    const message = this.#byOffset.get(offset)
    this.#byOffset.delete(offset)
    if (message !== undefined && this.has(message.id)) this.#mayBeGone.set(message.id, message)
  }

  /** Call it with the new value of an entity's record of named timers. */
  trackTimers(entity: EntityName, value: Uint8Array | null): void {
    const attempted = this.#byEntity.size === 0 ? undefined : this.#byEntity.get(entity)
    if (attempted === undefined) return
    const timers = value === null ? [] : timersOrUnknown(value, 0)
    for (const timer of attempted)
      if (timer.isNamed && !timers.some(({ id }) => id === timer.id)) this.#mayBeGone.set(timer.id, timer)
  }

  /** Takes out a message that seems to be gone, but whose record of attempts is left. */
  takeGone(): MessageKey | undefined {
    for (const [id, message] of this.#mayBeGone) {
      this.#mayBeGone.delete(id)
      if (message.isNamed || !this.#locate(message)) return message
    }
    return undefined
  }

  /** False if the index lacks the message. */
  #locate(message: MessageKey): boolean {
    const offset = this.#offsetOf(message)
    if (offset !== undefined) this.#byOffset.set(offset, message)
    return offset !== undefined
  }
}
