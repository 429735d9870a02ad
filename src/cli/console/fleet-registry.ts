/**
 * Keeps which roles belong to the members of fleets.
 *
 * A role `FLEET/MEMBER` that `MEMBER` holds points to a fleet. Any program may name its roles so, and only the fleet's
 * log proves it. A durable fleet is also found by its state topic, so that it is shown when no member is left.
 */
import { isCoordinationError } from '../../base/errors.js'
import type { Runtime } from '../../base/runtime.js'
import type { LeadershipStatus } from '../../election/status.js'
import type { EntityStatus, Fleet } from '../../fleet/index.js'
import { withJson } from '../../format/json.js'
import type { AskOptions } from '../../index.js'
import { type HeardMember, heardMember, isLongExpired, withExpiry } from './silence.js'

export type ObservedFleet = Pick<Fleet, 'members' | 'entities' | 'describe' | 'history' | 'messages'>

/** @throws `CONFIG` for a name that no fleet can have. */
export type FleetOf = (name: string) => ObservedFleet

/** Names the fleets that have a state topic. Undefined if that is not known. */
export type DurableFleets = (options: AskOptions) => Promise<readonly string[] | undefined>

/** How fleets without a member are found and reported. */
export interface DurableSearch {
  readonly durableFleets: DurableFleets | undefined
  readonly runtime: Runtime
  readonly unservedChanged: () => void
}

/** The place of a role in a fleet. The role of a member that has left, or is just joining, has no `member`. */
export interface FleetPlace {
  readonly fleet: string
  readonly member?: HeardMember
}

/** Each name that was asked for keeps a connection to a broker. */
const maxFleets = 100
/** The list of all topics is long on a large cluster. */
const listTopicsEveryMs = 60_000

export class FleetRegistry {
  readonly #fleetOf: FleetOf | undefined
  readonly #changed: (role: string) => void
  readonly #search: DurableSearch | undefined
  readonly #asked = new Set<string>()
  /** By fleet and role. A fleet is here from its first member on, and a durable one at once. */
  readonly #fleets = new Map<string, ReadonlyMap<string, HeardMember>>()
  #listed: ReadonlyMap<string, LeadershipStatus> = new Map()
  /** The fleets that have a state topic, or had a member that took partitions. A principal may see only the latter. */
  readonly #durable = new Set<string>()
  #withTopics: readonly string[] = []
  #topicsListedAt = Number.NEGATIVE_INFINITY

  constructor(fleetOf: FleetOf | undefined, changed: (role: string) => void, search?: DurableSearch) {
    this.#fleetOf = fleetOf
    this.#changed = changed
    this.#search = search
  }

