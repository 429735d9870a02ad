/** `table`: folds the committed records of a topic into the newest value of each key. */

import { coordinationError, retriableError } from '../base/errors.js'
import { withSignal } from '../base/linked-signal.js'
import { limitOf, retentionSetting } from '../base/retention.js'
import { nameOf } from '../kafka/requests/source.js'
import { readSettings } from '../kafka/requests/topic.js'
import type { Services } from '../services/services.js'
import type { FetchBuffer } from './fetch/fetch-buffer.js'
import { HoleChase } from './fetch/hole-chase.js'
import { type TimedRecord, timedRecord } from './fetch/taking.js'
import { Loop } from './loop.js'
import type { ReadPlan } from './options.js'
import type { ReadOwner } from './owner.js'
import { PackedRows, type Row } from './packed-rows.js'

interface PartitionRows {
  readonly buffer: FetchBuffer
  readonly jumps: number
  /**
   * The row that was written last comes last. The map's key is the record's key as text. If that is not UTF-8, it is
   * `notText` followed by the bytes in hex.
   */
  readonly rows: Map<string, Row>
}

/** The second half of a surrogate pair, with which no decoded text begins. */
const notText = '\udc00'
/** The gaps that replaced values may leave, as a share of the live ones. Closing them copies the small values. */
const gapShare = { whileReading: 1, inResult: 0.25 }

const defaultTombstoneMs = 24 * 60 * 60_000
/** Topics whose settings a client may not read. Each further question would only be logged by the broker as denied. */
const undescribed = new WeakMap<Services, Set<string>>()

/**
 * @throws `FORMAT` for a key that has a value and is not UTF-8: as text, different keys would become one. `TOPIC` if
 *   compaction may have spoilt two readings in a row.
 */
export async function tableOf(owner: ReadOwner, plan: ReadPlan): Promise<Map<string, Buffer>> {
  const first = await tryTable(owner, plan)
  // The cleaner has just run, so a second reading is shorter, and unlikely to meet it again.
  const table = first instanceof Map ? first : await tryTable(owner, plan)
  if (table instanceof Map) return table
  const { topic, setting, risk, tookMs } = table
  const message = `The table of '${topic}' was read twice, and each time it ${risk}. Raise ${setting} of the topic well above the ${Math.ceil(tookMs)} ms that a reading took`
  throw coordinationError('TOPIC', message, { topic, setting })
}

/** Why a reading may be wrong, and the topic's setting that prevents it. */
interface Doubt {
  readonly topic: string
  readonly setting: string
  readonly risk: string
  readonly tookMs: number
}

async function tryTable(owner: ReadOwner, plan: ReadPlan): Promise<Map<string, Buffer> | Doubt> {
  const { runtime } = owner.services
  const startedAt = runtime.monotonicNow()
  const packed = new PackedRows()
  const partitions = await readRows(owner, plan, packed)
  const tookMs = runtime.monotonicNow() - startedAt
  const overtaken = partitions.find(({ buffer }) => buffer.chase?.isOvertaken)?.buffer.source.topic
  if (overtaken !== undefined) {
    const risk = 'may have missed the newest value of a key, because compaction removed records before they were read'
    return { topic: overtaken, setting: 'min.compaction.lag.ms', risk, tookMs }
  }
  const holed = partitions.find(({ buffer }) => buffer.chase?.hasLateHole)?.buffer.source.topic
  if (holed !== undefined && tookMs >= (await tombstoneMs(owner, plan, holed))) {
    const risk = 'may have kept a deleted key, because reading took longer than the topic keeps tombstones'
    return { topic: holed, setting: retentionSetting, risk, tookMs }
  }
  return valuesOf(merged(partitions, packed), packed)
}

