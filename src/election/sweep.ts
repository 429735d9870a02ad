/**
 * Whose registrations a winner removes with its first lease. That is how those of a dead leader go, and of
 * dead standbys that `signs-of-life.ts` has not removed.
 *
 * A living member that was swept registers again at the end of the queue. After an outage of its own a winner sweeps
 * nobody, because the others may have had the same outage: see `lastErrorAt`.
 */
import type { MemberId } from '../format/names.js'
import { expiryOf } from './lease-entry.js'
import type { LeasePolicy } from './policy.js'
import type { RoleState } from './role-state.js'
import { challengeSchedule, holderOf, latestChallengeAt, type ScheduledStandby, type Self } from './succession.js'

/**
 * How much later than this process another one may recover from the same outage: a request has to time out first (5 s
 * by default), then come the longest back-off and the first requests.
 */
const longestReturnMs = 10_000

export interface SweepContext {
  /** Monotonic ms. */
  readonly now: number
  readonly policy: LeasePolicy
  /** Whether the winner challenged at its challenge time. A member that takes its own role back sweeps nobody. */
  readonly wonOnSchedule: boolean
  /** Monotonic ms of the last error that the partition or the coordinator gave this process. */
  readonly lastErrorAt: number | undefined
}

/**
 * The members whose registrations are removed, judged on the state after the winner's read (I5, lease before leading):
 * the holder of an expired lease; and, where the own last error lies long enough back for the others to have come back
 * as well, each whose challenge time lies more than one stagger back, and everybody in front of a winner that could not
 * wait for its challenge time.
 */
export function sweepOf(
  state: RoleState,
  self: Pick<Self, 'memberId' | 'ownRegistration'>,
  context: SweepContext,
): readonly MemberId[] {
  const { now, policy, wonOnSchedule, lastErrorAt } = context
  if (!wonOnSchedule) return []
  const swept: MemberId[] = []
  const holder = holderOf(state)
  const expiry = expiryOf(state.lease, self.ownRegistration, policy.leaseMs)
  if (holder !== undefined && expiry !== undefined && now >= expiry) swept.push(holder.member)
  const overdueSince = now - policy.staggerMs
  if (lastErrorAt === undefined || lastErrorAt < now - Math.max(policy.staggerMs, longestReturnMs)) {
    const queue = challengeSchedule(state, self.ownRegistration, policy)
    const overtaken = overtakenByLongestWait(queue, state, self, context)
    for (const [rank, entry] of queue.entries()) {
      if (entry.challengeAt < overdueSince || rank < overtaken) swept.push(entry.memberId)
    }
  }
  return swept.filter((member) => member !== self.memberId)
}

/**
 * How many members at the head of the queue the winner overtook because it had waited a whole lease length. They had
 * waited as long, so the living ones challenge at the same instant too. Without this sweep the dead ones would cost
 * each successor another lease length.
 */
function overtakenByLongestWait(
  queue: readonly ScheduledStandby[],
  state: RoleState,
  { memberId, ownRegistration }: Pick<Self, 'memberId' | 'ownRegistration'>,
  { now, policy }: SweepContext,
): number {
  if (ownRegistration === undefined || now < latestChallengeAt(state, ownRegistration, policy)) return 0
  const own = queue.find((entry) => entry.memberId === memberId)
  if (own === undefined) return queue.length
  return now < own.challengeAt ? own.rank : 0
}
