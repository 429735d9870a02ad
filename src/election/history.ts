/**
 * The terms of a role that are still in its log: who led, since when, and how that ended.
 *
 * Pure over its own state: it is given the records of one reading and must not ask anything. What counts as a lease is
 * decided by the fold of `role-state.ts`, so a term under a producer id that nobody has named (I7, proven lease) is
 * left out.
 */
import { type WithJson, withJson } from '../format/json.js'
import type { MemberId, Role } from '../format/names.js'
import type { FencingToken } from '../format/token.js'
import { type CountedLease, type LeaseEntry, timeOf } from './lease-entry.js'
import type { ReadRecord } from './record.js'
import { applyRecord, emptyRoleState, forgetBelow, type RoleState } from './role-state.js'

/**
 * How a past term ended.
 *
 * - `open`: nothing in the log follows it; `describe` reports whether its lease is live.
 * - `vacated`: it was resigned, or an operator deposed it.
 * - `succeeded`: a lease of another token follows.
 * - `unreadable`: a lease that cannot be read follows.
 */
export type TermEnding = 'open' | 'vacated' | 'succeeded' | 'unreadable'

/**
 * One term of a role, as the coordination topic records it. `JSON.stringify` writes its 64-bit numbers as text.
 *
 * @interface
 */
export type PastTerm = WithJson<{
  /** The id of the member that led the term. */
  readonly holder: MemberId
  /**
   * The producer id and epoch that the broker checked in this term. Tokens have no order: to compare terms, use `term`.
   */
  readonly token: FencingToken
  /** The number of the term. Each later term has a greater one, so this is the fencing number for a database. */
  readonly term: bigint
  /** False if `term` is an estimate: the smallest offset at which the token was seen. */
  readonly termExact: boolean
  /**
   * When the term began, in ms since 1970: the time of its first lease record. The time is the broker's, or the
   * leader's if the topic has no append times.
   */
  readonly beganAt: bigint
  /**
   * False if the start is not known, as it may be for old records or for a leader of another port. `beganAt` is then
   * the time of the oldest lease record that compaction has left, and the term may have begun earlier.
   */
  readonly beganExact: boolean
  /** The time of the term's last lease record, in ms since 1970, by the same clock as `beganAt`. */
  readonly confirmedAt: bigint
  /** How the term ended, or `open` if the topic shows no end. */
  readonly ending: TermEnding
  /**
   * The time of the record that ended the term, in ms since 1970, by the same clock as `beganAt`. Undefined if the term
   * is open, or if that record has no time.
   */
  readonly endedAt?: bigint
}>

type PastTermFields = Omit<PastTerm, 'toJSON'>

type Draft = { -readonly [Field in keyof PastTermFields]: PastTermFields[Field] }

/** The newest terms of one role, from the records of its partition in the order in which they settle. */
export class TermHistory {
  readonly #role: Role
  readonly #maxTerms: number
  readonly #terms: Draft[] = []
  #state: RoleState

  /** `named`: the producer ids that are known to be the role's. */
  constructor(role: Role, named: Iterable<bigint>, maxTerms: number) {
    this.#role = role
    this.#maxTerms = maxTerms
    this.#state = emptyRoleState(role, { named })
  }

  /**
   * Takes one more settled record; those of other roles are passed over. Nothing below `settledBelow` can still settle.
   */
  take(read: ReadRecord, settledBelow: bigint): void {
    if (read.kind === 'unreadable-key' || read.role !== this.#role) return
    const before = this.#state.lease
    this.#state = forgetBelow(applyRecord(this.#state, read).state, settledBelow)
    const { lease } = this.#state
    if (lease !== undefined && lease !== before) this.#addLease(lease)
  }

  /** The terms that were seen, oldest first. */
  terms(): readonly PastTerm[] {
    return this.#terms.map((draft) => withJson<PastTermFields>({ ...draft }))
  }

  #addLease(lease: LeaseEntry): void {
    const last = this.#terms.at(-1)
    const open = last?.ending === 'open' ? last : undefined
    if (lease.kind !== 'lease') {
      if (open !== undefined) end(open, lease.kind === 'tombstone' ? 'vacated' : 'unreadable', lease.appendTime)
    } else if (open?.token.equals(lease.token)) {
      open.term = lease.term
      open.termExact = lease.termExact
      open.beganAt = lease.beganAt ?? open.beganAt
      open.beganExact = lease.beganAt !== undefined
      open.confirmedAt = timeOf(lease)
    } else {
      if (open !== undefined) end(open, 'succeeded', timeOf(lease))
      this.#terms.push(begun(lease))
      if (this.#terms.length > this.#maxTerms) this.#terms.shift()
    }
  }
}

function begun(lease: CountedLease): Draft {
  const { member, token, term, termExact, beganAt } = lease
  return {
    holder: member,
    token,
    term,
    termExact,
    beganAt: beganAt ?? timeOf(lease),
    beganExact: beganAt !== undefined,
    confirmedAt: timeOf(lease),
    ending: 'open',
  }
}

function end(draft: Draft, ending: TermEnding, at: bigint | undefined): void {
  draft.ending = ending
  if (at !== undefined) draft.endedAt = at
}
