/**
 * Decides from the log whether a leader's term may have ended.
 *
 * It is one of several ways to learn of a loss: a leader may be fenced (I1, newest epoch) while the log shows nothing
 * yet.
 */
import type { Incarnation } from '../format/headers.js'
import type { MemberId } from '../format/names.js'
import type { FencingToken } from '../format/token.js'
import type { RoleState } from './role-state.js'
import { type Superseding, supersededBy } from './succession.js'

export interface HeldTerm {
  readonly token: FencingToken
  /** Offset of the newest lease record of this term whose commit was confirmed. */
  readonly lastLeaseOffset: bigint
  readonly memberId: MemberId
  readonly incarnation: Incarnation
}

export interface Successor {
  readonly member: MemberId
  readonly token: FencingToken
  readonly term: bigint
}

/**
 * - `superseded`: a greater incarnation of the own id is at work.
 * - `fenced`: a counted record of a later epoch bump stands above the own last lease.
 * - `look`: a record under a producer id that no lookup has named stands there; apply a lookup, then ask again.
 * - `renew`: something else was written under the role's lease key; renew at once and let the broker decide.
 */
export type LossSeen =
  | { readonly kind: 'superseded'; readonly by: Superseding }
  | { readonly kind: 'fenced'; readonly successor: Successor | undefined }
  | { readonly kind: 'lookup' }
  | { readonly kind: 'renew' }

/**
 * What was written after the own last lease; undefined where nothing was. `state` must know the own producer id as the
 * role's.
 */
export function lossSeen(state: RoleState, held: HeldTerm): LossSeen | undefined {
  const by = supersededBy(state, held)
  if (by !== undefined) return { kind: 'superseded', by }
  const { lease } = state
  let ownOffset = held.lastLeaseOffset
  let isDisturbed = false
  if (lease !== undefined && lease.offset > held.lastLeaseOffset) {
    const isOwnId = lease.header.producerId === held.token.producerId
    if (!isOwnId || lease.header.producerEpoch > held.token.producerEpoch) {
      const { kind } = lease
      return {
        kind: 'fenced',
        successor: kind === 'lease' ? { member: lease.member, token: lease.token, term: lease.term } : undefined,
      }
    }
    // The tailer may read a renewal before the broker's response to it arrives. That renewal covers the records below
    // it.
    if (lease.kind === 'lease' && lease.token.equals(held.token)) ownOffset = lease.offset
    else isDisturbed = true
  }
  if (state.candidates.some((candidate) => !candidate.refuted && candidate.entry.offset > held.lastLeaseOffset)) {
    return { kind: 'lookup' }
  }
  return isDisturbed || state.uncountedOffset > ownOffset ? { kind: 'renew' } : undefined
}
