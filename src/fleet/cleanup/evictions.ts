/**
 * Evicts a dead member: bumps its producer epoch, so that the broker refuses its writes, and deletes it from the
 * fleet's log, which frees its entities. Every member watches the others' leases. The members try to evict one after
 * another, in an order that all compute alike, until one has succeeded.
 */

import { coordinationError } from '../../base/errors.js'
import { maxOf } from '../../base/extremes.js'
import type { Timer } from '../../base/runtime.js'
import type { CoordinationLog, Services, Term } from '../../client/internals.js'
import { holderHasReturned, maxHeadStarts, stallMs } from '../../election/head-start.js'
import { expiryOf } from '../../election/lease-entry.js'
import { needsLookup } from '../../election/role-state.js'
import { type FleetName, memberRole } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { transactionKey } from '../../kafka/requests/coordinator.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { Survey } from '../../kafka/requests/survey.js'
import { isFencedFailure } from '../../kafka/requests/transaction.js'
import type { FleetLog } from '../log/fleet-log.js'
import { sessionOf } from '../log/fleet-view.js'
import { hashOf } from '../placement/rendezvous.js'
import { confirmNewTokens } from './dead-roles.js'
import { evictionOrder, graceAfterOutageMs, lastOutage } from './eviction-order.js'
import { takeDown } from './take-down.js'

export interface EvictionsOptions {
  readonly services: Services
  readonly log: FleetLog
  readonly member: MemberId
  /** Returns this member's leadership of its own role, if any. Only a member that renews its lease may evict others. */
  readonly roleTerm: () => Pick<Term, 'health' | 'renew' | 'setRenewalPhase'> | undefined
  /** Called at each check, when the leases of all members have been read. */
  readonly leasesRead?: (coordination: CoordinationLog) => void
}

/** Another member whose lease has expired, or that holds no lease at all. It may be evicted from `since` on. */
interface Absence {
  readonly session: bigint
  /** When the lease counts as expired, in monotonic ms. */
  readonly since: number
}

const longestPauseMs = 1_000
const staleCoordinatorMs = 100
/** From this many peers on, members align their renewals, so that a few Fetches bring all their leases. */
const manyPeers = 4

export class Evictions {
  readonly #options: EvictionsOptions
  readonly #absences = new Map<MemberId, Absence>()
  readonly #inProgress = new Map<MemberId, Promise<void>>()
  /** By session, how often its eviction was put off because Kafka stalled. */
  readonly #headStarts = new Map<bigint, number>()
  readonly #stopping = new AbortController()
  #timer: Timer | undefined
  #coordination: CoordinationLog | undefined
  // After a Kafka outage, live members look dead because they could not renew. So each sign of an outage sets this
  // monotonic time to one renewal interval later, or more with a short lease, which gives them time to renew. This
  // member evicts nobody until it has renewed its own lease after this time, which proves that Kafka works again.
  #trustedFrom = Number.NEGATIVE_INFINITY
  /** Monotonic instant at which this member's last confirmed renewal began. */
  #confirmedAt: number | undefined
  #isOverdue = false

  constructor(options: EvictionsOptions) {
    this.#options = options
    void this.#watch()
  }

  isExpired(member: MemberId): boolean {
    const { services, log } = this.#options
    const absence = this.#absences.get(member)
    if (absence === undefined || absence.session !== sessionOf(log.view, member)) return false
    return absence.since <= services.runtime.monotonicNow()
  }

