/** Members exit, and send their notices. One that has just taken work over from a crash must not name its term. */
import type { ServedRequest } from '../../../../src/testing/memory/served.js'
import type { SimulatedProcess } from '../../../support/simulated-process.js'
import { noticeIn } from '../raw-registration.js'
import type { FleetLife } from './life.js'
import { fleetName } from './names.js'
import type { FleetWorld } from './world.js'

/** In a world with exits, a process that runs exits. Any other is killed. */
export function endProcess(world: FleetWorld, life: FleetLife): void {
  const { process, takeover } = life
  const exits = world.setting.hasExits && process.isRunning
  world.tell(`${life.name} ${exits ? 'exits' : 'is killed'}`)
  // The brake begins a little before `start` is called, and ends with the member's term.
  const isRecent = takeover !== undefined && process.monotonicNow() - takeover.at < 0.9 * world.setting.leaseMs
  life.isBraked = exits && isRecent && !takeover.signal.aborted
  if (life.isBraked) world.counts.note('exit: soon after a takeover')
  if (exits) process.exit()
  else process.kill()
}

export function judgeNotices(world: FleetWorld, process: SimulatedProcess, request: ServedRequest): void {
  if (request.api !== 'Produce' || !process.isDead) return
  const life = world.lives.find((one) => one.process === process)
  const records = request.topics.flatMap(({ partitions }) => partitions).flatMap(({ batch }) => batch.records)
  if (!records.some((record) => noticeIn(record, `${fleetName}/${life?.client.memberId}`))) return
  world.counts.note('exit: its notice named a term')
  if (life?.isBraked) world.history.violations.push(`${life.name} ended its lease early, just after a takeover`)
}
