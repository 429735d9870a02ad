/** Who buries a dead member, and when nobody should: pure rules that all members compute alike. */
import type { MemberId } from '../../format/names.js'
import { hashOf, rendezvousScore } from '../placement/rendezvous.js'

/** The members in the order in which they bury a session: another order for each, so that the work is spread (rendezvous hashing). */
export function evictionOrder(members: readonly MemberId[], dead: MemberId, session: bigint): readonly MemberId[] {
  const sessionHash = hashOf(`${dead}/${session}`)
  return members
    .map((member) => ({ member, score: rendezvousScore(sessionHash, hashOf(member), 1) }))
    .sort((a, b) => b.score - a.score || (a.member < b.member ? -1 : 1))
    .map(({ member }) => member)
}

/**
 * The last instant at which so many leases had run out within one lease that Kafka or the network is the likelier cause: at least two, and half of the
 * other members. Undefined if there is none.
 */
export function lastOutage(expiries: readonly number[], others: number, leaseMs: number): number | undefined {
  const many = Math.max(2, Math.ceil(others / 2))
  const newestFirst = expiries.toSorted((a, b) => b - a)
  return newestFirst.find((last, index) => last - (newestFirst[index + many - 1] ?? Number.NEGATIVE_INFINITY) < leaseMs)
}
