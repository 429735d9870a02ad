/** The planned ways to end the ownership of an entity, and the row that each writes to the log. */
import type { EntityReason, EntityRow } from '../../format/fleet/entity.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { requestedMove } from '../log/requests.js'
import type { Membership } from '../member/membership.js'
import { type LastTerm, rowAfter, vacantRow } from './last-term.js'
import type { Barrier, Throttle } from './pacing.js'

/** A planned end of an ownership. Without `handoff` the entity becomes vacant. */
export interface Ending {
  /** Why the ownership ends. The handles' signals abort with an error whose message includes this text. */
  readonly why: string
  /** The entity was deleted, so `finish` is skipped and no note is kept. */
  readonly isForgotten?: boolean
  readonly handoff?: {
    /** Picks the next owner. Called for each attempt to write the row. */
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
  /** The reason for the handoff that brought the entity here. Set only if `start` then threw. */
  readonly turnedDown: EntityReason | undefined
}

/** Builds the row that ends a term; undefined deletes the row. A next owner chosen by an operator has priority. */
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
