/**
 * Decides which of a member's rows to write again, because an aborted row of the same key follows them in the log.
 *
 * A replica that misses the abort marker takes that row for committed. A lost claim or an aborted eviction would then
 * hide the owner, and a reader of the replica would become a second one. A newer row wins on every replica, for readers
 * and for the cleaner.
 */
import { minOf } from '../../base/extremes.js'
import { decodeKeyFor, type FleetKey } from '../../format/fleet/key.js'
import type { MemberId } from '../../format/names.js'
import type { SettledRecord } from '../../topics/read/markers.js'
import { keyText } from '../../topics/table/judge.js'
import { decoded } from '../../topics/table/rows.js'
import type { FleetLog } from '../log/fleet-log.js'

/** A broker that has just died still counts as in sync, by default for up to 45 s. */
const watchMs = 60_000

interface AbortedRow {
  readonly key: FleetKey
  offset: bigint
  /** When the abort marker was read, in monotonic ms. */
  abortedAt: number
  /** A replica has been out of sync since then. */
  mayBeMissed: boolean
}

export class AbortedRows {
  readonly #log: FleetLog
  readonly #member: MemberId
  /** The newest aborted row of each key, by `keyText`. */
  readonly #rows = new Map<string, AbortedRow>()

  constructor(log: FleetLog, member: MemberId) {
    this.#log = log
    this.#member = member
  }

  track(records: readonly SettledRecord[], now: number): void {
    const { view } = this.#log
    for (const { key: bytes, offset } of records) {
      if (bytes === null) continue
      const { value: key } = decoded(bytes, () => decodeKeyFor(view, bytes))
      if ((key?.kind !== 'entity' && key?.kind !== 'member') || key.fleet !== view.fleet) continue
      const text = keyText(bytes)
      const row = this.#rows.get(text) ?? { key, offset, abortedAt: now, mayBeMissed: false }
      if (offset > row.offset) row.offset = offset
      row.abortedAt = now
      this.#rows.set(text, row)
    }
  }

  /**
   * Takes a check of the replicas. Each check returns a key again until the log shows its new row, so a failed write is
   * retried.
   */
  dueKeys(areInSync: boolean, now: number): readonly FleetKey[] {
    const firstOpen = minOf(Array.from(this.#log.openRows(), ({ offset }) => Number(offset)))
    const due: FleetKey[] = []
    for (const [text, row] of this.#rows) {
      row.mayBeMissed ||= !areInSync
      const own = this.#ownOffsetOf(row.key)
      const hidesOwn = own !== undefined && own < row.offset
      // An earlier claim or handoff that is still open may yet make this member the owner.
      const isHarmless = !hidesOwn && firstOpen > row.offset
      if (isHarmless || (!row.mayBeMissed && now - row.abortedAt >= watchMs)) this.#rows.delete(text)
      else if (hidesOwn && row.mayBeMissed) due.push(row.key)
    }
    return due
  }

  /** The offset of the key's committed row, if that row is this member's. */
  #ownOffsetOf(key: FleetKey): bigint | undefined {
    const [log, member] = [this.#log, this.#member]
    if (key.kind === 'member' && key.member === member) return log.view.members.newest.get(member)?.offset
    if (key.kind === 'entity' && log.ownerOf(key.entity)?.member === member) return log.newestOffsetOf(key.entity)
    return undefined
  }
}
