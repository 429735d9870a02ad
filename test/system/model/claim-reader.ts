/**
 * What a member of the model knows after it has read so much of the log, by the functions of `src`.
 *
 * How far a process has read is searched in full: wherever one batch more would make it see something else, both cases are taken.
 */

import type { FleetView } from '../../../src/fleet/log/fleet-view.js'
import {
  emptyFleetFold,
  forgetTombstones,
  newestOffsetOf,
  ownerOf,
  takeRecord,
} from '../../../src/fleet/log/fleet-view.js'
import type { MemberId } from '../../../src/format/names.js'
import type { OpenTransactions } from '../../../src/topics/read/markers.js'
import { oldestOpenOffset, settleBatch } from '../../../src/topics/read/markers.js'
import type { Objection } from '../../../src/topics/table/judge.js'
import { firstOpenOffsets, keyText, objectionTo } from '../../../src/topics/table/judge.js'
import { entity, entityKey, fleet } from './claim-world.js'
import type { Log } from './world.js'

interface Reading {
  readonly owner: MemberId | undefined
  readonly newestOffset: bigint | undefined
  readonly openRows: readonly {
    readonly key: Uint8Array | null
    readonly offset: bigint
    readonly producerId: bigint
  }[]
}

/** Something that a process may see, and the fewest batches that show it. */
export interface Sight<T> {
  readonly seen: T
  readonly read: number
}

/** Whom a reader takes for the owner, after at least so many batches. */
export function ownersSeen(log: Log, from: number): readonly Sight<MemberId | undefined>[] {
  return everySight(log, from, ({ owner }) => owner)
}

/** Whether a row is the newest of the entity, after at least so many batches. */
export function newestSeen(log: Log, from: number, row: bigint): readonly Sight<boolean>[] {
  return everySight(log, from, ({ newestOffset }) => newestOffset === row)
}

/** What the judge says of a claim once it was read. */
export function judgements(
  log: Log,
  from: number,
  row: bigint,
  producerId: bigint,
): readonly Sight<Objection | undefined>[] {
  const own = log.batches.findIndex(({ baseOffset }) => baseOffset === row) + 1
  return everySight(log, Math.max(from, own), ({ owner, newestOffset, openRows }) =>
    objectionTo(row, {
      isVacant: owner === undefined,
      newestOffset,
      firstOpenOffset: firstOpenOffsets(openRows, producerId).get(keyText(entityKey)),
    }),
  )
}

/** How many batches show what became of a row; undefined = its marker is not written yet. */
export function settledAt(log: Log, row: bigint, producerId: bigint): number | undefined {
  const at = log.batches.findIndex(
    (batch) => batch.baseOffset > row && batch.control !== undefined && batch.producerId === producerId,
  )
  return at < 0 ? undefined : at + 1
}

function everySight<T>(log: Log, from: number, see: (reading: Reading) => T): readonly Sight<T>[] {
  const sights: Sight<T>[] = []
  for (let read = from; read <= log.batches.length; read++) {
    const seen = see(readingOf(log, read))
    if (!sights.some((sight) => sight.seen === seen)) sights.push({ seen, read })
  }
  return sights
}

const readings = new WeakMap<Log, Map<number, Reading>>()

function readingOf(log: Log, count: number): Reading {
  const known = readings.get(log) ?? new Map<number, Reading>()
  readings.set(log, known)
  const reading = known.get(count) ?? read(log, count)
  known.set(count, reading)
  return reading
}

function read({ batches }: Log, count: number): Reading {
  const fold = emptyFleetFold(fleet)
  const open: OpenTransactions = new Map()
  for (const batch of batches.slice(0, count)) {
    for (const record of settleBatch(open, batch, 0)) takeRecord(fold, record)
    forgetTombstones(fold, oldestOpenOffset(open) ?? batch.lastOffset + 1n)
  }
  const view: FleetView = fold
  const openRows = [...open].flatMap(([producerId, ofProducer]) =>
    ofProducer.flatMap(({ records }) => records.map(({ key, offset }) => ({ key, offset, producerId }))),
  )
  return { owner: ownerOf(view, entity)?.member, newestOffset: newestOffsetOf(view, entity), openRows }
}
