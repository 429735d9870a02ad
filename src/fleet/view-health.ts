/** The problems that any process sees in the fleet's log, whether it is a member or only routes. */
import { longPollMs } from '../topics/read/long-poll.js'
import { type FleetLog, staleView } from './log/fleet-log.js'
import { loadOf } from './log/fleet-view.js'
import { isSeenExpired } from './observe/peers.js'
import { drainedWork } from './operate/successors.js'
import { joinedIn } from './placement/placement.js'
import { isAtCeiling } from './placement/saturation.js'

/** The view cannot be trusted. An idle partition answers only once in a long poll, however short the lease is. */
export function problemOfReading(log: FleetLog, leaseMs: number): string | undefined {
  const { ended, staleMs } = log
  return ended?.message ?? (staleMs > Math.max(leaseMs, 2 * longPollMs) ? staleView(staleMs) : undefined)
}

/** No member takes work that has no owner. */
export function problemOfCapacity(log: FleetLog): string | undefined {
  const { view } = log
  const work = drainedWork(view)
  if (work !== undefined) {
    return `Nobody serves ${work}: every member that could is draining or leaving; start a member, or cancel a drain`
  }
  const joined = joinedIn(view, { isOut: () => false })
  if (joined.length === 0) return undefined
  const alive = joined.filter(({ member }) => !isSeenExpired(log, member))
  if (alive.length === 0) return 'Nobody serves the entities: the lease of every member that could has expired'
  const isFull = alive.every(({ member, row }) => row.isSaturated && isAtCeiling(loadOf(view, member)))
  return isFull ? 'Nobody takes new entities: every member is full; add members' : undefined
}
