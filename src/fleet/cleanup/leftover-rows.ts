/**
 * Finds the rows of a fleet's log that no member will touch again, and replaces or deletes them.
 *
 * Such a write obeys the rule of a claim: it is read back, and commits only if nobody else has written its key. A claim
 * that lies behind it in the log sees it and waits. So it never hides an owner, and terms, which are offsets, only
 * rise.
 */
import { type Runtime, yieldToEventLoop } from '../../base/runtime.js'
import type { EntityRow } from '../../format/fleet/entity.js'
import type { FleetKey } from '../../format/fleet/key.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import type { ProducedRecord } from '../../kafka/requests/record-types.js'
import { Withdrawn } from '../../topics/table/claims.js'
import { keyText } from '../../topics/table/judge.js'
import type { FleetLog } from '../log/fleet-log.js'
import { type FleetView, ownerOf } from '../log/fleet-view.js'
import { requestedMove } from '../log/requests.js'
import type { RowCommit } from '../log/row-commit.js'
import { type RowWriter, rowWriter } from '../log/rows.js'

/** Something that a fleet keeps in Kafka although no running process uses it. */
export interface Leftover {
  /**
   * What was left behind.
   *
   * - `member`: a member whose lease has expired, and that nobody has evicted.
   * - `registration`: the registration of a process that died during `join`.
   * - `entity`: an entity that has no live owner and no note. Its record only says that it did not end cleanly.
   * - `note`: an entity that has no owner, but has a note.
   * - `bar`: a decommissioned member id.
   * - `request`: an operator's request to a member or a term that has ended.
   */
  readonly kind: 'member' | 'registration' | 'entity' | 'note' | 'bar' | 'request'
  /** The name of the entity, or the id of the member. */
  readonly name: string
}

type RowKey =
  | { readonly kind: 'entity' | 'move'; readonly entity: EntityName }
  | { readonly kind: Exclude<FleetKey['kind'], 'entity' | 'move' | 'forget' | 'load'>; readonly member: MemberId }

export interface LeftoverRows extends Leftover {
  /** The rows, each with the offset at which it was found. */
  readonly found: readonly { readonly key: RowKey; readonly offset: bigint }[]
  /** For an entity: its row. */
  readonly row?: EntityRow
  /** For an entity: the row to write. Without it the rows are deleted. */
  readonly replacement?: EntityRow
}

const rowsPerTick = 2_500
const rowsPerTransaction = 1_000

/**
 * Lists what `pick` returns for each leftover, with pauses for the event loop. The entities of the members in `dead`
 * are listed as if those were evicted.
 */
export async function leftoverRows<T>(
  log: FleetLog,
  runtime: Runtime,
  pick: (leftover: LeftoverRows) => T | undefined,
  dead: ReadonlySet<string | undefined> = new Set(),
): Promise<readonly T[]> {
  const { view } = log
  const leftovers: T[] = [...barsIn(view), ...requestsIn(view)].flatMap((leftover) => pick(leftover) ?? [])
  let seen = 0
  for (const [entity, { row, offset }] of view.entities.newest) {
    const owner = ownerOf(view, entity)
    if (row !== undefined && (owner === undefined || dead.has(owner.member))) {
      // A note in a row with an owner was meant for that owner. No later `start` gets it.
      const kind = row.owner === undefined && row.note !== undefined ? 'note' : 'entity'
      const picked = pick({ kind, name: entity, row, found: [{ key: { kind: 'entity', entity }, offset }] })
      if (picked !== undefined) leftovers.push(picked)
    }
    if (++seen % rowsPerTick === 0) await yieldToEventLoop(runtime)
  }
  return leftovers
}

function* barsIn(view: FleetView): Generator<LeftoverRows> {
  for (const member of new Set([...view.members.newest.keys(), ...view.requests.decommission.newest.keys()])) {
    const own = view.members.newest.get(member)
    if (own !== undefined && own.row?.isGone !== true) continue
    const found = (['member', 'decommission'] as const).flatMap((kind) => {
      const offset = offsetOf(view, { kind, member })
      return offset === undefined ? [] : [{ key: { kind, member }, offset }]
    })
    yield { kind: 'bar', name: member, found }
  }
}

function* requestsIn(view: FleetView): Generator<LeftoverRows> {
  for (const kind of ['weight', 'drain'] as const) {
    for (const [member, { row, offset }] of view.requests[kind].newest) {
      // A member whose row this version cannot read may be alive.
      const own = view.members.newest.get(member)
      if (row === undefined || (own !== undefined && own.row?.isGone !== true)) continue
      yield { kind: 'request', name: member, found: [{ key: { kind, member }, offset }] }
    }
  }
  for (const [entity, { row, offset }] of view.requests.move.newest) {
    if (row === undefined || requestedMove(view, entity) !== undefined) continue
    yield { kind: 'request', name: entity, found: [{ key: { kind: 'move', entity }, offset }] }
  }
}

/** Replaces or deletes the rows, and resolves with those that it did. Rows that somebody else has written stay. */
export async function rewriteRows(
  log: FleetLog,
  runtime: Runtime,
  leftovers: readonly LeftoverRows[],
  commit: (rows: RowCommit) => Promise<unknown>,
): Promise<readonly Leftover[]> {
  const rows = rowWriter(log.view.fleet, runtime)
  const done: Leftover[] = []
  for (let first = 0; first < leftovers.length; first += rowsPerTransaction) {
    const batch = leftovers.slice(first, first + rowsPerTransaction).map((leftover) => ({
      leftover,
      records: leftover.found.map(({ key }) => recordOf(rows, key, leftover.replacement)),
    }))
    const written = await commitUntouched(log, batch, commit)
    for (const { leftover } of written) done.push({ kind: leftover.kind, name: leftover.name })
  }
  return done
}

interface Rewrite {
  readonly leftover: LeftoverRows
  readonly records: readonly ProducedRecord[]
}

/** Each abort leaves out at least one rewrite, so the loop ends. */
async function commitUntouched(
  log: FleetLog,
  batch: readonly Rewrite[],
  commit: (rows: RowCommit) => Promise<unknown>,
): Promise<readonly Rewrite[]> {
  let left = batch
  const keepUntouched = (ownProducerId: bigint): void => {
    const others = [...log.openRows()].filter(({ producerId }) => producerId !== ownProducerId)
    const open = new Set(others.map(({ key }) => key && keyText(key)))
    const before = left.length
    left = left.filter(
      ({ leftover, records }) =>
        leftover.found.every(({ key, offset }) => offsetOf(log.view, key) === offset) &&
        !records.some(({ key }) => key !== null && open.has(keyText(key))),
    )
    if (left.length < before) throw new Withdrawn()
  }
  while (left.length > 0) {
    try {
      await commit({ records: () => left.flatMap(({ records }) => records), check: keepUntouched })
      break
    } catch (error) {
      if (!(error instanceof Withdrawn)) throw error
    }
  }
  return left
}

function offsetOf(view: FleetView, key: RowKey): bigint | undefined {
  if ('entity' in key) return (key.kind === 'move' ? view.requests.move : view.entities).newest.get(key.entity)?.offset
  return (key.kind === 'member' ? view.members : view.requests[key.kind]).newest.get(key.member)?.offset
}

function recordOf(rows: RowWriter, key: RowKey, replacement: EntityRow | undefined): ProducedRecord {
  if ('entity' in key) {
    const { kind, entity } = key
    return kind === 'move' ? rows.request({ kind, entity }, undefined) : rows.entity(entity, replacement)
  }
  const { kind, member } = key
  return kind === 'member' ? rows.member(member, undefined) : rows.request({ kind, member }, undefined)
}
