/**
 * Keeps what the console knows of each role: the newest status with its findings, the time of its last change, and the
 * terms that were seen.
 *
 * The observer fills it. It keeps 100 terms a role. A role that is gone from the topic stays for an hour, because its
 * service may come back, and for as long as its job has a finding. One that `forget` has removed goes with the next
 * list.
 */
import type { Runtime } from '../../base/runtime.js'
import type { PastTerm, TermEnding } from '../../election/history.js'
import type { LeadershipStatus } from '../../election/status.js'
import type { MemberId } from '../../format/names.js'
import type { FencingToken } from '../../format/token.js'
import { isForgetMember } from '../forget-member.js'
import { findingsOf, type RoleFinding } from './findings.js'
import { isLate, isLongExpired } from './silence.js'

export interface RoleView {
  readonly status: LeadershipStatus
  /** Monotonic ms at which `status` came. */
  readonly putAt: number
  /** When the console last saw holder, state or term change, in ms since 1970; undefined if it saw no change. */
  readonly changedAt: number | undefined
  readonly findings: readonly RoleFinding[]
  /** The findings in the role's runs. Undefined until a reading has one. */
  readonly jobFindings?: readonly RoleFinding[]
  /** The cluster has not responded since the lease in `status` expired, so nobody can say who holds the role. */
  readonly isOutdated: boolean
  /** The starts of the recent terms by token, and the newest token that was read. Undefined until they are counted. */
  readonly recent?: { readonly starts: ReadonlyMap<string, bigint>; readonly readUpTo?: FencingToken | undefined }
}

/** A term that the console saw. Instants are ms since 1970, by the holder's clock if they come from its lease. */
export interface SeenTerm {
  readonly holder: MemberId
  readonly token: FencingToken
  readonly term: bigint
  readonly termExact: boolean
  readonly beganAt: number
  /** False if the term had begun before the console started, and its status does not say when. */
  readonly beganExact: boolean
  /** `expired`: its lease expired, and no other term was seen after it. */
  readonly ending: TermEnding | 'expired'
  readonly endedAt: number | undefined
  /** The time of its last renewal, if it expired or got a successor. */
  readonly silentSince: number | undefined
  /** Whether an exit notice ended its lease. `silentSince` is then the time of the notice. */
  readonly hasExited?: boolean
  readonly leaseMs: number
}

interface RegisteredRole {
  view: RoleView
  /** Monotonic ms at which the watch last reported the role. */
  watchedAt: number
  /** Monotonic ms at which holder, state or term last changed, or at which the role was first seen. */
  unchangedSince: number
  terms: readonly SeenTerm[]
  /** The newest ended terms that were read from the log, oldest first. */
  readTerms: readonly PastTerm[]
  /** Whether it is taken as removed by `forget`, once a list lacks it. */
  isRetired: boolean
}

const maxTerms = 100
const forgottenAfterMs = 3_600_000
/** `forget` wins the role and resigns within this time. */
const longestForgetMs = 5_000

export class RoleRegistry {
  readonly #runtime: Runtime
  readonly #changed: (role: string) => void
  readonly #entries = new Map<string, RegisteredRole>()
  /** How many roles were dropped so far. */
  #dropped = 0

  /** `changed` is called with each role whose view has changed or is gone. */
  constructor(runtime: Runtime, changed: (role: string) => void) {
    this.#runtime = runtime
    this.#changed = changed
  }

  /** Changes whenever a role is dropped, so it dates what was read of a role that the registry lacks. */
  get dropped(): number {
    return this.#dropped
  }

  /**
   * Takes a status from the watch, which is newer than any status from a list. A watch that is cut off reports
   * `unknown` without a holder. The role then becomes outdated, so that the console still shows who led it last.
   */
  putWatched(status: LeadershipStatus): void {
    const now = this.#runtime.monotonicNow()
    const known = this.#entries.get(status.role)
    if (status.state !== 'unknown' || known?.view.status.lease === undefined) this.#put(status, false, now)
    else {
      known.watchedAt = now
      this.#outdate(known)
    }
  }

