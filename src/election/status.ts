/**
 * What any process can say of a role: who holds it, since which term, and who waits.
 *
 * For observers: it may be out of date when it is read, so it fences nothing. `vacant` needs a read that reached the end of the partition
 * (I12), and `held` a lease whose age is known.
 */
import { type WithJson, withJson } from '../format/json.js'
import type { MemberId, Role } from '../format/names.js'
import type { FencingToken } from '../format/token.js'
import type { Authority } from './authority.js'
import { ageIsProven, type Receipt, seenAt } from './receipt.js'
import { needsLookup, type RoleState } from './role-state.js'
import { roster } from './succession.js'

/**
 * The state of a role's lease, as an observer sees it.
 *
 * - `vacant`: nobody holds the role.
 * - `held`: a lease is live.
 * - `expired`: the last holder's lease has expired and nobody took over yet.
 * - `unproven`: a lease of unknown age was there when reading began; a renewal, or one lease length, settles it.
 * - `unreadable`: the lease cannot be decoded.
 * - `unknown`: the log is being read again, or only the transaction coordinator can tell whether its lease is the
 * role's.
 */
export type LeadershipState = 'vacant' | 'held' | 'expired' | 'unproven' | 'unreadable' | 'unknown'

/** A member in the queue of a role. */
export interface WaitingMember {
  readonly memberId: MemberId
  /** The offset of its registration in the coordination topic. */
  readonly offset: bigint
  readonly rank: number
}

/**
 * The state of a role as one observer saw it. Prints as JSON, 64-bit numbers as text.
 *
 * @interface
 */
export type LeadershipStatus = WithJson<{
  readonly role: Role
  readonly state: LeadershipState
  /** The member that the lease names. */
  readonly holder?: MemberId
  /** The token that the lease names. */
  readonly token?: FencingToken
  /**
   * The producer id and epoch that the transaction coordinator has for the role. It differs from `token` after another
   * process has bumped the epoch. `describe` and `roles` give it, unless the coordinator does not know the role or could
   * not be asked. It belongs to no term until a lease names it, so do not fence with it.
   */
  readonly coordinatorToken?: FencingToken
  readonly term?: bigint
  /** False if `term` is only the smallest offset at which the token was seen, or if there is no term. */
  readonly termExact: boolean
  /** Whether the holder's token was the newest when the transaction coordinator was last asked. */
  readonly authority: Authority
  /** `authority` is `current`. */
  readonly current: boolean
  /** Times by the holder's wall clock, in ms since 1970. `expiresInMs` is counted on the observer's own clock; undefined while unproven. */
  readonly lease?: { readonly grantedAt: bigint; readonly deadline: bigint; readonly expiresInMs?: number }
  /** The members that wait for the role, in the order of the queue. */
  readonly roster: readonly WaitingMember[]
  /** The observer's wall clock, in ms since 1970. */
  readonly observedAt: number
}>

type StatusFields = Omit<LeadershipStatus, 'toJSON'>

export interface StatusContext {
  readonly role: Role
  /** Monotonic ms. */
  readonly now: number
  /** Wall clock, ms since 1970. */
  readonly observedAt: number
  /** The first registration of this process's incarnation for the role, if it has one. */
  readonly ownRegistration: Receipt | undefined
  /** Monotonic ms at which the partition was first read to its end; undefined until then. Only what came later was watched live. */
  readonly liveSince: number | undefined
  readonly authority: Authority
  readonly coordinatorToken?: FencingToken | undefined
}

/** The status of the role; an undefined `state` is one that is being read again. */
export function leadershipStatus(state: RoleState | undefined, context: StatusContext): LeadershipStatus {
  const { role, observedAt, coordinatorToken } = context
  const atCoordinator = coordinatorToken && { coordinatorToken }
  const lease = state?.lease
  if (state === undefined || lease?.kind !== 'lease') {
    return withJson<StatusFields>({
      role,
      state: withoutLease(state),
      ...atCoordinator,
      termExact: false,
      authority: 'unknown',
      current: false,
      roster: state === undefined ? [] : waiting(state),
      observedAt,
    })
  }
  const { now, ownRegistration, liveSince, authority } = context
  const isDated = (liveSince !== undefined && lease.receivedAt > liveSince) || ageIsProven(lease, ownRegistration)
  const remainingMs = seenAt(lease, ownRegistration) + lease.lengthMs - now
  const isUnproven = remainingMs > 0 && !isDated
  const { grantedAt, deadline } = lease
  return withJson<StatusFields>({
    role,
    state: remainingMs <= 0 ? 'expired' : isUnproven ? 'unproven' : 'held',
    holder: lease.member,
    token: lease.token,
    ...atCoordinator,
    term: lease.term,
    termExact: lease.termExact,
    authority,
    current: authority === 'current',
    lease: isUnproven
      ? { grantedAt, deadline }
      : { grantedAt, deadline, expiresInMs: Math.max(0, Math.floor(remainingMs)) },
    roster: waiting(state),
    observedAt,
  })
}

/** Whether there is anything to say of the role: somebody waits, or something is under its lease key. */
export function holdsAnything(state: RoleState): boolean {
  if (state.registrations.length > 0 || needsLookup(state)) return true
  return state.lease !== undefined && state.lease.kind !== 'tombstone'
}

function withoutLease(state: RoleState | undefined): LeadershipState {
  if (state === undefined) return 'unknown'
  if (state.lease?.kind === 'unreadable') return 'unreadable'
  return state.lease === undefined && needsLookup(state) ? 'unknown' : 'vacant'
}

function waiting(state: RoleState): readonly WaitingMember[] {
  return roster(state).map(({ memberId, offset, rank }) => ({ memberId, offset, rank }))
}