/** In the order of the partitions. */
async function readRows(owner: ReadOwner, plan: ReadPlan, packed: PackedRows): Promise<readonly PartitionRows[]> {
  const partitions = new Map<FetchBuffer, PartitionRows>()
  const loop = new Loop(owner, { ...plan, startOf: () => 'earliest' })
  loop.onBuffer = (buffer) => {
    buffer.chase = new HoleChase()
  }
  loop.onJump = (text, { kind }) => {
    if (kind === 'replaced') loop.end(retriableError(`The table cannot be read: ${text}; try again`))
  }
  // A tombstone must hide the value of its key in another partition, where the key lay before partitions were added.
  const keepsDeleted = plan.partitions?.length !== 1
  try {
    await loop.open()
    for (let taken = await loop.next(timedRecord); taken !== undefined; taken = await loop.next(timedRecord)) {
      const { buffer, records } = taken
      const known = partitions.get(buffer)
      const rows = known?.rows ?? new Map<string, Row>()
      // After a jump, retention has deleted what was read so far, and perhaps the tombstones of those keys.
      if (known?.jumps !== buffer.jumps) {
        for (const row of rows.values()) packed.free(row)
        rows.clear()
        partitions.set(buffer, { buffer, jumps: buffer.jumps, rows })
      }
      for (const record of records) put(rows, packed, record, keepsDeleted)
      if (packed.hasGaps(gapShare.whileReading)) for (const one of partitions.values()) packed.closeGaps(one.rows)
    }
  } finally {
    loop.end()
  }
  return [...partitions.values()].sort((a, b) => a.buffer.source.partition - b.buffer.source.partition)
}

/** How long the topic keeps a tombstone after the cleaner has removed the older records of its key. */
async function tombstoneMs({ services, signal }: ReadOwner, plan: ReadPlan, topic: string): Promise<number> {
  const refused = undescribed.get(services) ?? new Set()
  undescribed.set(services, refused)
  if (refused.has(topic)) return defaultTombstoneMs
  const { cluster } = services
  const asking = readSettings(cluster, topic, cluster.deadline(1)).then(
    (settings) => {
      if (settings === undefined) refused.add(topic)
      return limitOf(settings, retentionSetting) ?? defaultTombstoneMs
    },
    () => defaultTombstoneMs,
  )
  return await withSignal(withSignal(asking, signal), plan.signal)
}

function put(rows: Map<string, Row>, packed: PackedRows, record: TimedRecord, keepsDeleted: boolean): void {
  const { key, value, timestamp } = record
  if (key === null) return
  const name = nameOfKey(Buffer.isBuffer(key) ? key : Buffer.from(key))
  const row = rows.get(name)
  if (row !== undefined) rows.delete(name)
  if (value !== null || keepsDeleted) rows.set(name, packed.write(value, timestamp, row))
  else if (row !== undefined) packed.free(row)
}

function nameOfKey(key: Buffer): string {
  const text = key.toString()
  return !text.includes('\ufffd') || key.equals(Buffer.from(text)) ? text : notText + key.toString('hex')
}

/**
 * Moves all rows into the first partition's map, and drops the tombstones. Of a key in several partitions, the record
 * with the latest timestamp counts.
 */
function merged(partitions: readonly PartitionRows[], packed: PackedRows): Map<string, Row> {
  const newest = partitions[0]?.rows ?? new Map<string, Row>()
  for (const { buffer, rows } of partitions) {
    for (const [name, row] of rows) {
      if (name.startsWith(notText) && !packed.isTombstone(row)) {
        const message = `The key 0x${name.slice(1)} in ${nameOf(buffer.source)} is not UTF-8; write the keys of a table as text, and delete this one`
        throw coordinationError('FORMAT', message, { part: 'key', offset: 0 })
      }
      if (rows === newest) continue
      const rival = newest.get(name)
      const isNewest = rival === undefined || packed.timestampOf(row) >= packed.timestampOf(rival)
      if (isNewest) newest.set(name, row)
      if (rival !== undefined) packed.free(isNewest ? rival : row)
    }
    if (rows !== newest) rows.clear()
  }
  for (const [name, row] of newest) {
    if (!packed.isTombstone(row)) continue
    packed.free(row)
    newest.delete(name)
  }
  return newest
}

/** Turns the map itself into the result, because a second one would hold every key again. */
function valuesOf(rows: Map<string, Row>, packed: PackedRows): Map<string, Buffer> {
  if (packed.hasGaps(gapShare.inResult)) packed.closeGaps(rows)
  const table: Map<string, Row | Buffer> = rows
  for (const [name, row] of rows) table.set(name, packed.bytesOf(row))
  return table as Map<string, Buffer>
}
