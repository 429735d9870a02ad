/** Lists the entities, shards and partitions that have an owner in the fleet's log, a page at a time. */
import type { ClientInternals } from '../../client/internals.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { type FleetView, ownerOf } from '../log/fleet-view.js'
import type { LogSource } from '../log/log-source.js'
import { memberRoles } from './describe.js'
import { type EntityStatus, entityStatus, ownerLeaseState } from './status.js'

/** The filters and the page of `Fleet.entities`. */
export interface EntityFilter {
  /** Only entities that this member owns. */
  readonly owner?: string | undefined
  /** Only entities whose names contain this text. */
  readonly contains?: string | undefined
  /** Only entities whose names sort after this one. Pass the previous page's `next` to get the following page. */
  readonly after?: string | undefined
}

/** One page of the result of `Fleet.entities`. */
export interface EntityPage {
  /** The number of matches on all pages. */
  readonly total: number
  /** At most 100 entities, sorted by name. */
  readonly entities: readonly EntityStatus[]
  /** The cursor of the next page: pass it as `after`. Absent on the last page. */
  readonly next?: string
  /**
   * With `placement: 'partition'`, the number of partitions. The page then lists each partition as `/@state/NUMBER`,
   * and does not list single entities.
   */
  readonly partitions?: number
}

const pageSize = 100

export async function listEntities(
  client: ClientInternals,
  source: LogSource,
  filter: EntityFilter,
  deadline: Deadline,
): Promise<EntityPage> {
  const log = await source.find(deadline.signal)
  if (log === undefined) return { total: 0, entities: [] }
  const roles = await memberRoles(client, log, deadline, client.leaseAges)
  const { total, first } = firstMatches(log.view, filter, pageSize + 1)
  const entities = first.slice(0, pageSize).map((name) => {
    const member = log.ownerOf(name)?.member
    const role = member && roles.get(member)
    return entityStatus(log.view, name, role === undefined ? 'unknown' : ownerLeaseState(role))
  })
  const next = first.length > pageSize ? entities.at(-1)?.entity : undefined
  const { partitions } = log.view
  return { total, entities, ...(next !== undefined && { next }), ...(partitions !== undefined && { partitions }) }
}

/** Counts all matches and returns the first `count` by name. For speed it sorts at most `2 * count` names at once. */
function firstMatches(
  view: FleetView,
  { owner, contains = '', after = '' }: EntityFilter,
  count: number,
): { readonly total: number; readonly first: readonly EntityName[] } {
  let total = 0
  let first: EntityName[] = []
  for (const name of view.entities.newest.keys()) {
    const owned = name.includes(contains) ? ownerOf(view, name) : undefined
    if (owned === undefined || (owner !== undefined && owned.member !== owner)) continue
    total += 1
    if (name > after) first.push(name)
    if (first.length === 2 * count) first = first.sort().slice(0, count)
  }
  return { total, first: first.sort().slice(0, count) }
}
