/**
 * Buries dead members: mints their transactional id, so that the broker refuses whatever they still send, and removes their rows, which makes their
 * entities vacant.
 *
 * Every member watches the leases of the others. One of them acts, in an order that all compute alike; the next one follows if nothing happened.
 */
import { isCoordinationError } from '../../base/errors.js'
import type { Timer } from '../../base/runtime.js'
import {
  type CoordinationLog,
  mintUntilAnswered,
  type Services,
  type Term,
  untilVacant,
  vacate,
} from '../../client/internals.js'
import type { Deadline } from '../../cluster/deadline.js'
import { describeTransactions } from '../../cluster/describe-transactions.js'
import { abortHanging } from '../../cluster/hanging.js'
import { expiryOf } from '../../election/lease-entry.js'
import { needsLookup } from '../../election/role-state.js'
import { memberRole } from '../../format/fleet/names.js'
import { type MemberId, parseRole } from '../../format/names.js'
import type { FleetLog } from '../log/fleet-log.js'
import { sessionOf } from '../log/fleet-view.js'
import { evictionOrder, lastOutage } from './eviction-order.js'
import { lastRowsOf, type RowWriter } from './rows.js'

export interface EvictionsOptions {
  readonly services: Services
  readonly log: FleetLog
  readonly rows: RowWriter
  readonly member: MemberId
  /** The running term of this member's own role; undefined between two terms. Only a member that renews may judge others. */
  readonly roleTerm: () => Pick<Term, 'health' | 'renew'> | undefined
}

/** A member's session whose lease has run out, as this process has seen it. */
interface Absence {
  readonly session: bigint
  /** Monotonic ms since which the role has no live lease. */
  readonly since: number
}

const longestPauseMs = 1_000

/** Watches until `stop` is called. */
export class Evictions {
  readonly #options: EvictionsOptions
  readonly #absences = new Map<MemberId, Absence>()
  readonly #inFlight = new Map<MemberId, Promise<void>>()
  readonly #stopping = new AbortController()
  #timer: Timer | undefined
  /** A renewal that began after this monotonic instant proves that Kafka and the network are well, and that the others had time to renew. */
  #trustedFrom = Number.NEGATIVE_INFINITY
  /** Monotonic instant at which this member's last confirmed renewal began. */
  #confirmedAt: number | undefined

  constructor(options: EvictionsOptions) {
    this.#options = options
    void this.#watch()
  }

  /** Whether the member's lease has run out. */
  isExpired(member: MemberId): boolean {
    const { services, log } = this.#options
    const absence = this.#absences.get(member)
    if (absence === undefined || absence.session !== sessionOf(log.view, member)) return false
    return absence.since <= services.runtime.monotonicNow()
  }

  /** The longest time for which a member has owned something since its lease ran out, in ms. */
  get orphanedMs(): number {
    const { services, log } = this.#options
    const owners = [...this.#absences].filter(
      ([peer, { session }]) => this.isExpired(peer) && log.view.owned.has(session),
    )
    return Math.max(0, ...owners.map(([, { since }]) => services.runtime.monotonicNow() - since))
  }

