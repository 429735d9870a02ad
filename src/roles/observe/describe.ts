/**
 * Describes a role's holder, all roles, or a token's authority: reads the log, asks the coordinator, and repeats both
 * where they disagree.
 *
 * It must not write, and no decision about a term may rest on what it gives.
 */
import { isCoordinationError } from '../../base/errors.js'
import { type Instant, instantOf } from '../../base/runtime.js'
import { type Authority, authorityOf } from '../../election/authority.js'
import type { LeaseEnd } from '../../election/lease-age.js'
import { isBeingFinished } from '../../election/lookup.js'
import type { RoleState } from '../../election/role-state.js'
import { holdsAnything, isAgeInDoubt, type LeadershipStatus, leadershipStatus } from '../../election/status.js'
import type { Role } from '../../format/names.js'
import { FencingToken } from '../../format/token.js'
import { type Deadline, pause } from '../../kafka/requests/deadline.js'
import { describeTransactions } from '../../kafka/requests/describe-transactions.js'
import type { TransactionLookup } from '../../kafka/requests/epoch-bump.js'
import { transportError } from '../../kafka/requests/failures.js'
import { concurrentTransactionsDelayMs } from '../../kafka/requests/retry.js'
import type { Services } from '../../services/services.js'
import type { CoordinationLog } from '../../topics/coordination-log.js'
import { readLateMarkers } from '../late-markers.js'
import type { LeaseAges, UndatedRole } from './lease-ages.js'
import { readMissedRenewals } from './renewals.js'

interface Evidence {
  readonly state: RoleState | undefined
  readonly lookup: TransactionLookup
  readonly transactionVersion: number
}

interface ObservedRole extends Evidence {
  readonly log: CoordinationLog
  readonly at: Instant
}

export interface KnownRole {
  readonly state: RoleState | undefined
  readonly authority: Authority
  readonly lookup?: TransactionLookup | undefined
  readonly leaseEnd?: LeaseEnd | undefined
  /**
   * When this was observed; default now. The lease may have been renewed since, so the status is that of this instant.
   */
  readonly at?: Instant
}

/** How long the markers of a transaction are waited for. */
const longestMarkerWaitMs = 1_000

/**
 * Without `ages`, a lease that was not seen being written stays `unproven`. A caller that decides by the state must
 * pass none.
 */
export async function describeRole(
  services: Services,
  role: Role,
  deadline: Deadline,
  ages?: LeaseAges,
): Promise<LeadershipStatus> {
  const observed = await observe(services, role, deadline, tokenOf)
  const endOf = await ages?.date(undatedOf(services, observed.log, [observed]), deadline)
  return statusOf(services, observed.log, role, { ...observed, leaseEnd: endOf?.(observed.state) })
}

/**
 * As `describeRole`. `isExplained`: the log accounts for everything that the coordinator shows; no epoch bump lacks its
 * record.
 */
export async function observeRole(
  services: Services,
  role: Role,
  deadline: Deadline,
): Promise<{ readonly status: LeadershipStatus; readonly isExplained: boolean }> {
  const observed = await observe(services, role, deadline, tokenOf)
  return { status: statusOf(services, observed.log, role, observed), isExplained: agrees(observed, observed.authority) }
}

/**
 * The states of all roles that are led, were not given up, or are waited for, by one read and few lookups. `ages` is as
 * in `describeRole`.
 */
export async function describeAll(
  services: Services,
  deadline: Deadline,
  ages?: LeaseAges,
): Promise<readonly LeadershipStatus[]> {
  try {
    const log = await services.log(deadline)
    const known = await observeAll(services, log, deadline)
    const endOf = await ages?.date(undatedOf(services, log, known.values()), deadline)
    return [...known].map(([role, one]) => statusOf(services, log, role, { ...one, leaseEnd: endOf?.(one.state) }))
  } catch (error) {
    if (deadline.signal?.aborted) throw deadline.signal.reason
    throw transportError(error)
  }
}

async function observeAll(
  services: Services,
  log: CoordinationLog,
  deadline: Deadline,
): Promise<ReadonlyMap<Role, KnownRole>> {
  const readAt = services.runtime.monotonicNow()
  const [, transactionVersion] = await Promise.all([
    log.readAllToEnd(undefined, deadline),
    services.transactionVersion(deadline),
  ])
  await readLateMarkers(services, log, log.knownRoles(), deadline)
  const roles = log.knownRoles().filter((role) => {
    const state = log.stateOf(role)
    return state === undefined || holdsAnything(state)
  })
  const lookups = await describeTransactions(services.cluster, roles, deadline)
  for (const role of roles) {
    const lookup = lookups.get(role)
    if (lookup !== undefined && !isCoordinationError(lookup)) log.applyLookup(role, lookup)
  }
  const instantFor = await readMissedRenewals(services.runtime, log, roles, readAt, deadline)
  const known = new Map<Role, KnownRole>()
  const keep = (role: Role, one: KnownRole): unknown => known.set(role, { at: instantFor(role), ...one })
  const unexplained: Role[] = []
  for (const role of roles) {
    deadline.signal?.throwIfAborted()
    const lookup = lookups.get(role)
    if (isCoordinationError(lookup)) {
      keep(role, { state: log.stateOf(role), authority: 'unknown' })
      continue
    }
    const state = log.stateOf(role)
    // The lookup may have made a tombstone count, so that the role was given up.
    if (state !== undefined && !holdsAnything(state)) continue
    const observed = lookup === undefined ? undefined : { state, lookup, transactionVersion }
    const authority = observed === undefined ? 'unknown' : judge(observed, tokenOf(state))
    const isPlain = observed !== undefined && agrees(observed, authority)
    // An unexplained role is kept too, so that the list has the order of the log.
    keep(role, isPlain ? { state, authority, lookup } : { state, authority: 'unknown' })
    if (!isPlain) unexplained.push(role)
  }
  const observeAgain = async (role: Role): Promise<void> => {
    const one = await observe(services, role, deadline, tokenOf)
    if (one.state === undefined || holdsAnything(one.state)) keep(role, one)
    else known.delete(role)
  }
  // Together they share their requests. One by one, each would take round trips of its own.
  await Promise.all(unexplained.map(observeAgain))
  return known
}

