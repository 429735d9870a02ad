/** Explains why a drain is stalled. The text is stored in the log, so it omits durations and users' error messages. */
import { isShard } from '../../format/fleet/names.js'
import type { Stall, TermControl } from '../entities/served-entity.js'
import type { Membership } from '../member/membership.js'

const blockedAfterMs = 5_000

const words: { readonly [Kind in Stall]: string } = {
  start: '`start` has not settled',
  handles: 'a handle is still open',
  finish: '`finish` has not succeeded',
  kafka: 'a write to Kafka is not committed',
}

/** Describes the entity that has stalled longest, if for more than 5 s. `now` is in monotonic ms. */
export function longestStall(terms: readonly TermControl[], now: number): string | undefined {
  let longest: TermControl | undefined
  for (const term of terms) {
    if ((term.waitingSince ?? now) < (longest?.waitingSince ?? now - blockedAfterMs)) longest = term
  }
  if (longest === undefined) return undefined
  const { name, stall } = longest
  return `'${name}': ${isShard(name) && stall !== 'kafka' ? 'its work has not returned' : words[stall]}`
}

/** Whether all other members are saturated. False if there are none, so that the last member can still drain. */
export function areOthersSaturated(membership: Pick<Membership, 'log' | 'receivingSessionOf'>): boolean {
  let hasOthers = false
  for (const [member, { row }] of membership.log.view.members.newest) {
    if (row?.isJoined !== true || membership.receivingSessionOf(member) === undefined) continue
    if (!row.isSaturated) return false
    hasOthers = true
  }
  return hasOthers
}
