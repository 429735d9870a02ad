/**
 * The head start of a former leader after an outage of Kafka. A lease that expired while nobody could commit says
 * nothing about its holder, so standbys wait a little longer. It decides only who tries first, never whose write counts
 * (I1, newest epoch).
 */
import type { LeasePolicy } from './policy.js'
import { type RoleState, registrationOf } from './role-state.js'

const longestHeadStartMs = 2_000
/** A cluster that is always slow must not keep a dead leader's role vacant. */
export const maxHeadStarts = 3

/** For how long standbys hold back, from the time at which they see the cluster work again. */
export function headStartMs({ leaseMs }: Pick<LeasePolicy, 'leaseMs'>): number {
  return Math.min(leaseMs, longestHeadStartMs)
}

/** A step that takes longer shows an outage. The crash of a replica stalls every write, and gives no error. */
export function stallMs({ leaseMs }: Pick<LeasePolicy, 'leaseMs'>): number {
  return Math.max(1_000, leaseMs / 6)
}

/**
 * A shorter stall is enough, once, if `holderHasReturned`. A quick challenge shows that the holder alone was in
 * trouble. A standby far from the brokers is never that quick, and must not yield again and again to a holder that
 * cannot commit.
 */
export const briefStallMs = 250

/** Whether the member of the lease has registered again since it was written, and so is alive. */
export function holderHasReturned(state: RoleState | undefined): boolean {
  if (state?.lease?.kind !== 'lease') return false
  return (registrationOf(state, state.lease.member)?.offset ?? -1n) > state.lease.offset
}

/**
 * Whether the former leader may bump the epoch at once, although a stranger has bumped it and left that state. A bump
 * that was sent during an outage is applied after it, and its sender then yields without a write. A stranger that
 * writes is a successor. A limit on its own bumps stops a former leader that cannot commit.
 */
export function mayOvertake(transactionState: string | undefined, ownBumps: number): boolean {
  return ownBumps < maxHeadStarts && transactionState !== 'Ongoing' && transactionState !== 'CompleteCommit'
}
