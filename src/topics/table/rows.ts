/**
 * The newest row of each key in a compacted log. Pure.
 *
 * The row with the highest offset counts, in whatever order the transactions settled. So a reader of the compacted log
 * knows the same as a reader of the whole log.
 */

import { isCoordinationError } from '../../base/errors.js'
import { isTombstone } from '../../format/tombstone.js'
import type { SettledRecord } from '../read/markers.js'

/** The newest row of a key, which is not a tombstone. */
export interface NewestRow<Row> {
  readonly offset: bigint
  /** Undefined if the row cannot be decoded, for example because a later version wrote it. */
  readonly row: Row | undefined
}

export interface Rows<Name, Row> {
  readonly newest: ReadonlyMap<Name, NewestRow<Row>>
  /** The offsets of recent tombstones, kept so that an older row that commits later cannot revive its name. */
  readonly tombstones: ReadonlyMap<Name, bigint>
}

export interface MutableRows<Name, Row> extends Rows<Name, Row> {
  readonly newest: Map<Name, NewestRow<Row>>
  readonly tombstones: Map<Name, bigint>
}

/** The effect of a record on a view. */
export type TakenRecord<Key> =
  | { readonly kind: 'taken'; readonly key: Key }
  /** The record cannot be decoded. If `key` is set, the view knows that the row exists, but not its content. */
  | { readonly kind: 'unreadable'; readonly key?: Key; readonly reason: string }
  /** Written outside a transaction, so no broker fenced the writer. The view ignores it, but compaction does not. */
  | { readonly kind: 'foreign'; readonly key?: Key; readonly reason: string }
  /** Meant for another reader, of an unknown kind, or older than the newest row of its key. */
  | { readonly kind: 'skipped' }

export function emptyRows<Name, Row>(): MutableRows<Name, Row> {
  return { newest: new Map(), tombstones: new Map() }
}

/** Drops tombstones below `settledBelow`. The map is only roughly sorted, so some stay longer, which is harmless. */
export function forgetBelow<Name>(tombstones: Map<Name, bigint | number>, settledBelow: bigint | number): void {
  for (const [name, offset] of tombstones) {
    if (offset >= settledBelow) return
    tombstones.delete(name)
  }
}

export function takeRow<Name, Row>(
  { newest, tombstones }: MutableRows<Name, Row>,
  name: Name,
  { offset, value }: SettledRecord,
  decode: (bytes: Uint8Array) => Row,
): 'older' | { readonly reason: string } | undefined {
  const known = newest.get(name)?.offset ?? tombstones.get(name)
  if (known !== undefined && known > offset) return 'older'
  tombstones.delete(name)
  if (isTombstone(value)) {
    newest.delete(name)
    tombstones.set(name, offset)
    return undefined
  }
  const { value: row, reason } = decoded(value, decode)
  newest.set(name, { offset, row })
  return row === undefined ? { reason } : undefined
}

export function decoded<T>(
  bytes: Uint8Array,
  decode: (bytes: Uint8Array) => T,
): { readonly value: T; readonly reason: '' } | { readonly value: undefined; readonly reason: string } {
  try {
    return { value: decode(bytes), reason: '' }
  } catch (error) {
    if (isCoordinationError(error, 'FORMAT')) return { value: undefined, reason: error.message }
    throw error
  }
}
