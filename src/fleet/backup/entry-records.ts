/** Turns the entries of a backup into records of a state topic, with ages and delays that count from now. No I/O. */
import type { PreparedSend } from '../../client/internals.js'
import { encodeAttemptsKey } from '../../format/fleet/attempts.js'
import { encodeMessageKey, type MessageKey } from '../../format/fleet/message.js'
import type { EntityName } from '../../format/fleet/names.js'
import { encodeIdsRecord, idsKey, type StoredIds, stateHeader, stateHeaderFor } from '../../format/fleet/state.js'
import { keyOfTimer, timersKey } from '../../format/fleet/timers.js'
import { keyPartition } from '../../format/partition.js'
import { type Bytes, contentOf, type MessageEntry, type RecordEntry, type StateEntry, type WithIds } from './entries.js'
import { TimerOrder } from './timer-order.js'

export type ImportedRecord = PreparedSend['messages'][number]

export interface RecordOptions {
  readonly partitions: number
  /** The time of the target's brokers, or a little less. */
  brokerNow(): number
  /** When an imported message is due. Undefined if the topic lacked it when it was last read. */
  importedDueAt(entity: string, id: string): number | undefined
  take(record: ImportedRecord): void
}

/** The messages and timers of one entity. */
interface Queue {
  readonly entity: EntityName
  /** By id, the values of the records of attempts. */
  readonly attempts: Map<string, Bytes>
  order: TimerOrder
}

const noHeaders: ImportedRecord['headers'] = []

export class EntryRecords {
  readonly #options: RecordOptions
  readonly #timestamp: bigint
  /** The queue that is being added. Its named timers are written last, when their times are known. */
  #queue: Queue | undefined
  /** The queues whose named timers wait for the new times of these messages. */
  readonly #waiting: { readonly queue: Queue; readonly ids: readonly string[] }[] = []

  constructor(options: RecordOptions) {
    this.#options = options
    this.#timestamp = BigInt(options.brokerNow())
  }

  /** How many entities have named timers that wait for `takeWaiting`. */
  get waiting(): number {
    return this.#waiting.length
  }

  /**
   * Call it before `add`. If it returns a number, commit all records so far, and wait for so many ms. The entity's name
   * must have been checked.
   */
  pauseBefore(entry: RecordEntry): number | undefined {
    if (entry.kind !== 'message' || entry.sentAt === undefined) return undefined
    const pauseMs = this.#queueOf(entry.entity as EntityName).order.pauseBefore(entry.id, entry.sentAt)
    return this.#options.importedDueAt(entry.entity, entry.id) === undefined ? pauseMs : undefined
  }

  add(entry: RecordEntry): void {
    const entity = entry.entity as EntityName
    if (entry.kind === 'state') this.#take(entity, entity, contentOf(entry.value), this.#headersOf(entry))
    else if (entry.kind === 'message') this.#addMessage(this.#queueOf(entity), entry)
    else if (entry.kind === 'attempts') this.#queueOf(entity).attempts.set(entry.id, entry.value)
    else if (entry.kind === 'timers')
      this.#queueOf(entity).order = new TimerOrder(contentOf(entry.value), this.#options.brokerNow)
    else {
      const value = entry.undecoded === undefined ? encodeIdsRecord(this.#idsOf(entry)) : contentOf(entry.undecoded)
      this.#take(entity, idsKey(entity, entry.number), value)
    }
  }

  /** Call it after the last entry. */
  end(): void {
    const queue = this.#queue
    if (queue === undefined) return
    this.#queue = undefined
    const ids = queue.order.end()
    if (ids.length === 0) this.#takeNamed(queue)
    else this.#waiting.push({ queue, ids })
  }

  /** Takes the named timers of one waiting entity. False if there is none whose times `importedDueAt` knows. */
  takeWaiting(): boolean {
    const last = this.#waiting.at(-1)
    if (!last?.ids.every((id) => this.#options.importedDueAt(last.queue.entity, id) !== undefined)) return false
    this.#waiting.pop()
    this.#takeNamed(last.queue)
    return true
  }

  #queueOf(entity: EntityName): Queue {
    if (this.#queue?.entity === entity) return this.#queue
    this.end()
    this.#queue = { entity, attempts: new Map(), order: new TimerOrder(undefined, this.#options.brokerNow) }
    return this.#queue
  }

  #addMessage(queue: Queue, { id, dueAt, value, headers }: MessageEntry): void {
    const { entity, order } = queue
    const importedDueAt = this.#options.importedDueAt(entity, id)
    if (importedDueAt !== undefined && dueAt !== undefined) order.skip(id, dueAt, importedDueAt)
    if (importedDueAt !== undefined) return
    const key = { afterMs: dueAt === undefined ? 0 : order.delayOf(id, dueAt), id, entity }
    const contents = headers.map(([name, bytes]) => [name, bytes === null ? null : contentOf(bytes)] as const)
    this.#take(entity, encodeMessageKey(key), contentOf(value), contents)
    // A rerun skips the message, so its attempts must commit with it.
    this.#takeAttempts(queue, key)
  }

  #takeNamed(queue: Queue): void {
    const { entity, order } = queue
    const named = order.namedTimers((id) => this.#options.importedDueAt(entity, id) ?? 0)
    if (named !== undefined) this.#take(entity, timersKey(entity), named)
    for (const { id } of order.named) this.#takeAttempts(queue, keyOfTimer(entity, id))
  }

  #takeAttempts({ entity, attempts }: Queue, message: MessageKey): void {
    const value = attempts.get(message.id)
    if (value !== undefined) this.#take(entity, encodeAttemptsKey(message), contentOf(value))
    attempts.delete(message.id)
  }

  #take(entity: string, keyText: string, value: string | Uint8Array, headers = noHeaders): void {
    const key = Buffer.from(keyText)
    const partition = keyPartition(keyText === entity ? key : Buffer.from(entity), this.#options.partitions)
    this.#options.take({ partition, key, value, headers, timestamp: this.#timestamp })
  }

  #headersOf(entry: StateEntry): ImportedRecord['headers'] {
    const { undecoded, ids, shape, idRecords } = entry
    if (undecoded !== undefined) return [[stateHeader, contentOf(undecoded)]]
    if (ids === undefined && shape === undefined && idRecords === undefined) return noHeaders
    const [first, next] = idRecords ?? [0, 0]
    const header = stateHeaderFor({ first, next, shape, ...this.#idsOf(entry) })
    return header === undefined ? noHeaders : [[stateHeader, header]]
  }

  #idsOf({ ids = [] }: WithIds): StoredIds {
    const now = this.#options.brokerNow()
    return {
      ids: ids.map(({ id, at, result, fingerprint }) => ({
        id,
        ageMs: Math.max(0, now - at),
        answer: result,
        digest: fingerprint,
      })),
      clocks: { member: now, broker: now },
    }
  }
}
