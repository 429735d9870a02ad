/** Turns the entries of a backup into records of a state topic, with ages and delays that count from now. No I/O. */
import type { PreparedSend } from '../../client/internals.js'
import { encodeMessageKey, longestAfterMs } from '../../format/fleet/message.js'
import type { EntityName } from '../../format/fleet/names.js'
import { encodeIdsRecord, idsHeader, idsHeaderFor, idsKey, type StoredIds } from '../../format/fleet/state.js'
import { timersKey } from '../../format/fleet/timers.js'
import { keyPartition } from '../../format/partition.js'
import { contentOf, type MessageEntry, type RecordEntry, type StateEntry, type WithIds } from './entries.js'

export type ImportedRecord = PreparedSend['messages'][number]

export interface RecordOptions {
  readonly partitions: number
  /** The time of the target's brokers, or a little less. */
  brokerNow(): number
  /** When a message that an earlier run has imported is due. Undefined if the topic lacks it. */
  importedDueAt(entity: string, id: string): number | undefined
}

const noHeaders: ImportedRecord['headers'] = []

export class EntryRecords {
  readonly #options: RecordOptions
  readonly #timestamp: bigint
  /** The entity of the last timer. Its delays all count from one time, so that a faster write cannot reorder them. */
  #lane: { readonly entity: string; now?: number; notBefore: number } | undefined

  constructor(options: RecordOptions) {
    this.#options = options
    this.#timestamp = BigInt(options.brokerNow())
  }

  /** Undefined for a message that is imported already. The entity's name must have been checked. */
  recordOf(entry: RecordEntry): ImportedRecord | undefined {
    const entity = entry.entity as EntityName
    const name = Buffer.from(entity)
    const partition = keyPartition(name, this.#options.partitions)
    const timestamp = this.#timestamp
    if (entry.kind === 'state') {
      return { partition, key: name, value: contentOf(entry.value), headers: this.#headersOf(entry), timestamp }
    }
    if (entry.kind === 'ids') {
      const value = entry.undecoded === undefined ? encodeIdsRecord(this.#idsOf(entry)) : contentOf(entry.undecoded)
      return { partition, key: Buffer.from(idsKey(entity, entry.number)), value, headers: noHeaders, timestamp }
    }
    const value = contentOf(entry.value)
    if (entry.kind === 'timers') {
      return { partition, key: Buffer.from(timersKey(entity)), value, headers: noHeaders, timestamp }
    }
    const afterMs = this.#delayOf(entry)
    if (afterMs === undefined) return undefined
    const headers = entry.headers.map(([header, bytes]) => [header, bytes === null ? null : contentOf(bytes)] as const)
    return {
      partition,
      key: Buffer.from(encodeMessageKey({ afterMs, id: entry.id, entity })),
      value,
      headers,
      timestamp,
    }
  }

  #headersOf(entry: StateEntry): ImportedRecord['headers'] {
    const { undecoded, ids, shape, idRecords } = entry
    if (undecoded !== undefined) return [[idsHeader, contentOf(undecoded)]]
    if (ids === undefined && shape === undefined && idRecords === undefined) return noHeaders
    const [first, next] = idRecords ?? [0, 0]
    const header = idsHeaderFor({ first, next, shape, ...this.#idsOf(entry) })
    return header === undefined ? noHeaders : [[idsHeader, header]]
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

  #delayOf({ entity, id, dueAt }: MessageEntry): number | undefined {
    const imported = this.#options.importedDueAt(entity, id)
    if (dueAt === undefined) return imported === undefined ? 0 : undefined
    if (this.#lane?.entity !== entity) this.#lane = { entity, notBefore: 0 }
    const lane = this.#lane
    if (imported !== undefined) {
      lane.notBefore = imported
      return undefined
    }
    lane.now ??= this.#options.brokerNow()
    // A delay of 0 would put an overdue timer among the undelayed messages.
    return Math.min(longestAfterMs, Math.max(1, Math.max(dueAt, lane.notBefore) - lane.now))
  }
}
