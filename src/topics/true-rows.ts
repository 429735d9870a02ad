/**
 * The committed and the aborted rows of one partition of the notes topic, and which of them a leader must write again.
 * No I/O.
 *
 * A replica that misses an abort marker takes the aborted rows for committed once their producer id commits in the
 * partition again. A newer row of the same key wins on every replica, for readers and for the cleaner.
 */
import { entryOf } from '../base/maps.js'
import { isTombstone } from '../format/tombstone.js'
import type { ProducerIdAndEpoch } from '../kafka/requests/epoch-bump.js'
import type { SettledRecord } from './read/markers.js'
import { keyText } from './table/judge.js'

/** What a key holds by the committed records. */
export interface TrueRow {
  readonly key: Uint8Array
  /** Empty if the key has no row. Readers take that for a tombstone, but the cleaner keeps it. */
  readonly value: Uint8Array
  /** The offset of the committed record. -1 if there is none. */
  readonly offset: bigint
}

interface AbortedRow {
  readonly offset: bigint
  /** False if all aborted records of the key are tombstones. */
  readonly hasValue: boolean
}

/** All keys are by `keyText`. */
export interface TrueRows {
  readonly committed: Map<string, TrueRow & ProducerIdAndEpoch>
  /** By key and producer id, the aborted rows that no committed record of the key follows. */
  readonly aborted: Map<string, Map<bigint, AbortedRow>>
}

export function emptyTrueRows(): TrueRows {
  return { committed: new Map(), aborted: new Map() }
}

/** Returns whether the record only repeats the value that its key had. */
export function takeCommitted({ committed, aborted }: TrueRows, record: SettledRecord): boolean {
  const { key, value, offset, producerId, producerEpoch } = record
  if (key === null) return false
  const text = keyText(key)
  const known = committed.get(text)
  // Two roles can write one position, and their transactions may end in any order.
  if (known !== undefined && known.offset > offset) return false
  const ofKey = aborted.get(text)
  for (const [id, row] of ofKey ?? []) if (row.offset < offset) ofKey?.delete(id)
  if (ofKey?.size === 0) aborted.delete(text)
  if (value === null) {
    committed.delete(text)
    return false
  }
  // The bytes are copied, because they would keep their whole response in memory.
  committed.set(text, {
    key: known?.key ?? new Uint8Array(key),
    value: new Uint8Array(value),
    offset,
    producerId,
    producerEpoch,
  })
  return known !== undefined && Buffer.compare(known.value, value) === 0
}

export function takeAborted({ committed, aborted }: TrueRows, { key, value, offset, producerId }: SettledRecord): void {
  if (key === null) return
  const text = keyText(key)
  if ((committed.get(text)?.offset ?? -1n) > offset) return
  const ofKey = entryOf(aborted, text, () => new Map<bigint, AbortedRow>())
  ofKey.set(producerId, { offset, hasValue: !isTombstone(value) || ofKey.get(producerId)?.hasValue === true })
}

/**
 * The rows that an aborted row of this producer id follows.
 *
 * The cleaner may have removed an aborted row before this process read the partition. So while a replica is out of
 * sync, every row of an earlier epoch counts too.
 */
export function rowsAtRisk(
  { committed, aborted }: TrueRows,
  { producerId, producerEpoch }: ProducerIdAndEpoch,
  isReplicaAway: boolean,
): readonly TrueRow[] {
  const rows = new Map<string, TrueRow>()
  for (const [text, ofKey] of aborted) {
    const [own, row] = [ofKey.get(producerId), committed.get(text)]
    if (own === undefined || (row === undefined && !own.hasValue)) continue
    rows.set(text, row ?? { key: Buffer.from(text, 'latin1'), value: new Uint8Array(0), offset: -1n })
  }
  for (const [text, row] of isReplicaAway ? committed : []) {
    if (row.producerId === producerId && row.producerEpoch < producerEpoch) rows.set(text, row)
  }
  return [...rows.values()]
}

/** Whether the row is still its key's newest, and no other producer has an open record that may replace it. */
export function isUncontested(
  { committed }: TrueRows,
  open: readonly SettledRecord[],
  producerId: bigint,
  row: TrueRow,
): boolean {
  const text = keyText(row.key)
  const isRival = (one: SettledRecord): boolean =>
    one.producerId !== producerId && one.key !== null && keyText(one.key) === text
  return (committed.get(text)?.offset ?? -1n) === row.offset && !open.some(isRival)
}