  /**
   * Takes a list of all roles in the topic that was requested at `askedAt` (monotonic ms). It does not replace what the
   * watch has reported since.
   */
  putListed(statuses: readonly LeadershipStatus[], askedAt: number): void {
    const listed = new Set<string>(statuses.map(({ role }) => role))
    for (const status of statuses) {
      const known = this.#entries.get(status.role)
      if (known === undefined || known.watchedAt < askedAt) this.#put(status, true, known?.watchedAt ?? 0)
    }
    const now = this.#runtime.monotonicNow()
    for (const [role, { watchedAt, unchangedSince, view, isRetired }] of this.#entries) {
      const isGone = !listed.has(role) && watchedAt < askedAt && view.status.state === 'vacant'
      // A list leaves out a role that was given up, and so confirms that it is vacant.
      if (isGone && view.isOutdated) this.#put(view.status, true, watchedAt)
      if (!isGone || view.jobFindings?.length) continue
      if (!isRetired && now - unchangedSince < forgottenAfterMs) continue
      this.#dropped += 1
      this.#entries.delete(role)
      this.#changed(role)
    }
  }

  putRecent(role: string, recent: NonNullable<RoleView['recent']>): void {
    const entry = this.#entries.get(role)
    if (entry === undefined) return
    const before = entry.view.recent?.starts.size
    entry.view = { ...entry.view, recent }
    if (before !== recent.starts.size) this.#changed(role)
  }

  putJobFindings(role: string, jobFindings: readonly RoleFinding[]): void {
    const entry = this.#entries.get(role)
    if (entry === undefined || JSON.stringify(entry.view.jobFindings ?? []) === JSON.stringify(jobFindings)) return
    entry.view = { ...entry.view, jobFindings }
    this.#changed(role)
  }

  /** Only `forget` removes all runs of a role. */
  runsRemoved(role: string): void {
    this.putJobFindings(role, [])
    const entry = this.#entries.get(role)
    if (entry !== undefined) entry.isRetired = true
  }

  /** Call it while the cluster is silent. A role whose lease has run out becomes outdated: it may have a new holder. */
  outdateExpired(): void {
    const now = this.#runtime.monotonicNow()
    for (const entry of this.#entries.values()) {
      if (now - entry.view.putAt >= leaseLeftMs(entry.view.status)) this.#outdate(entry)
    }
  }

  /** The names of all roles, in no order. */
  roles(): Iterable<string> {
    return this.#entries.keys()
  }

  statuses(): readonly LeadershipStatus[] {
    return [...this.#entries.values()].map(({ view }) => view.status)
  }

  view(role: string): RoleView | undefined {
    return this.#entries.get(role)?.view
  }

  /** The terms that the console saw, oldest first. */
  terms(role: string): readonly SeenTerm[] {
    return this.#entries.get(role)?.terms ?? []
  }

  /**
   * A reading of the log, with the ended terms of earlier readings. Compaction removes them, and what the console saw
   * of a term says less than the log did.
   */
  withEarlierTerms(role: string, read: readonly PastTerm[]): readonly PastTerm[] {
    const entry = this.#entries.get(role)
    if (entry === undefined) return read
    const byToken = new Map([...read, ...entry.readTerms].map((term) => [term.token.toString(), term]))
    const terms = [...byToken.values()].sort((a, b) => Number(a.term - b.term))
    entry.readTerms = terms.filter(({ ending }) => ending !== 'open').slice(-maxTerms)
    return terms
  }

  #outdate(entry: RegisteredRole): void {
    if (entry.view.isOutdated) return
    entry.view = { ...entry.view, isOutdated: true }
    this.#changed(entry.view.status.role)
  }

  #put(status: LeadershipStatus, wasAsked: boolean, watchedAt: number): void {
    const { role, observedAt } = status
    const known = this.#entries.get(role)
    const now = this.#runtime.monotonicNow()
    const hasChanged = known !== undefined && !isSameTerm(known.view.status, status)
    const unchangedSince = known === undefined || hasChanged ? now : known.unchangedSince
    const view: RoleView = {
      ...known?.view,
      status,
      putAt: now,
      changedAt: hasChanged ? observedAt : known?.view.changedAt,
      findings: findingsOf(status, { wasAsked, unchangedMs: now - unchangedSince }),
      isOutdated: false,
    }
    const terms = hasChanged || known === undefined ? termsAfter(known?.terms, status) : known.terms
    const hasLed = known !== undefined && leads(known.view.status) && now - known.unchangedSince > longestForgetMs
    const isRetired = hasRetired(view) || (known?.isRetired === true && !hasLed)
    this.#entries.set(role, { view, watchedAt, unchangedSince, terms, readTerms: known?.readTerms ?? [], isRetired })
    if (known === undefined || shown(known.view) !== shown(view)) this.#changed(role)
  }
}

