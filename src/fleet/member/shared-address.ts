/**
 * Finds live members that have this member's address, as the workers of PM2's cluster mode do.
 *
 * An equal address alone proves nothing: a new pod may get the address of a dead member that is not evicted yet. So
 * the member that joined first must be known to have run after the other one joined.
 */
import type { CoordinationLog, Services } from '../../client/internals.js'
import type { CountedLease } from '../../election/lease-entry.js'
import { endpointOf } from '../../format/fleet/address.js'
import type { MemberRow } from '../../format/fleet/member.js'
import { memberRole } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { sessionOf } from '../log/fleet-view.js'
import type { Membership } from './membership.js'

/** Another member with this member's address. */
interface Twin {
  readonly session: bigint
  readonly lease: CountedLease | undefined
  /** How many renewals under one token this process has seen. */
  readonly renewals: number
  readonly wasLive: boolean
}

/** A member's last renewal can be read after its death, so one is no proof. */
const provingRenewals = 2

const endpoints = new WeakMap<MemberRow, string | undefined>()

export class SharedAddress {
  readonly #membership: Membership
  readonly #services: Services
  readonly #address: string | undefined
  readonly #endpoint: string | undefined
  #twins = new Map<MemberId, Twin>()

  constructor(services: Services, membership: Membership, address: string | undefined) {
    this.#services = services
    this.#membership = membership
    this.#address = address
    this.#endpoint = endpointOf(address)
  }

  /** For `health`. */
  get problem(): string | undefined {
    const live = [...this.#twins].filter(([member, twin]) => twin.wasLive && this.#isPresent(member, twin.session))
    if (live.length === 0) return undefined
    const names = live.map(([member]) => `'${member}'`).join(', ')
    return `${names} ${live.length === 1 ? 'has' : 'have'} the same address as this member, ${this.#address}, so requests for entities reach the wrong process; give each process an address of its own (under PM2 or node:cluster, its own port)`
  }

  /** Call it about once a second. It warns once for each session of another member. */
  check(coordination: CoordinationLog): void {
    const { fleet, member: self, session: ownSession, log } = this.#membership
    if (this.#endpoint === undefined || ownSession === undefined) return
    const twins = new Map<MemberId, Twin>()
    let hasNews = false
    for (const [member, { row }] of log.view.members.newest) {
      if (member === self || row === undefined || endpointIn(row) !== this.#endpoint) continue
      const session = sessionOf(log.view, member)
      if (session === undefined) continue
      const known = this.#twins.get(member)?.session === session ? this.#twins.get(member) : undefined
      const entry = coordination.stateOf(memberRole(fleet, member))?.lease
      const lease = entry?.kind === 'lease' ? entry : undefined
      const renewals = renewalsAfter(known, lease)
      // A session is an offset of the fleet's log, so the higher one began while this member was running.
      const wasLive = known?.wasLive === true || session > ownSession || renewals >= provingRenewals
      hasNews ||= wasLive && known?.wasLive !== true
      twins.set(member, { session, lease, renewals, wasLive })
    }
    this.#twins = twins
    const problem = hasNews ? this.problem : undefined
    if (problem !== undefined) this.#services.diagnostics.alert({ fleet }, problem)
  }

  #isPresent(member: MemberId, session: bigint): boolean {
    return sessionOf(this.#membership.log.view, member) === session && !this.#membership.isExpired(member)
  }
}

function endpointIn(row: MemberRow): string | undefined {
  if (!endpoints.has(row)) endpoints.set(row, endpointOf(row.address))
  return endpoints.get(row)
}

/** A new token may be that of a restarted process, which has not written its new address yet. */
function renewalsAfter(known: Twin | undefined, lease: CountedLease | undefined): number {
  if (known?.lease === undefined || lease === undefined || !lease.token.equals(known.lease.token)) return 0
  return known.renewals + (lease.offset > known.lease.offset ? 1 : 0)
}