  /** Resolves when no burial is in flight. Only those that have minted are completed. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    this.#timer?.cancel()
    await Promise.all(this.#inFlight.values())
  }

  async #watch(): Promise<void> {
    const { runtime } = this.#options.services
    let pauseMs = longestPauseMs
    try {
      pauseMs = await this.#check()
    } catch (error) {
      this.#warn({ err: error }, 'Dead members of the fleet could not be looked for; trying again')
    }
    if (!this.#stopping.signal.aborted) this.#timer = runtime.setTimer(pauseMs, () => void this.#watch())
  }

  /** Buries whom this member has to bury now. Resolves with the time after which to look again, in ms. */
  async #check(): Promise<number> {
    const { services, log, member } = this.#options
    const { runtime, settings } = services
    const { leaseMs, staggerMs } = settings.policy
    this.#noteOwnState()
    const peers = [...log.view.members.newest.keys()].filter(
      (peer) => peer !== member && sessionOf(log.view, peer) !== undefined,
    )
    const deadline = { expiresAt: runtime.monotonicNow() + settings.requestTimeoutMs, signal: this.#stopping.signal }
    const coordination = await services.log(deadline)
    const unread = peers
      .map((peer) => memberRole(log.view.fleet, peer))
      .filter((role) => coordination.liveSince(role) === undefined)
    if (unread.length > 0) await coordination.readAllToEnd(unread, deadline)

    await this.#confirmNewTokens(coordination, peers, deadline)

    const now = runtime.monotonicNow()
    let next = now + longestPauseMs
    for (const peer of peers) {
      const expiry = this.#noteAbsence(coordination, peer, now)
      if (expiry !== undefined && expiry > now) next = Math.min(next, expiry)
    }
    for (const peer of this.#absences.keys()) if (sessionOf(log.view, peer) === undefined) this.#absences.delete(peer)

    const absent = [...this.#absences].filter(([, { since }]) => now >= since)
    const expiries = absent.map(([, { since }]) => since)
    this.#noteTrouble(lastOutage(expiries, peers.length, leaseMs))
    const own = this.#options.roleTerm()
    const mayJudge = this.#mayJudge()
    if (this.#trustedFrom > now) next = Math.min(next, this.#trustedFrom)
    else if (absent.length > 0 && own !== undefined && !mayJudge) {
      // The next renewal may be due much later. The others may have renewed meanwhile too, so all of them are looked at again.
      await own.renew()
      return 0
    }
    const living = [member, ...peers.filter((peer) => !this.#absences.has(peer))]
    for (const [peer, { session, since }] of absent) {
      const rank = evictionOrder(living, peer, session).indexOf(member)
      const dueAt = Math.max(since, this.#trustedFrom) + rank * staggerMs
      if (dueAt > now) next = Math.min(next, dueAt)
      else if (mayJudge && !this.#inFlight.has(peer)) this.#evict(coordination, peer, session)
    }
    return Math.max(next - now, 1)
  }

  #mayJudge(): boolean {
    this.#noteOwnState()
    return this.#options.roleTerm() !== undefined && (this.#confirmedAt ?? 0) >= this.#trustedFrom
  }

  /** Brokers that answer with errors cause no failure of a request, so an overdue renewal counts as trouble too. */
  #noteOwnState(): void {
    const { runtime, settings, failures } = this.#options.services
    const { leaseMs, renewIntervalMs } = settings.policy
    const now = runtime.monotonicNow()
    const own = this.#options.roleTerm()
    if (own !== undefined) this.#confirmedAt = now - own.health.confirmedMsAgo
    const isOverdue = now - (this.#confirmedAt ?? now) > (renewIntervalMs + leaseMs) / 2
    this.#noteTrouble(isOverdue ? now : failures.lastAt)
  }

  #noteTrouble(at: number | undefined): void {
    const { renewIntervalMs } = this.#options.services.settings.policy
    if (at !== undefined) this.#trustedFrom = Math.max(this.#trustedFrom, at + renewIntervalMs)
  }

  /** A lease under a producer id that is new to its role counts only once a look names that id (I7). */
  async #confirmNewTokens(
    coordination: CoordinationLog,
    peers: readonly MemberId[],
    deadline: Deadline,
  ): Promise<void> {
    const { services, log } = this.#options
    const wanted = peers
      .map((peer) => memberRole(log.view.fleet, peer))
      .filter((role) => {
        const state = coordination.stateOf(role)
        return state !== undefined && needsLookup(state)
      })
    if (wanted.length === 0) return
    for (const [role, lookup] of await describeTransactions(services, wanted, deadline)) {
      if (!isCoordinationError(lookup)) coordination.applyLookup(parseRole(role), lookup)
    }
  }

  /** Returns when the peer's lease runs out (monotonic ms); undefined where it has no session, or where nothing is known of its role. */
  #noteAbsence(coordination: CoordinationLog, peer: MemberId, now: number): number | undefined {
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
    // A role without a lease was resigned or deposed. Its member may be about to lead it again.
    const since = expiry ?? (known?.session === session ? known.since : now + leaseMs)
    if (since > now && expiry !== undefined) this.#absences.delete(peer)
    else this.#absences.set(peer, { session, since })
    return since
  }

  #evict(coordination: CoordinationLog, peer: MemberId, session: bigint): void {
    const eviction = this.#takeDown(coordination, peer, session)
      .catch((error: unknown) =>
        this.#warn({ member: peer, err: error }, 'A dead member could not be buried; trying again'),
      )
      .finally(() => this.#inFlight.delete(peer))
    this.#inFlight.set(peer, eviction)
  }

  async #takeDown(coordination: CoordinationLog, peer: MemberId, session: bigint): Promise<void> {
    const { services, log, rows } = this.#options
    const role = memberRole(log.view.fleet, peer)
    const { runtime, settings } = services
    const patience = {
      expiresAt: runtime.monotonicNow() + 2 * settings.requestTimeoutMs,
      signal: this.#stopping.signal,
    }
    const isDead = (): boolean => {
      this.#noteAbsence(coordination, peer, runtime.monotonicNow())
      return sessionOf(log.view, peer) === session && this.isExpired(peer) && this.#mayJudge()
    }
    // This process may have stood still, or read late: the other one may have renewed, or others may have buried it. Then a mint would depose the living.
    await Promise.all([coordination.readToEnd(role, patience), log.readToEnd(patience)])
    if (!isDead()) return
    const pair = await mintUntilAnswered(services, role, patience)
    // Somebody else minted meanwhile: another burier, or the member itself, which lives.
    if (pair === undefined) return
    const deadline = untilVacant(services)
    coordination.nameProducer(role, pair.producerId)
    await Promise.all([coordination.readToEnd(role, deadline), log.readToEnd(deadline)])
    // Rows that are open after a mint hang. After the commit of the tombstone, compaction would keep them as true. The next attempt buries.
    if ([...log.openRows()].some(({ producerId }) => producerId === pair.producerId)) {
      await abortHanging(services.transactions, role, pair, [log], deadline)
      return
    }
    // The mint may have taken long. A member that has renewed or joined again meanwhile keeps its row, and leads at once when the role is vacant.
    const tombstone = { topic: log.topic, partition: log.partition, records: lastRowsOf(rows, log.view, peer) }
    const more = isDead() ? [tombstone] : []
    await vacate(services, coordination, role, pair, { incarnation: undefined, member: peer }, deadline, more)
  }

  #warn(fields: object, message: string): void {
    const { services, log } = this.#options
    if (!this.#stopping.signal.aborted) services.diagnostics.warn({ fleet: log.view.fleet, ...fields }, message)
  }
}
