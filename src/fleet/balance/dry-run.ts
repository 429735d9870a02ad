/** Predicts the next moves by running the planner for every member, with the loads that they have published. */
import { isShard } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { type FleetView, loadOf, ownerOf } from '../log/fleet-view.js'
import { requestedMove } from '../log/requests.js'
import type { MemberStatus } from '../observe/status.js'
import type { EntityLoad } from '../placement/moves.js'
import { duePlan, nextPlan } from '../placement/planner.js'
import { surveyOf } from '../placement/survey.js'

/** A move of an entity between two members that `Fleet.plan` predicts. */
export interface PlannedMove {
  /** The name of the entity that would move. */
  readonly entity: string
  /** The id of the member that owns the entity now. */
  readonly from: string
  /** The id of the member that would get the entity. */
  readonly to: string
  /**
   * Why the entity would move.
   *
   * - `relief`: `from` is saturated.
   * - `spread`: `from` is busy, and `to` is underused.
   * - `bytes`, `entities`: `from` has far more than its share of the traffic, or of the entities.
   */
  readonly reason: 'relief' | 'spread' | 'bytes' | 'entities'
}

export function plannedMoves(
  view: FleetView,
  members: readonly MemberStatus[],
  wallNow: number,
): readonly PlannedMove[] {
  const live = new Set(members.filter(({ state }) => state === 'live').map(({ memberId }) => memberId))
  const survey = surveyOf(view, wallNow, (member) => !live.has(member))
  const owned = entitiesByOwner(view)
  return [...survey.members.keys()].sort().flatMap((from) => {
    const entities = () => owned.get(from)?.sort((a, b) => b.load - a.load) ?? []
    const { moves } = nextPlan(duePlan, survey, { member: from, entities })
    return moves.map(({ entity, to, motive }) => ({ entity, from, to, reason: motive }))
  })
}

/** Groups the movable entities by owner. Owners publish loads only for their busiest entities; the rest get 0. */
function entitiesByOwner(view: FleetView): ReadonlyMap<MemberId, EntityLoad[]> {
  const owned = new Map([...view.members.newest.keys()].map((member): [MemberId, EntityLoad[]] => [member, []]))
  for (const [entity, { row }] of view.entities.newest) {
    const owner = ownerOf(view, entity)?.member
    if (row === undefined || owner === undefined || isShard(entity) || requestedMove(view, entity) !== undefined)
      continue
    const { load = 0, bytes = 0 } = loadOf(view, owner)?.hottest.find((hot) => hot.entity === entity) ?? {}
    owned.get(owner)?.push({ entity, row, load, bytes })
  }
  return owned
}