function leads(status: LeadershipStatus): boolean {
  return status.state === 'held' || (status.state === 'unproven' && !isLongExpired(status))
}

/**
 * The watch may skip the term of `mandate forget`, and `client.forget` has the id of an ordinary member. So a dead role
 * counts too: if it vanishes before anybody has led it for a while, it was removed.
 */
function hasRetired({ status, findings }: RoleView): boolean {
  const isDead = isLongExpired(status) || findings.some(({ code }) => code === 'expired' || code === 'nobody-leads')
  return isDead || isForgetMember(status.holder)
}

function isSameTerm(a: LeadershipStatus, b: LeadershipStatus): boolean {
  // `unproven` to `held` is not a change: the leader renewed for the first time since the console started.
  const stateOf = ({ state }: LeadershipStatus): string => (state === 'unproven' ? 'held' : state)
  return (
    stateOf(a) === stateOf(b) &&
    a.holder === b.holder &&
    a.term === b.term &&
    a.token?.toString() === b.token?.toString()
  )
}

/** The view as a text to compare, without the fields that change with time alone. */
function shown({ status, changedAt, findings, isOutdated }: RoleView): string {
  const { observedAt: _, lease, ...rest } = status.toJSON()
  const age = [lease?.expiresInMs === undefined, isLongExpired(status)]
  return JSON.stringify([rest, lease?.deadline, age, changedAt, findings, isOutdated])
}

/** How long the status keeps others from the role: 0 without a lease, a whole lease if its age is not known. */
function leaseLeftMs({ lease }: LeadershipStatus): number {
  return lease === undefined ? 0 : (lease.expiresInMs ?? Number(lease.deadline - lease.grantedAt))
}

/** The terms that were seen, after `status` has come. */
function termsAfter(terms: readonly SeenTerm[] | undefined, status: LeadershipStatus): readonly SeenTerm[] {
  const { state, holder, token, term, termExact, beganAt, lease, observedAt } = status
  if (state === 'unknown') return terms ?? []
  const earlier = terms?.slice(0, -1) ?? []
  const last = terms?.at(-1)
  const begins = holder !== undefined && token !== undefined && term !== undefined && lease !== undefined
  const renewedAt = Number(lease?.grantedAt)
  // Only an exit notice ends a lease before its renewal is late, and then the holder has led until now.
  const hasExited = last?.ending === 'open' && !isLate(observedAt - renewedAt, Number(lease?.deadline) - renewedAt)
  const end =
    state === 'expired'
      ? ({
          ending: 'expired',
          endedAt: observedAt,
          silentSince: hasExited ? observedAt : renewedAt,
          hasExited,
        } as const)
      : ({ ending: 'open', endedAt: undefined, silentSince: undefined, hasExited: false } as const)
  if (begins && last?.token.equals(token) && last.ending !== 'vacated')
    return [...earlier, { ...last, term, termExact, ...end }]
  const closing = begins ? 'succeeded' : state === 'unreadable' ? 'unreadable' : 'vacated'
  // The watch reports no renewals, and may report the successor before the expiry. Without an exit notice, a successor
  // has waited for a lease.
  const silentSince =
    last?.silentSince ?? (begins && last ? Math.max(last.beganAt, observedAt - last.leaseMs) : undefined)
  const wasOpen = last?.ending === 'open' || last?.ending === 'expired'
  const closed =
    last === undefined
      ? []
      : [wasOpen ? ({ ...last, ending: closing, endedAt: observedAt, silentSince } as const) : last]
  if (!begins) return [...earlier, ...closed]
  const begun: SeenTerm = {
    holder,
    token,
    term,
    termExact,
    beganAt: terms === undefined ? Number(beganAt ?? observedAt) : observedAt,
    beganExact: beganAt !== undefined || terms !== undefined,
    leaseMs: Number(lease.deadline - lease.grantedAt),
    ...end,
  }
  return [...earlier, ...closed, begun].slice(-maxTerms)
}