/** Those of the roles whose leases only the coordinator's clock can date now. */
export function undatedOf(
  services: Services,
  log: CoordinationLog,
  roles: Iterable<KnownRole>,
): readonly UndatedRole[] {
  return [...roles].flatMap((known) => {
    const { state, lookup } = known
    if (state === undefined || lookup === undefined) return []
    return isAgeInDoubt(statusOf(services, log, state.role, known)) ? [{ state, lookup }] : []
  })
}

export function statusOf(
  { runtime }: Services,
  log: CoordinationLog,
  role: Role,
  { state, authority, lookup, leaseEnd, at = instantOf(runtime) }: KnownRole,
): LeadershipStatus {
  return leadershipStatus(state, {
    role,
    now: at.monotonic,
    observedAt: at.wall,
    ownRegistration: undefined,
    liveSince: log.liveSince(role),
    authority,
    coordinatorToken: lookup && coordinatorTokenOf(lookup),
    leaseEnd,
  })
}

/** The coordinator lists an id with the epoch -1 until its first epoch bump is stored. */
function coordinatorTokenOf({ found, producerId, producerEpoch }: TransactionLookup): FencingToken | undefined {
  return found && producerId >= 0n && producerEpoch >= 0 ? FencingToken.of(producerId, producerEpoch) : undefined
}

function tokenOf(state: RoleState | undefined): FencingToken | undefined {
  return state?.lease?.kind === 'lease' ? state.lease.token : undefined
}

/** Whether the broker accepts `token` for the role now. */
export async function checkTokenOf(
  services: Services,
  role: Role,
  token: FencingToken,
  deadline: Deadline,
): Promise<Authority> {
  const { authority } = await observe(services, role, deadline, () => token)
  return authority
}

/**
 * Observes until log and coordinator agree. The coordinator decides a commit before its marker can be read, so while it
 * writes markers the log lags behind: wait for that. After any other mismatch observe once more, and then give what was
 * seen.
 */
async function observe(
  services: Services,
  role: Role,
  deadline: Deadline,
  tokenOf: (state: RoleState | undefined) => FencingToken | undefined,
): Promise<ObservedRole & { readonly authority: Authority }> {
  const { runtime } = services
  const giveUpAt = Math.min(deadline.expiresAt, runtime.monotonicNow() + longestMarkerWaitMs)
  try {
    let mismatches = 0
    for (let attempt = 0; ; attempt++) {
      const observed = await observeOnce(services, role, deadline)
      const authority = judge(observed, tokenOf(observed.state))
      if (agrees(observed, authority)) return { ...observed, authority }
      const isFinishing = isBeingFinished(observed.lookup)
      // The transaction may have been finished between the reading and the lookup, so a single mismatch proves nothing.
      if (isFinishing ? runtime.monotonicNow() >= giveUpAt : ++mismatches > 1) return { ...observed, authority }
      if (isFinishing) await pause(runtime, concurrentTransactionsDelayMs(attempt), deadline)
    }
  } catch (error) {
    if (deadline.signal?.aborted) throw deadline.signal.reason
    throw transportError(error)
  }
}

/** Whether the log accounts for what the lookup shows. */
function agrees({ state, lookup }: Evidence, authority: Authority): boolean {
  if (authority === 'current') return true
  const lease = state?.lease
  // Without a lease in the log, an id that the coordinator knows may be the role's first leader, who came after the
  // reading.
  if (lease === undefined) return !lookup.found
  return lookup.producerId === lease.header.producerId && lookup.producerEpoch === lease.header.producerEpoch
}

async function observeOnce(services: Services, role: Role, deadline: Deadline): Promise<ObservedRole> {
  const log = await services.log(deadline)
  const readAt = services.runtime.monotonicNow()
  const [, transactionVersion] = await Promise.all([
    log.readToEnd(role, deadline),
    services.transactionVersion(deadline),
  ])
  await readLateMarkers(services, log, [role], deadline)
  const lookup = await services.lookups.lookUp(role, deadline)
  log.applyLookup(role, lookup)
  const instantFor = await readMissedRenewals(services.runtime, log, [role], readAt, deadline)
  const [state, at] = [log.stateOf(role), instantFor(role)]
  // Not `vacant` before it is certain that the role lies in no other partition.
  if (lookup.found && state !== undefined && state.lease === undefined) await log.readElsewhere(deadline)
  return { log, state, lookup, transactionVersion, at }
}

function judge({ state, lookup, transactionVersion }: Evidence, token: FencingToken | undefined): Authority {
  if (state === undefined || token === undefined) return 'unknown'
  return authorityOf(token, state, lookup, transactionVersion)
}
