/** Turns the entries of a backup into records of a state topic, with ages and delays that count from now. No I/O. */
import type { PreparedSend } from '../../client/internals.js'
import { encodeMessageKey } from '../../format/fleet/message.js'
import type { EntityName } from '../../format/fleet/names.js'
import { encodeIdsRecord, idsKey, type StoredIds, stateHeader, stateHeaderFor } from '../../format/fleet/state.js'
import { timersKey } from '../../format/fleet/timers.js'
import { keyPartition } from '../../format/partition.js'
import { contentOf, type MessageEntry, type RecordEntry, type StateEntry, type WithIds } from './entries.js'
import { TimerOrder } from './timer-order.js'

export type ImportedRecord = PreparedSend['messages'][number]

export interface RecordOptions {
  readonly partitions: number
  /** The time of the target's brokers, or a little less. */
  brokerNow(): number
  /** When a message that an earlier run has imported is due. Undefined if the topic lacks it. */
  importedDueAt(entity: string, id: string): number | undefined
  take(record: ImportedRecord): void
}

const noHeaders: ImportedRecord['headers'] = []

export class EntryRecords {
  readonly #options: RecordOptions
  readonly #timestamp: bigint
  /** The entity whose timers are being added. Its named ones are written last, when their times are known. */
  #timers: { readonly entity: EntityName; readonly order: TimerOrder } | undefined

  constructor(options: RecordOptions) {
    this.#options = options
    this.#timestamp = BigInt(options.brokerNow())
  }

  /** The entity's name must have been checked. */
  add(entry: RecordEntry): void {
    const entity = entry.entity as EntityName
    if (entry.kind === 'state') this.#take(entity, entity, contentOf(entry.value), this.#headersOf(entry))
    else if (entry.kind === 'message') this.#addMessage(entity, entry)
    else if (entry.kind === 'timers') this.#beginTimers(entity, contentOf(entry.value))
    else {
      const value = entry.undecoded === undefined ? encodeIdsRecord(this.#idsOf(entry)) : contentOf(entry.undecoded)
      this.#take(entity, idsKey(entity, entry.number), value)
    }
  }

  /** Call it after the last entry. */
  end(): void {
    if (this.#timers === undefined) return
    const { entity, order } = this.#timers
    const named = order.namedTimers()
    if (named !== undefined) this.#take(entity, timersKey(entity), named)
    this.#timers = undefined
  }

  #beginTimers(entity: EntityName, named?: string | Uint8Array): TimerOrder {
    this.end()
    this.#timers = { entity, order: new TimerOrder(named, this.#options.brokerNow) }
    return this.#timers.order
  }

  #addMessage(entity: EntityName, { id, dueAt, value, headers }: MessageEntry): void {
    const importedDueAt = this.#options.importedDueAt(entity, id)
    let afterMs = 0
    if (dueAt !== undefined) {
      const order = this.#timers?.entity === entity ? this.#timers.order : this.#beginTimers(entity)
      if (importedDueAt === undefined) afterMs = order.delayOf(dueAt)
      else order.skip(dueAt, importedDueAt)
    }
    if (importedDueAt !== undefined) return
    const contents = headers.map(([name, bytes]) => [name, bytes === null ? null : contentOf(bytes)] as const)
    this.#take(entity, encodeMessageKey({ afterMs, id, entity }), contentOf(value), contents)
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
