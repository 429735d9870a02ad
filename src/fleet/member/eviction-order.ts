/** Pure rules that all members compute alike: who evicts a dead member, and when nobody should. */
import type { MemberId } from '../../format/names.js'
import { hashOf, rendezvousScore } from '../placement/rendezvous.js'

/** The order in which members try to evict `dead`. It differs for each eviction, which spreads the work. */
export function evictionOrder(members: readonly MemberId[], dead: MemberId, session: bigint): readonly MemberId[] {
  const sessionHash = hashOf(`${dead}/${session}`)
  return members
    .map((member) => ({ member, score: rendezvousScore(sessionHash, hashOf(member), 1) }))
    .sort((a, b) => b.score - a.score || (a.member < b.member ? -1 : 1))
    .map(({ member }) => member)
}

/**
 * Returns the last time when many leases expired within one `leaseMs`, or undefined. Many means at least two, and at
 * least half of the other members. An outage of Kafka or the network is then more likely than so many crashes.
 */
export function lastOutage(expiries: readonly number[], others: number, leaseMs: number): number | undefined {
  const many = Math.max(2, Math.ceil(others / 2))
  const newestFirst = expiries.toSorted((a, b) => b - a)
  return newestFirst.find((last, index) => last - (newestFirst[index + many - 1] ?? Number.NEGATIVE_INFINITY) < leaseMs)
}
