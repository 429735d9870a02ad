/**
 * Who owned what in a fleet, from commit to commit, and the rows that should not have been committed.
 *
 * The raw log is read here by the codecs alone: by none of the functions that members use.
 */
import type { EntityRow } from '../../../../src/format/fleet/entity.js'
import { decodeEntityRow } from '../../../../src/format/fleet/entity.js'
import { decodeFleetKey } from '../../../../src/format/fleet/key.js'
import { decodeMemberRow, type MemberRow } from '../../../../src/format/fleet/member.js'
import type { StoredBatch } from '../../../../src/testing/memory/served.js'
import { Counts } from '../counts.js'

export type Committed = StoredBatch['records'][number] & {
  readonly producerId: bigint
  readonly marker: bigint
  /** The times of its batch and of its marker. */
  readonly appendedAt: number
  readonly markedAt: number
  readonly partitionLeaderEpoch: number
}

export const textOf = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString()

/** The committed records of a log in the order of their markers. */
export function committedIn(batches: readonly StoredBatch[]): readonly Committed[] {
  const open = new Map<bigint, readonly StoredBatch[]>()
  return batches.flatMap((batch) => {
    const { producerId, control, baseOffset: marker } = batch
    const earlier = open.get(producerId) ?? []
    open.set(producerId, control === undefined ? [...earlier, batch] : [])
    if (control !== 'commit') return []
    const markedAt = Number(batch.maxTimestamp)
    return earlier.flatMap(({ records, maxTimestamp, partitionLeaderEpoch }) =>
      records.map((record) => ({
        ...record,
        producerId,
        marker,
        appendedAt: Number(maxTimestamp),
        markedAt,
        partitionLeaderEpoch,
      })),
    )
  })
}

/** How a term ended. */
export interface TermEnd {
  readonly isClean: boolean
  readonly note?: string | undefined
}

export interface LoggedTerm {
  readonly entity: string
  readonly member: string
  readonly before: TermEnd
  /** Undefined unless the owner ended the term by a row. */
  end?: TermEnd
  /** When the row was appended that ended it: the entity's next one, or one that ended its owner's session. */
  endedAt?: number
}

export class Ledger {
  readonly violations: string[] = []
  readonly counts: Counts = new Counts()
  readonly terms: Map<bigint, LoggedTerm> = new Map()
  /** The member that each producer id belongs to. */
  readonly writers: Map<bigint, string> = new Map()
  readonly #sessions = new Map<string, MemberRow & { readonly session: bigint }>()
  readonly #rows = new Map<string, { readonly offset: bigint; readonly row: EntityRow | undefined }>()

  constructor(batches: readonly StoredBatch[]) {
    for (const record of committedIn(batches)) {
      const key = decodeFleetKey(record.key ?? new Uint8Array())
      if (key.kind === 'member') this.#takeMember(key.member, record)
      if (key.kind === 'entity') this.#takeEntity(key.entity, record)
    }
  }

  get members(): readonly string[] {
    return [...this.#sessions.keys()]
  }

  rowOf(member: string): MemberRow | undefined {
    return this.#sessions.get(member)
  }

  /** The entities and shards that ever had a row. */
  get names(): readonly string[] {
    return [...this.#rows.keys()]
  }

  ownerOf(entity: string): string | undefined {
    return this.#ownerIn(this.#rows.get(entity)?.row)
  }

  #ownerIn(row: EntityRow | undefined): string | undefined {
    const owner = row?.owner
    return owner !== undefined && this.#sessions.get(owner.member)?.session === owner.session ? owner.member : undefined
  }

  #takeMember(member: string, { offset, value, producerId, appendedAt }: Committed): void {
    const row = value === null ? undefined : decodeMemberRow(value)
    if (row?.session === undefined) this.#endTerms((term) => term.member === member, appendedAt)
    if (row === undefined) {
      this.counts.note(this.#sessions.get(member)?.isDraining === true ? 'log: left' : 'log: evicted')
      this.#sessions.delete(member)
      return
    }
    const { session = offset } = row
    if (session !== offset && session !== this.#sessions.get(member)?.session) {
      this.violations.push(`the row of ${member} at ${offset} brings session ${session} back`)
    }
    this.#sessions.set(member, { ...row, session })
    this.writers.set(producerId, member)
  }

  #endTerms(isEnded: (term: LoggedTerm) => boolean, at: number): void {
    for (const term of this.terms.values()) if (isEnded(term)) term.endedAt ??= at
  }

  #takeEntity(entity: string, { offset, value, producerId, appendedAt }: Committed): void {
    const row = value === null ? undefined : decodeEntityRow(value)
    const [known, owner, writer] = [this.#rows.get(entity), this.ownerOf(entity), this.writers.get(producerId)]
    const name = `the row of ${entity} at ${offset} by ${writer}`
    if (known !== undefined && known.offset > offset) {
      this.violations.push(`${name} was committed below the one at ${known.offset}, which hides it`)
      return
    }
    if (owner === undefined && row?.owner === undefined && isSameEnd(endIn(row), endBeforeClaim(known?.row))) {
      this.counts.note('log: vacant row written again')
      this.#rows.set(entity, { offset, row })
      return
    }
    if (writer !== (owner ?? this.#ownerIn(row))) {
      this.violations.push(`${name} changes what ${owner ?? 'nobody'} owns`)
    }
    this.#rows.set(entity, { offset, row })
    // The same term, written again.
    if (row?.term !== undefined) return
    this.#endTerms((term) => term.entity === entity, appendedAt)
    const ended = owner === undefined ? undefined : this.terms.get(known?.row?.term ?? known?.offset ?? -1n)
    if (ended !== undefined) ended.end = endIn(row)
    if (row?.owner === undefined) this.counts.note('log: released')
    else {
      this.counts.note(ended === undefined ? 'log: claimed' : 'log: handed off')
      this.terms.set(offset, { entity, member: row.owner.member, before: ended?.end ?? endBeforeClaim(known?.row) })
    }
  }
}

/** A row without a last member tells as little as a tombstone. */
function endIn(row: EntityRow | undefined): TermEnd {
  return row?.lastMember === undefined ? { isClean: true } : row
}

function isSameEnd(one: TermEnd, other: TermEnd): boolean {
  return one.isClean === other.isClean && one.note === other.note
}

function endBeforeClaim(replaced: EntityRow | undefined): TermEnd {
  return replaced?.owner === undefined ? endIn(replaced) : { isClean: false }
}
