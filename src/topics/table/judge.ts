/**
 * Whether a claim may be committed: pure functions of its place in the log and of what was read up to there.
 *
 * Two members may claim one name at the same time. The claim that lies later in the log always sees the earlier one, so
 * at most one is committed. A claim that was lost must never be committed: compaction would keep it and drop the true
 * row.
 */

/** The log's state for a claimed name, read at least up to the claim. */
export interface NameInLog {
  readonly isVacant: boolean
  /** The offset of the name's newest committed row, if any. */
  readonly newestOffset: bigint | undefined
  /** The lowest offset of a row of the name in another producer's open transaction, if any. */
  readonly firstOpenOffset: bigint | undefined
}

/**
 * The reasons to abort a claim:
 *
 * - `owned`: (a) somebody owns the name;
 * - `contested`: (b) an earlier row may still be committed. If it is not, the name can be claimed again;
 * - `overtaken`: (c) a later row is committed, which would hide the claim from every reader.
 */
export type Objection = 'owned' | 'contested' | 'overtaken'

/** The first objection to the claim at `offset`, or undefined if the claim may be committed. */
export function objectionTo(offset: bigint, name: NameInLog): Objection | undefined {
  if (!name.isVacant) return 'owned'
  if (name.firstOpenOffset !== undefined && name.firstOpenOffset < offset) return 'contested'
  if (name.newestOffset !== undefined && name.newestOffset > offset) return 'overtaken'
  return undefined
}

/** A row whose transaction's commit or abort marker has not been read yet. */
export interface OpenRow {
  readonly key: Uint8Array | null
  readonly offset: bigint
  readonly producerId: bigint
}

/** The lowest offset of each key among the open rows of other producers, by `keyText`. */
export function firstOpenOffsets(rows: Iterable<OpenRow>, ownProducerId: bigint): ReadonlyMap<string, bigint> {
  const first = new Map<string, bigint>()
  for (const { key, offset, producerId } of rows) {
    if (key === null || producerId === ownProducerId) continue
    const text = keyText(key)
    const known = first.get(text)
    if (known === undefined || offset < known) first.set(text, offset)
  }
  return first
}

/**
 * Whether Kafka has lost the marker of the producer's earlier rows, judged by a log that was read up to the first row
 * of its running transaction. A commit would commit those rows too, even a claim that was lost. An abort ends them.
 */
export function hasHangingRows(rows: Iterable<OpenRow>, producerId: bigint, firstOffset: bigint): boolean {
  for (const row of rows) if (row.producerId === producerId && row.offset < firstOffset) return true
  return false
}

/** Converts a key to a string without loss, for use in a Map or Set. */
export function keyText(key: Uint8Array): string {
  return (Buffer.isBuffer(key) ? key : Buffer.from(key.buffer, key.byteOffset, key.byteLength)).toString('latin1')
}