  /**
   * Whether the peer is late with its renewal: at most half of its lease is left. With a long renewal interval the
   * threshold is lower, so that a peer that renews on time does not look late.
   */
  isLate(peer: MemberId): boolean {
    const { services, log, roleTerm } = this.#options
    const { leaseMs, renewIntervalMs } = services.settings.policy
    const now = services.runtime.monotonicNow()
    const partLeft = Math.min(0.5, 0.75 * (1 - renewIntervalMs / leaseMs))
    const own = roleTerm()
    // In a Kafka outage all peers look late, so report none while this member has trouble itself.
    if (own === undefined || own.health.confirmedMsAgo > (1 - partLeft) * leaseMs || now < this.#trustedFrom)
      return false
    const state = this.#coordination?.stateOf(memberRole(log.view.fleet, peer))
    if (state === undefined || needsLookup(state)) return false
    const expiry = expiryOf(state.lease, undefined, leaseMs) ?? this.#absences.get(peer)?.since
    const lengthMs = state.lease?.kind === 'lease' ? state.lease.lengthMs : leaseMs
    return expiry !== undefined && expiry - now <= partLeft * lengthMs
  }

  /** How many entities and shards belong to other members whose lease has expired. */
  get orphans(): number {
    const { owned } = this.#options.log.view
    const expired = [...this.#absences].filter(([peer]) => this.isExpired(peer))
    return expired.reduce((sum, [, { session }]) => sum + (owned.get(session) ?? 0), 0)
  }

  /** The longest time that another member has kept entities after its lease expired, in ms. */
  get orphanedMs(): number {
    const { services, log } = this.#options
    const owners = [...this.#absences].filter(
      ([peer, { session }]) => this.isExpired(peer) && log.view.owned.has(session),
    )
    return maxOf(
      owners.map(([, { since }]) => services.runtime.monotonicNow() - since),
      0,
    )
  }

  /** Cancels the evictions that have not fenced their member yet, and waits for the others to complete. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    this.#timer?.cancel()
    await Promise.all(this.#inProgress.values())
  }

  async #watch(): Promise<void> {
    const { runtime } = this.#options.services
    let pauseMs = longestPauseMs
    try {
      pauseMs = await this.#check()
    } catch (error) {
      this.#warn({ err: error }, 'The check for dead members of the fleet failed; trying again')
    }
    if (!this.#stopping.signal.aborted) this.#timer = runtime.setTimer(pauseMs, () => void this.#watch())
  }

  /** Starts the evictions that are due. Resolves with the delay until the next check, in ms. */
  async #check(): Promise<number> {
    const { services, log, member } = this.#options
    const { runtime, settings } = services
    const { leaseMs, renewIntervalMs, staggerMs } = settings.policy
    this.#trackOwnState()
    const peers = [...log.view.members.newest.keys()].filter(
      (peer) => peer !== member && sessionOf(log.view, peer) !== undefined,
    )
    this.#options.roleTerm()?.setRenewalPhase(peers.length >= manyPeers ? hashOf(log.view.fleet) : undefined)
    const deadline = services.cluster.deadline(1, this.#stopping.signal)
    const coordination = await services.log(deadline)
    this.#coordination = coordination
    const unread = peers
      .map((peer) => memberRole(log.view.fleet, peer))
      .filter((role) => coordination.liveSince(role) === undefined)
    if (unread.length > 0) await coordination.readAllToEnd(unread, deadline)

    await confirmNewTokens({ services, log, coordination }, peers, deadline)

    const now = runtime.monotonicNow()
    let next = now + longestPauseMs
    for (const peer of peers) {
      const expiry = this.#trackAbsence(coordination, peer, now)
      if (expiry !== undefined && expiry > now) next = Math.min(next, expiry)
    }
    for (const peer of this.#absences.keys()) if (sessionOf(log.view, peer) === undefined) this.#absences.delete(peer)
    this.#options.leasesRead?.(coordination)

    if (this.#absences.size === 0) this.#headStarts.clear()

    const absent = [...this.#absences].filter(([, { since }]) => now >= since)
    const expiries = absent.map(([, { since }]) => since)
    // Many leases that expire together suggest an outage. But those members may really be dead, so postpone evictions
    // by only one renewal interval.
    this.#trackTrouble(lastOutage(expiries, peers.length, leaseMs), renewIntervalMs)
    const own = this.#options.roleTerm()
    const mayJudge = this.#mayJudge()
    if (this.#trustedFrom > now) next = Math.min(next, this.#trustedFrom)
    else if (absent.length > 0 && own !== undefined && !mayJudge) {
      // A peer looks dead, but this member may not evict until a renewal of its own proves that Kafka works again.
      // Renew now to save time. Then check again from the start, because the peer may have renewed meanwhile.
      await own.renew()
      return 0
    }
    const living = [member, ...peers.filter((peer) => !this.#absences.has(peer))]
    for (const [peer, { session, since }] of absent) {
      const rank = evictionOrder(living, peer, session).indexOf(member)
      const dueAt = Math.max(since, this.#trustedFrom) + rank * staggerMs
      if (dueAt > now) next = Math.min(next, dueAt)
      else if (mayJudge && !this.#inProgress.has(peer)) this.#evict(coordination, peer, session)
    }
    return Math.max(next - now, 1)
  }

  #mayJudge(): boolean {
    this.#trackOwnState()
    return this.#options.roleTerm() !== undefined && (this.#confirmedAt ?? 0) >= this.#trustedFrom
  }

  // Postpones evictions if this member has had trouble reaching Kafka. `failures` records only requests that got no
  // response. So an overdue renewal of the own lease also counts as trouble, which covers a broker that returns errors.
  #trackOwnState(): void {
    const { runtime, settings, failures } = this.#options.services
    const { leaseMs, renewIntervalMs } = settings.policy
    const now = runtime.monotonicNow()
    const own = this.#options.roleTerm()
    const overdueMs = (renewIntervalMs + leaseMs) / 2
    if (own !== undefined) this.#confirmedAt = now - own.health.confirmedMsAgo
    // If the renewal was overdue at the last check, count the grace period from the newest confirmed renewal.
    if (this.#isOverdue) this.#trackTrouble(this.#confirmedAt)
    this.#isOverdue = now - (this.#confirmedAt ?? now) > overdueMs
    this.#trackTrouble(this.#isOverdue ? now : failures.lastAt)
  }

  #trackTrouble(at: number | undefined, graceMs = graceAfterOutageMs(this.#options.services.settings.policy)): void {
    if (at !== undefined) this.#trustedFrom = Math.max(this.#trustedFrom, at + graceMs)
  }

  // Records the peer as absent if its lease has expired or it has none, and clears that record otherwise. Returns the
  // monotonic time from which the peer counts as expired, or undefined if the state of its lease is not known yet.
  #trackAbsence(coordination: CoordinationLog, peer: MemberId, now: number): number | undefined {
    const { services, log } = this.#options
    const { leaseMs } = services.settings.policy
    const session = sessionOf(log.view, peer)
    const state = coordination.stateOf(memberRole(log.view.fleet, peer))
    if (session === undefined || state === undefined || needsLookup(state)) {
      this.#absences.delete(peer)
      return undefined
    }
    const expiry = expiryOf(state.lease, undefined, leaseMs)
    const known = this.#absences.get(peer)
    // A live peer has no lease for a moment after it resigned or was fenced. So a peer without a lease counts as
    // expired only `leaseMs` after this process first saw it without one.
    const since = expiry ?? (known?.session === session ? known.since : now + leaseMs)
    if (since > now && expiry !== undefined) this.#absences.delete(peer)
    else this.#absences.set(peer, { session, since })
    return since
  }

  #evict(coordination: CoordinationLog, peer: MemberId, session: bigint): void {
    const eviction = this.#takeDown(coordination, peer, session)
      .catch((error: unknown) => {
        // Another process has bumped the epoch: a member that evicts the peer too, or the restarted peer.
        if (isFencedFailure(error)) return
        this.#warn({ member: peer, err: error }, 'A dead member could not be evicted; trying again')
      })
      .finally(() => this.#inProgress.delete(peer))
    this.#inProgress.set(peer, eviction)
  }

  async #takeDown(coordination: CoordinationLog, peer: MemberId, session: bigint): Promise<void> {
    const { services, log } = this.#options
    const { runtime, settings, cluster } = services
    const deadline = cluster.deadline(2, this.#stopping.signal)
    const role = memberRole(log.view.fleet, peer)
    const beganAt = runtime.monotonicNow()
    const headStarts = this.#headStarts.get(session) ?? 0
    // An outage may have hit only the peer's partition or coordinator, so this member's own renewals do not show it.
    const reportStall = (): void => {
      const now = runtime.monotonicNow()
      // One early error may only mean that the cached coordinator was stale. Only later errors count as a stall.
      const failedForMs = (services.coordinators.lastErrorAt(transactionKey(role)) ?? beganAt) - beganAt
      const hasStalled = now - beganAt > stallMs(settings.policy) || failedForMs > staleCoordinatorMs
      if (headStarts >= maxHeadStarts || !(hasStalled || holderHasReturned(coordination.stateOf(role)))) return
      this.#headStarts.set(session, headStarts + 1)
      this.#trackTrouble(now)
    }
    const isDead = (): boolean => {
      reportStall()
      this.#trackAbsence(coordination, peer, runtime.monotonicNow())
      return sessionOf(log.view, peer) === session && this.isExpired(peer) && this.#mayJudge()
    }
    await takeDown({ services, log, coordination }, peer, isDead, deadline).catch((error: unknown) => {
      reportStall()
      throw error
    })
  }

  #warn(fields: object, message: string): void {
    const { services, log } = this.#options
    if (!this.#stopping.signal.aborted) services.diagnostics.warn({ fleet: log.view.fleet, ...fields }, message)
  }
}

/**
 * Checks that this process may evict other members. Otherwise a dead one would keep its entities for ever.
 *
 * Evicting a member requires WRITE on its transactional id, `FLEET/MEMBER`. This asks the broker about the id `FLEET/`.
 * No member has that id, so only a prefix or wildcard ACL grants it, and such an ACL covers all members. The check
 * passes if no broker responds in time.
 *
 * @throws `UNAUTHORIZED` without WRITE on the transactional ids of all members; the signal's reason.
 */
export async function checkPermissions(services: Services, fleet: FleetName, deadline: Deadline): Promise<void> {
  const asked = await new Survey(services.cluster).mayWriteUnder(`${fleet}/`, deadline)
  // A client with no permission at all on the id gets `forbidden`. One that lacks only WRITE gets the value false.
  const isRefused = asked.kind === 'forbidden' || (asked.kind === 'responded' && !asked.value)
  if (!isRefused) return
  const resource = `all transactional ids that begin with '${fleet}/'`
  const message = `Write on ${resource}: the broker refused it, and members need it to take over from dead ones; grant WRITE on TransactionalId '${fleet}/' with the pattern type PREFIXED, or with ZooKeeper on '${fleet}'`
  throw coordinationError('UNAUTHORIZED', message, { operation: 'Write', resource })
}
