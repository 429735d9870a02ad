/** Converts between `LastTerm`, which says how an ownership ended, and the entity row that stores it. */
import { coordinationError } from '../../base/errors.js'
import { type EntityRow, encodeEntityRow } from '../../format/fleet/entity.js'
import type { MemberId } from '../../format/names.js'

/** How an entity's last term ended. */
export interface LastTerm {
  /** The id of the member that owned the entity in that term. */
  readonly memberId: string
  /**
   * True if `finish` succeeded. False after a crash or a forced move, which means that whatever was only in memory is
   * lost.
   */
  readonly isClean: boolean
  /** The text that the previous owner's `finish` returned. Absent after a crash. */
  readonly note?: string
}

/**
 * Builds the `last` argument of `start` from an entity's row. After a claim, `row` is the row that the claim replaced;
 * if it still names an owner, that owner never finished. With `isHandoff`, `row` is the one that names the new owner.
 */
export function lastTermIn(row: EntityRow | undefined, isHandoff = false): LastTerm | undefined {
  if (row === undefined) return undefined
  const { owner, lastMember, isClean, note } = row
  if (owner !== undefined && !isHandoff) return { memberId: owner.member, isClean: false }
  if (lastMember === undefined) return undefined
  return note === undefined ? { memberId: lastMember, isClean } : { memberId: lastMember, isClean, note }
}

/** The `LastTerm` after `finish` has returned `note`. @throws `CONFIG` if the note is no string or too long */
export function cleanEnd(memberId: MemberId, note: unknown): LastTerm {
  if (note === undefined || note === null) return { memberId, isClean: true }
  if (typeof note !== 'string') {
    const message = `\`finish\` returned a value of the type ${typeof note}; return a string as the checkpoint (note) for the next owner, or nothing`
    throw coordinationError('CONFIG', message, { option: 'note' })
  }
  const last = { memberId, isClean: true, note }
  encodeEntityRow(rowAfter(last, 0n))
  return last
}

export function rowAfter(last: LastTerm | undefined, since: bigint): EntityRow {
  const lastMember = last?.memberId as MemberId | undefined
  return { since, lastMember, isClean: last?.isClean ?? false, note: last?.note }
}

/** Builds the row of a released entity. Returns undefined (delete the row) if it has no note and no unclean end. */
export function vacantRow(last: LastTerm | undefined, since: bigint): EntityRow | undefined {
  return last === undefined || (last.isClean && last.note === undefined) ? undefined : rowAfter(last, since)
}

/** Whether the entity was released because `start` threw after a handoff. Only such a row has `reason` but no owner. */
export function isTurnedDown(row: EntityRow | undefined): boolean {
  return row?.owner === undefined && row?.reason !== undefined
}
