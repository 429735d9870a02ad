/**
 * Builds the text that explains why a drain is stalled. The member rewrites its row whenever the text changes, so the
 * text contains no durations. Anyone who reads the log sees it, so it contains no error messages of users' code.
 */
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
export function longestStall(
  terms: Iterable<TermControl>,
  isOwned: (term: TermControl) => boolean,
  now: number,
): string | undefined {
  let longest: TermControl | undefined
  for (const term of terms) {
    if ((term.waitingSince ?? now) < (longest?.waitingSince ?? now - blockedAfterMs) && isOwned(term)) longest = term
  }
  if (longest === undefined) return undefined
  const { name, stall } = longest
  return `'${name}': ${isShard(name) && stall !== 'kafka' ? 'its work has not returned' : words[stall]}`
}

/**
 * Whether all members that could take entities are saturated (overloaded), which pauses a drain. False if there is no
 * such member, so that the last member of a fleet can still drain.
 */
export function areOthersSaturated(membership: Pick<Membership, 'log' | 'receivingSessionOf'>): boolean {
  let hasOthers = false
  for (const [member, { row }] of membership.log.view.members.newest) {
    if (row?.isJoined !== true || membership.receivingSessionOf(member) === undefined) continue
    if (!row.isSaturated) return false
    hasOthers = true
  }
  return hasOthers
}
