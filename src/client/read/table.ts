/** `table`: folds the committed records of a topic into the newest value of each key. */

import { coordinationError } from '../../base/errors.js'
import type { Feed, ReadRecord } from '../../cluster/read/feed.js'
import { nameOf } from '../../cluster/read/source.js'
import { Loop } from './loop.js'
import type { ReadPlan } from './options.js'
import type { ReadOwner } from './owner.js'

interface Row {
  /** Holds the value from its start. A later value that fits is copied into it, so updates allocate nothing. */
  readonly bytes: Buffer
  /** -1 for a key that was deleted. */
  length: number
  timestamp: bigint
}

interface PartitionRows {
  readonly feed: Feed
  readonly jumps: number
  /** In the order of the newest writes. A key that is not UTF-8 stands as `notText` and its bytes in hex. */
  readonly rows: Map<string, Row>
}

/** The second half of a surrogate pair, with which no decoded text begins. */
const notText = '\udc00'
const noBytes = Buffer.alloc(0)

// Compaction may remove a key's record during a slow pass, after the key was written again behind the end of that pass.
// So a slow pass is followed by another, over what was written meanwhile. The limit keeps fast writers from holding it up.
const slowPassMs = 1_000
const maxPasses = 3

/** @throws `FORMAT` for a key that has a value and is not UTF-8: as text, different keys would become one. */
export async function tableOf(owner: ReadOwner, plan: ReadPlan): Promise<Map<string, Buffer>> {
  const { runtime } = owner.services
  const partitions = new Map<number, PartitionRows>()
  const startOf: ReadPlan['startOf'] = (_, partition) => partitions.get(partition)?.feed.position ?? 'earliest'
  for (let pass = 1; pass <= maxPasses; pass++) {
    const startedAt = runtime.monotonicNow()
    await readPass(owner, { ...plan, startOf }, partitions)
    if (runtime.monotonicNow() - startedAt < slowPassMs) break
  }
  return merged([...partitions.values()].sort((a, b) => a.feed.source.partition - b.feed.source.partition))
}

async function readPass(owner: ReadOwner, plan: ReadPlan, partitions: Map<number, PartitionRows>): Promise<void> {
  const loop = new Loop(owner, plan)
  loop.onJump = (text, { kind }) => {
    if (kind === 'replaced')
      loop.end(coordinationError('TRANSPORT', `The table cannot be read: ${text}`, { retriable: true }))
  }
  // A tombstone must hide the value of its key in another partition, where the key lay before partitions were added.
  const keepsDeleted = plan.partitions?.length !== 1
  try {
    await loop.open()
    for (let taken = await loop.next(); taken !== undefined; taken = await loop.next()) {
      const { feed, records } = taken
      const known = partitions.get(feed.source.partition)
      const rows = known?.rows ?? new Map<string, Row>()
      // Retention has deleted what was read so far, and perhaps the tombstones of those keys.
      if (feed.jumps !== (known?.feed === feed ? known.jumps : 0)) rows.clear()
      partitions.set(feed.source.partition, { feed, jumps: feed.jumps, rows })
      for (const record of records) put(rows, record, keepsDeleted)
    }
  } finally {
    loop.end()
  }
}

function put(rows: Map<string, Row>, { key, value, timestamp }: ReadRecord, keepsDeleted: boolean): void {
  if (key === null) return
  const name = nameOfKey(Buffer.isBuffer(key) ? key : Buffer.from(key))
  let row = rows.get(name)
  rows.delete(name)
  if (value === null) {
    if (keepsDeleted) rows.set(name, { bytes: noBytes, length: -1, timestamp })
    return
  }
  if (row === undefined || value.length > row.bytes.length)
    row = { bytes: Buffer.allocUnsafe(value.length), length: 0, timestamp }
  row.bytes.set(value)
  row.length = value.length
  row.timestamp = timestamp
  rows.set(name, row)
}

function nameOfKey(key: Buffer): string {
  const text = key.toString()
  return !text.includes('\ufffd') || key.equals(Buffer.from(text)) ? text : notText + key.toString('hex')
}

/** Of a key in several partitions, the record with the latest timestamp counts. */
function merged(partitions: readonly PartitionRows[]): Map<string, Buffer> {
  const newest = new Map<string, Row>()
  for (const { feed, rows } of partitions) {
    for (const [name, row] of rows) {
      if (name.startsWith(notText) && row.length >= 0) {
        const message = `The key 0x${name.slice(1)} in ${nameOf(feed.source)} is not UTF-8; write the keys of a table as text, and delete this one`
        throw coordinationError('FORMAT', message, { part: 'key', offset: 0 })
      }
      if (row.timestamp >= (newest.get(name)?.timestamp ?? row.timestamp)) newest.set(name, row)
    }
    rows.clear()
  }
  const table = new Map<string, Buffer>()
  for (const [name, { bytes, length }] of newest) {
    // Copied one after the other, because each scattered value would keep a whole slab of Node's pool of buffers.
    if (length >= 0) table.set(name, Buffer.from(bytes.subarray(0, length)))
    newest.delete(name)
  }
  return table
}
