/**
 * The leases and nodes in one partition of the fleet topic, and when each expires. No I/O and no clock.
 *
 * A row's ttl counts from when this process read it. A row that was written before this process began to read may be
 * much older, so its age is estimated twice: from the writer's and the reader's wall clocks, and from the brokers'
 * timestamps. The smaller age is used, so that no single wrong clock ends a lease early.
 */
import type { Instant } from '../../base/runtime.js'
import { type LeaseKey, type NodeKey, type StoreKey, scopeOf } from '../../format/fleet/store-key.js'
import { decodeLeaseRow, decodeNodeRow, type LeaseRow, type NodeRow } from '../../format/fleet/store-rows.js'
import type { SettledRecord } from '../../topics/read/markers.js'
import { emptyRows, type MutableRows, takeRow } from '../../topics/table/rows.js'

interface Received {
  readonly offset: bigint
  readonly appendTime: bigint | undefined
  /** The local monotonic time from which the row's ttl counts. It moves earlier if the row is found to be older. */
  seenAt: number
  /** The `LeaseStore` that wrote the row, if it is one of this process. */
  author: object | undefined
}

export type StoreLeaseEntry = LeaseKey & LeaseRow & Received & { readonly epoch: bigint }
export type StoreNodeEntry = NodeKey & NodeRow & Received
export type StoreEntry = StoreLeaseEntry | StoreNodeEntry

export interface StoreView {
  readonly rows: MutableRows<string, StoreEntry>
  /** The decoded rows, by the name of the lease group or service that they belong to. */
  readonly scopes: Map<string, Set<StoreEntry>>
  /**
   * The rows whose age is not settled, because they were written before this process began to read. Each maps to when
   * it was written according to the writer's wall clock, converted to this process's monotonic time.
   */
  readonly undated: Map<StoreEntry, number>
}

export function emptyStoreView(): StoreView {
  return { rows: emptyRows(), scopes: new Map(), undated: new Map() }
}

/** A unique, readable name of a row, used as a map key and in messages. */
export function rowName(key: StoreKey): string {
  return key.kind === 'lease'
    ? `partition ${key.partition} of '${key.group}'`
    : `node ${JSON.stringify(key.node)} of '${key.service}'`
}

/** When the row expires, in monotonic ms. */
export function endOf({ seenAt, ttlMs }: StoreEntry): number {
  return seenAt + ttlMs
}

export function entriesOf({ scopes }: StoreView): readonly StoreEntry[] {
  return [...scopes.values()].flatMap((entries) => [...entries])
}

/** Applies a committed record to the view. Returns the reason if its value cannot be decoded. */
export function takeStoreRecord(
  view: StoreView,
  key: StoreKey,
  record: SettledRecord,
  author: object | undefined,
): string | undefined {
  const name = rowName(key)
  const before = view.rows.newest.get(name)?.row
  const taken = takeRow(view.rows, name, record, (value) => entryOf(key, value, record, author))
  if (taken === 'older') return undefined
  const after = view.rows.newest.get(name)?.row
  const entries = view.scopes.get(scopeOf(key)) ?? new Set()
  if (before !== undefined) {
    entries.delete(before)
    view.undated.delete(before)
  }
  if (after !== undefined) entries.add(after)
  if (entries.size > 0) view.scopes.set(scopeOf(key), entries)
  else view.scopes.delete(scopeOf(key))
  return taken?.reason
}

function entryOf(
  key: StoreKey,
  value: Uint8Array,
  { offset, appendTime, receivedAt }: SettledRecord,
  author: object | undefined,
): StoreEntry {
  const received = { offset, appendTime, seenAt: receivedAt, author }
  if (key.kind === 'node') return Object.assign(received, key, decodeNodeRow(value))
  const row = decodeLeaseRow(value)
  return Object.assign(received, key, row, { epoch: row.epoch ?? offset })
}

/**
 * Call it when the partition has been read from its start into `view`. Rows that the previous view, `earlier`, also had
 * keep their age and author. Rows whose age is not settled are added to `view.undated`.
 */
export function finishRead(view: StoreView, earlier: StoreView, now: Instant): void {
  for (const entry of entriesOf(view)) {
    const known = earlier.rows.newest.get(rowName(entry))?.row
    if (known?.offset === entry.offset) {
      entry.seenAt = known.seenAt
      entry.author = known.author
      if (!earlier.undated.has(known)) continue
    }
    view.undated.set(entry, now.monotonic - (now.wall - Number(entry.writtenAt)))
  }
}

/** Added to an estimated write time, because timestamps are whole ms and rounding must not end a lease early. */
const roundingMs = 1

/**
 * Moves `seenAt` of each row of unknown age back to when it was written. One estimate of that time comes from the
 * writer's wall clock, one from the broker's timestamps on the row and on the given record. The later one is used.
 */
export function dateBy({ undated }: StoreView, { receivedAt, appendTime }: SettledRecord): void {
  for (const [entry, byWallClocks] of undated) {
    if (appendTime === undefined || entry.appendTime === undefined) continue
    const byBrokers = receivedAt - Number(appendTime - entry.appendTime)
    entry.seenAt = Math.min(entry.seenAt, Math.max(byWallClocks, byBrokers) + roundingMs)
  }
}

/**
 * Whether some row of unknown age has expired by its writer's wall clock, but not yet by the broker's timestamps. The
 * newest broker timestamp may just be old, so the caller should get a fresh one.
 */
export function hasDoubt({ undated }: StoreView, now: number): boolean {
  for (const [entry, byWallClocks] of undated) if (byWallClocks + entry.ttlMs <= now && now < endOf(entry)) return true
  return false
}
