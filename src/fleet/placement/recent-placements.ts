/**
 * Remembers the members chosen for new entities until their claims appear in the log. The `count` policy reads entity
 * counts from the log, so without this it would send a whole burst of new entities to the same member.
 */
import { addCount } from '../../base/maps.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { type FleetView, ownerOf } from '../log/fleet-view.js'
import { type PlacementCandidate, type PlacementContext, placed } from './placement.js'

/** A choice is forgotten if the log still shows no owner for the entity after this long. */
const longestClaimMs = 5_000

export class RecentPlacements {
  /** The member chosen for each entity, oldest choice first. Choices are forgotten in this order. */
  readonly #choices = new Map<EntityName, { readonly member: MemberId; readonly at: number }>()
  readonly #inFlight = new Map<MemberId, number>()

  /** Chooses a member for a vacant entity. A recent choice is repeated, so that two members do not both claim it. */
  place(view: FleetView, entity: EntityName, context: PlacementContext): PlacementCandidate | undefined {
    if (context.policy !== 'count') return placed(view, entity, context)
    for (const [name, { at }] of this.#choices) {
      if (ownerOf(view, name) === undefined && Math.abs(context.wallNow - at) < longestClaimMs) break
      this.#forget(name)
    }
    const earlier = this.#forget(entity)
    const asEarlier = earlier !== undefined && context.isNamed !== true && { asked: earlier, isNamed: true }
    const target = placed(view, entity, { ...context, ...asEarlier, inFlight: this.#inFlight })
    if (target === undefined) return undefined
    this.#choices.set(entity, { member: target.member, at: context.wallNow })
    addCount(this.#inFlight, target.member, 1)
    return target
  }

  #forget(entity: EntityName): MemberId | undefined {
    const member = this.#choices.get(entity)?.member
    this.#choices.delete(entity)
    if (member !== undefined) addCount(this.#inFlight, member, -1)
    return member
  }
}
