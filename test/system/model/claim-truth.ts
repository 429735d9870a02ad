/**
 * Who owns the entity of the model, found out the slow way: by the markers and the coordinators, in the order of the log.
 *
 * It is what the view is checked against, so it must share nothing with it.
 */
import type { MemberId } from '../../../src/format/names.js'
import type { ClaimWorld } from './claim-world.js'
import { entityKey } from './claim-world.js'
import type { Log } from './world.js'

interface Row {
  readonly offset: bigint
  readonly producerId: bigint
  readonly isOfEntity: boolean
  readonly isTombstone: boolean
  /** Undefined before the marker is written. */
  readonly marker: 'commit' | 'abort' | undefined
}

const known = new WeakMap<Log, readonly Row[]>()

/** The offsets of the entity's rows whose commit was decided, with a marker or without. */
export function decidedOffsets(world: ClaimWorld): readonly bigint[] {
  return decided(world).flatMap(({ isOfEntity, offset }) => (isOfEntity ? [offset] : []))
}

/** The member that owns the entity by everything that was decided. */
export function trueOwner(world: ClaimWorld): MemberId | undefined {
  const rows = decided(world)
  const newest = rows.findLast(({ isOfEntity }) => isOfEntity)
  if (newest === undefined || newest.isTombstone) return undefined
  const { offset, producerId } = newest
  // A row names the session that its writer had then. Every other row of the writer itself ends that session or begins another.
  const isOver = rows.some((row) => !row.isOfEntity && row.producerId === producerId && row.offset > offset)
  return isOver ? undefined : world.members.find(({ idAndEpoch }) => idAndEpoch.producerId === producerId)?.id
}

function decided({ log, members }: ClaimWorld): readonly Row[] {
  const deciding = new Set(
    members.filter(({ transaction }) => transaction === 'committing').map(({ idAndEpoch }) => idAndEpoch.producerId),
  )
  return rowsOf(log).filter(({ marker, producerId }) =>
    marker === undefined ? deciding.has(producerId) : marker === 'commit',
  )
}

function rowsOf(log: Log): readonly Row[] {
  const rows =
    known.get(log) ??
    log.batches.flatMap(({ records: [record], producerId }, at) => {
      if (record === undefined) return []
      const ending = log.batches.find((other, index) => index > at && other.producerId === producerId && other.control)
      const isOfEntity = Buffer.compare(record.key ?? new Uint8Array(), entityKey) === 0
      const marker = ending?.control === 'other' ? undefined : ending?.control
      return [{ offset: record.offset, producerId, isOfEntity, isTombstone: record.value === null, marker }]
    })
  known.set(log, rows)
  return rows
}
