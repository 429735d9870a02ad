/**
 * The leases and nodes in one partition of the fleet topic, and until when each is live. No I/O and no clock.
 *
 * A row is live for its ttl from its receipt, on the reader's monotonic clock. A row that was in the log before the
 * reader began may be older. Its age counts only as far as two measures agree: the reader's wall clock against the
 * writer's, and the append times of the brokers. So no single wrong clock ends a lease early.
 */
import type { Instant } from '../../base/runtime.js'
import type { SettledRecord } from '../../cluster/read/markers.js'
import { type LeaseKey, type NodeKey, type StoreKey, scopeOf } from '../../format/fleet/store-key.js'
import { decodeLeaseRow, decodeNodeRow, type LeaseRow, type NodeRow } from '../../format/fleet/store-rows.js'
import { emptyRows, type MutableRows, takeRow } from '../../table/rows.js'

interface Received {
  readonly offset: bigint
  readonly appendTime: bigint | undefined
  /** The monotonic time from which the ttl counts. Corrections only ever make it earlier. */
  seenAt: number
  /** The `LeaseStore` that wrote the row, if it is one of this process. */
  author: object | undefined
}

export type LeaseEntry = LeaseKey & LeaseRow & Received & { readonly epoch: bigint }
export type NodeEntry = NodeKey & NodeRow & Received
export type Entry = LeaseEntry | NodeEntry

export interface StoreView {
  readonly rows: MutableRows<string, Entry>
  /** The readable rows of each group and service. */
  readonly scopes: Map<string, Set<Entry>>
  /** Rows that predate this reader, each with its write time by the wall clocks, converted to monotonic ms. */
  readonly undated: Map<Entry, number>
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
export function endOf({ seenAt, ttlMs }: Entry): number {
  return seenAt + ttlMs
}

export function entriesOf({ scopes }: StoreView): readonly Entry[] {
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
): Entry {
  const received = { offset, appendTime, seenAt: receivedAt, author }
  if (key.kind === 'node') return Object.assign(received, key, decodeNodeRow(value))
  const row = decodeLeaseRow(value)
  return Object.assign(received, key, row, { epoch: row.epoch ?? offset })
}

/** Completes a view after a full read. Rows that the `earlier` view had keep their age and author. */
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

/** Wall clocks and append times count whole milliseconds. */
const roundingMs = 1

/** Backdates undated rows by the smaller of two ages: by the wall clocks, and by the brokers' append times. */
export function dateBy({ undated }: StoreView, { receivedAt, appendTime }: SettledRecord): void {
  for (const [entry, byWallClocks] of undated) {
    if (appendTime === undefined || entry.appendTime === undefined) continue
    const byBrokers = receivedAt - Number(appendTime - entry.appendTime)
    entry.seenAt = Math.min(entry.seenAt, Math.max(byWallClocks, byBrokers) + roundingMs)
  }
}

/** Whether a row counts as live although it has expired by the wall clocks. Only a new append time can decide. */
export function hasDoubt({ undated }: StoreView, now: number): boolean {
  for (const [entry, byWallClocks] of undated) if (byWallClocks + entry.ttlMs <= now && now < endOf(entry)) return true
  return false
}
