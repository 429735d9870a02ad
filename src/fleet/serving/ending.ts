/** The planned ways to end the ownership of an entity, and the row that each writes to the log. */
import type { EntityReason, EntityRow } from '../../format/fleet/entity.js'
import type { ForgetRequest } from '../../format/fleet/erasure.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { type LastTerm, rowAfter, vacantRow } from '../log/last-term.js'
import { requestedMove } from '../log/requests.js'
import type { Membership } from '../member/membership.js'
import { newestShapeOf, shapeOf } from '../placement/newest-shape.js'
import { joinedIn } from '../placement/placement.js'
import type { Barrier, Throttle } from './throttle.js'

/** Describes how this member gives up an entity: to another member if `handoff` is set, otherwise to nobody. */
export interface Ending {
  /** Why the ownership ends. The handles' signals abort with an error whose message includes this text. */
  readonly why: string
  /** The entity was deleted, so `finish` is skipped and no note is kept. */
  readonly isForgotten?: boolean
  /** Its durable state is deleted too, before the row. */
  readonly erasesState?: boolean
  /** Set if an operator has asked for the erasure. */
  readonly request?: ForgetRequest | undefined
  readonly handoff?: {
    /** Returns the next owner, or undefined for none. Called again whenever the write of the handoff is retried. */
    readonly to: () => MemberId | undefined
    readonly reason: EntityReason
    readonly finishes: Throttle
    readonly rows: Barrier
  }
}

export const unused: Ending = { why: 'nobody uses the entity' }
export const forced: Ending = { why: 'an operator has forced its move' }

interface EndedTerm {
  readonly name: EntityName
  readonly ending: Ending | undefined
  readonly last: LastTerm | undefined
  /** Set only if the entity was handed to this member and `start` then threw. Holds the reason of that handoff. */
  readonly turnedDown: EntityReason | undefined
}

/**
 * Builds the entity's row for the end of a term, or returns undefined if the row is to be deleted. If an operator has
 * asked to move the entity to a member that can receive it, that member becomes the owner instead of `handoff.to()`.
 */
export function lastRowOf(
  membership: Membership,
  { name, ending, last, turnedDown }: EndedTerm,
  since: bigint,
): EntityRow | undefined {
  if (ending?.isForgotten === true) return undefined
  const handoff = ending?.handoff
  const asked = requestedMove(membership.log.view, name)?.to
  const isAsked = asked !== undefined && canReceive(membership, asked)
  const member = isAsked ? asked : handoff?.to()
  const session = member && membership.receivingSessionOf(member)
  if (member !== undefined && session !== undefined) {
    return { owner: { member, session }, reason: isAsked ? 'operator' : handoff?.reason, ...rowAfter(last, since) }
  }
  return turnedDown === undefined ? vacantRow(last, since) : { reason: turnedDown, ...rowAfter(last, since) }
}

/** A request may be older than the join of a newer shape. */
function canReceive(membership: Membership, member: MemberId): boolean {
  const { view } = membership.log
  const taking = joinedIn(view, { isOut: (other) => membership.isExpired(other) })
  return membership.receivingSessionOf(member) !== undefined && shapeOf(view, member) >= newestShapeOf(taking)
}
