/** The ways in which a term of an entity ends in order, and the row that each leaves in the log. */
import type { EntityReason, EntityRow } from '../../format/fleet/entity.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { requestedMove } from '../log/requests.js'
import type { Membership } from '../member/membership.js'
import { type LastTerm, rowAfter, vacantRow } from './last-term.js'
import type { Barrier, Throttle } from './pacing.js'

/** How a term ends in order. Without `handoff` the entity becomes vacant. */
export interface Ending {
  /** Words for the error with which `signal` aborts. */
  readonly why: string
  /** The entity was deleted: neither `finish` nor a note is wanted. */
  readonly isForgotten?: boolean
  readonly handoff?: {
    /** Called when the row is written, and again if that has to be repeated. */
    readonly to: () => MemberId | undefined
    readonly reason: EntityReason
    readonly finishes: Throttle
    readonly rows: Barrier
  }
}

/** The end of a term that nobody wants any more. */
export const unused: Ending = { why: 'nobody uses the entity' }
export const forced: Ending = { why: 'an operator has forced its move' }

interface EndedTerm {
  readonly name: EntityName
  readonly ending: Ending | undefined
  readonly last: LastTerm | undefined
  /** The reason of the handoff that began the term, if `start` threw. */
  readonly turnedDown: EntityReason | undefined
}

/** Undefined = a tombstone. The member that an operator has asked for comes before the target of the handoff. */
export function lastRowOf(
  membership: Pick<Membership, 'log' | 'receivingSessionOf'>,
  { name, ending, last, turnedDown }: EndedTerm,
  since: bigint,
): EntityRow | undefined {
  if (ending?.isForgotten === true) return undefined
  const handoff = ending?.handoff
  const asked = requestedMove(membership.log.view, name)?.to
  const isAsked = asked !== undefined && membership.receivingSessionOf(asked) !== undefined
  const member = isAsked ? asked : handoff?.to()
  const session = member && membership.receivingSessionOf(member)
  if (member !== undefined && session !== undefined) {
    return { owner: { member, session }, reason: isAsked ? 'operator' : handoff?.reason, ...rowAfter(last, since) }
  }
  return turnedDown === undefined ? vacantRow(last, since) : { reason: turnedDown, ...rowAfter(last, since) }
}