  /** The durable fleets without a member, sorted. */
  get unserved(): readonly string[] {
    return [...this.#durable].filter((fleet) => this.#fleets.get(fleet)?.size === 0).sort()
  }

  /** Adds the unserved fleets, if there are any, to a document. */
  withUnserved(document: object): object {
    const { unserved } = this
    return { ...document, ...(unserved.length > 0 && { unservedFleets: unserved }) }
  }

  /**
   * Never throws. A fleet whose log does not respond keeps its members, in doubt. If the log cannot be read for another
   * reason, they are shown as the roles that they lead.
   */
  async refresh(roles: readonly LeadershipStatus[], options: AskOptions): Promise<void> {
    // `silentMs` changes with time alone, and the page counts it on.
    const placeText = (status: LeadershipStatus): string =>
      JSON.stringify(this.placeOf(status), (key, value) => (key === 'silentMs' ? undefined : value))
    this.#listed = new Map(roles.map((status) => [status.role, status]))
    const before = roles.map(placeText)
    const unserved = this.unserved.join()
    for (const status of roles) {
      if (!isHeldByNamesake(status) || this.#asked.has(prefixOf(status)) || this.#asked.size >= maxFleets) continue
      this.#asked.add(prefixOf(status))
      // A first member has its role before its row, so only its new topic shows the fleet.
      this.#topicsListedAt = Number.NEGATIVE_INFINITY
    }
    await this.#findDurable(options)
    await Promise.all([...this.#asked].map((fleet) => this.#read(fleet, options)))
    for (const [index, status] of roles.entries()) if (placeText(status) !== before[index]) this.#changed(status.role)
    if (this.unserved.join() !== unserved) this.#search?.unservedChanged()
  }

  /** Only a fleet that a role or a topic has pointed to, so that requests with made-up names open no connections. */
  known(fleet: string): ObservedFleet | undefined {
    const observed = this.#asked.has(fleet) ? this.#fleetOf?.(fleet) : undefined
    if (observed === undefined) return undefined
    return {
      members: (options) => this.#members(fleet, options),
      entities: async (options) => {
        const page = await observed.entities(options)
        return { ...page, entities: page.entities.map((status) => this.#judged(fleet, status)) }
      },
      describe: async (entity, options) => this.#judged(fleet, await observed.describe(entity, options)),
      history: (entity, options) => observed.history(entity, options),
      messages: (entity, options) => observed.messages(entity, options),
    }
  }

  placeOf(status: LeadershipStatus): FleetPlace | undefined {
    const fleet = prefixOf(status)
    const members = this.#fleets.get(fleet)
    if (members === undefined) return undefined
    const member = members.get(status.role)
    if (member !== undefined) return { fleet, member: withExpiry(member, status) }
    const isGivenUp = status.state === 'vacant' && status.roster.length === 0
    return isGivenUp || isHeldByNamesake(status) ? { fleet } : undefined
  }

  async #members(fleet: string, options: AskOptions | undefined): Promise<readonly HeardMember[]> {
    const members = (await this.#fleetOf?.(fleet).members(options)) ?? []
    return members.map((member) => heardMember(member, this.#listed.get(`${fleet}/${member.memberId}`)))
  }

  /** An entity's owner is dead by the same rule as a member, also where Kafka does not tell the age of its lease. */
  #judged(fleet: string, status: EntityStatus): EntityStatus {
    const role = this.#listed.get(`${fleet}/${status.owner}`)
    if (status.state !== 'unproven' || role === undefined || !isLongExpired(role)) return status
    const { toJSON: _, ...fields } = status
    return withJson({ ...fields, state: 'expired' as const })
  }

  async #findDurable(options: AskOptions): Promise<void> {
    if (this.#search === undefined) return
    const { durableFleets, runtime } = this.#search
    if (runtime.monotonicNow() - this.#topicsListedAt < listTopicsEveryMs) return
    const names = await durableFleets?.(options).catch(() => undefined)
    if (names === undefined) return
    this.#topicsListedAt = runtime.monotonicNow()
    for (const fleet of this.#withTopics) this.#durable.delete(fleet)
    this.#withTopics = names
    for (const fleet of names) {
      this.#durable.add(fleet)
      if (this.#asked.size < maxFleets) this.#asked.add(fleet)
    }
  }

  async #read(fleet: string, options: AskOptions): Promise<void> {
    try {
      const members = await this.#members(fleet, options)
      if (members.some(({ partitions }) => partitions !== undefined)) this.#durable.add(fleet)
      if (members.length === 0 && !this.#fleets.has(fleet) && !this.#durable.has(fleet)) return
      this.#fleets.set(fleet, new Map(members.map((member) => [`${fleet}/${member.memberId}`, member])))
    } catch (error) {
      const known = this.#fleets.get(fleet)
      if (known === undefined || !isCoordinationError(error, 'TRANSPORT')) this.#fleets.delete(fleet)
      else
        this.#fleets.set(fleet, new Map([...known].map(([role, one]) => [role, inDoubt(one, this.#listed.get(role))])))
    }
  }
}

/** A member whose row is old. Its role still tells when it was last heard, and whether it has expired. */
function inDoubt(
  { heardAt: _, silentMs: __, ...member }: HeardMember,
  role: LeadershipStatus | undefined,
): HeardMember {
  const heard = role?.lease && { heardAt: Number(role.lease.grantedAt) }
  return heardMember({ ...member, ...heard, state: member.state === 'gone' ? 'gone' : 'unproven' }, role)
}

export function prefixOf({ role }: LeadershipStatus): string {
  return role.slice(0, Math.max(0, role.indexOf('/')))
}

export function isHeldByNamesake(status: LeadershipStatus): boolean {
  return status.role === `${prefixOf(status)}/${status.holder}`
}
