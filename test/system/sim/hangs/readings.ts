/** What the judges of a story of hangs read from its history. */
import type { MemberLife } from '../member-life.js'
import type { CommittedLease } from '../raw-lease.js'
import { dueOf } from './due.js'
import type { Call, Probe } from './history.js'
import type { Stage } from './plan.js'

/** A story that has ended, with the leases of its raw log. */
export interface Evidence extends Stage {
  readonly leases: readonly CommittedLease[]
}

export const roundingMs = 2
/** A timeout may come this late, because waiting I/O runs first. */
export const lateMs = 100
/** On a sound cluster, a standby leads within this time of a timeout. */
export const handoverMs = 1_000

export function nameOf({ life, term, hang }: Call): string {
  return `the function of ${life.process.name} in term ${term}${hang === undefined ? '' : ` (${hang})`}`
}

export function probesOf({ history }: Stage, life: MemberLife): readonly Probe[] {
  return history.probes.filter((probe) => probe.life === life)
}

/** The true wall time of an instant of a process whose machine was never suspended. */
export function wallOf({ world: { clock } }: Stage, at: number): number {
  return at + clock.wallNow() - clock.monotonicNow()
}

/**
 * When the call had to time out. Undefined if it settled before, or if its process was ever paused or did not live to
 * see the handover. A `close` that hangs ends its process at once, so it is seen by its ending.
 */
export function hungAt(stage: Stage, call: Call): number | undefined {
  const { life, settledAt = Number.POSITIVE_INFINITY } = call
  const { latest } = dueOf(call)
  if (life.process.wasPaused || settledAt <= latest + lateMs) return
  const lives = probesOf(stage, life).some(({ at }) => at > latest + handoverMs)
  const hasClosed = life.signal.aborted && stage.history.endings.some((one) => one.life === life && one.at >= latest)
  return lives || hasClosed ? latest : undefined
}

/** The first lease of the next term, if another member has stood by for a while at that instant, and lives on. */
export function successorOf(stage: Evidence, call: Call, at: number): CommittedLease | 'no standby' | undefined {
  const hasStandby = stage.world.lives.some((life) => {
    const probes = probesOf(stage, life)
    const before = probes.filter((probe) => probe.at > at - handoverMs && probe.at <= at)
    const hasWaited = before.length >= 3 && before.every(({ activity }) => activity === 'standing-by')
    return life !== call.life && hasWaited && probes.some((probe) => probe.at > at + handoverMs)
  })
  if (!hasStandby) return 'no standby'
  const leases = stage.leases.filter(({ member }) => member !== undefined)
  return leases[leases.findLastIndex(({ token }) => token === call.token) + 1]
}
