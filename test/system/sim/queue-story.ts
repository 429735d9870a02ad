/** The story of a queue: standbys freeze, lose their network or die, and the leader removes only those that it may. */
import { violationsOf } from './checkers.js'
import { oneOf } from './faults.js'
import type { MemberLife } from './member-life.js'
import { coordinationTopic } from './names.js'
import { committedLeases } from './raw-lease.js'
import { queueAt, removalsIn } from './raw-registration.js'
import type { Verdict } from './seed.js'
import { World } from './world.js'

const role = 'orders'
const standbys = 4
const toleratedMs = 28_000
/** A dead standby's last sign may be new, and the leases after it may be 10 s apart. */
const goneAfterMs = 50_000
/** A process that is back needs this long at most to get its requests through again. */
const returnMs = 5_000
const faultsBeginMs = 20_000
const longestFaultMs = 45_000

/** In wall ms. `to` is infinite for a death. */
interface Absence {
  readonly from: number
  readonly to: number
}

export async function runQueueStory(seed: number): Promise<Verdict> {
  const leaseMs = [3_000, 12_000, 23_000, 30_000][((seed / 4) % 4) | 0] ?? 3_000
  const world: World = new World(seed ^ 0x3c6ef372, {
    setting: { roles: [role], members: 1 + standbys, leaseMs, deleteRetentionMs: 3_600_000 },
    begin: (life) => void holdForEver(life),
  })
  const { clock, random, counts } = world
  world.tell(`a story of a queue: ${JSON.stringify(world.setting)}`)
  await world.warmUp()
  const leader = world.bear('leader')
  await world.advance(5_000)
  const lives = Array.from({ length: standbys }, (_, index) => world.bear(`m${index + 1}`))
  await world.advance(2_000)

  const absences = new Map(lives.map((life) => [life, scheduleAbsence(world, life)]))
  const outage = random() < 0.3 ? scheduleOutage(world) : undefined
  const lagMs = random() < 0.3 ? random() * 2 * leaseMs : 0
  const lag = schedule(world, lagMs && random() * longestFaultMs, () => delayReads(world, leader, lagMs))
  await world.advance(faultsBeginMs + longestFaultMs + 15_000)

  const log = world.logs.of(coordinationTopic, world.partitionOf(role))
  const leases = committedLeases(
    log,
    () => true,
    () => true,
  ).filter((lease) => lease.role === role)
  const isOneTerm = new Set(leases.map(({ token }) => token)).size === 1
  const queue = queueAt(log, role, clock.wallNow())
  const delayMs = lengthOf(outage) + lengthOf(lag) + lagMs
  const violations = violationsOf(world)
  if (outage === undefined && !isOneTerm) violations.push('the leader has lost its term without a fault')
  for (const [{ memberId }, absence] of absences) {
    const isDead = absence.to === Number.POSITIVE_INFINITY
    const removals = removalsIn(log, role, memberId)
    for (const at of removals.filter((one) => !excuses(absence, outage, one)))
      violations.push(`${memberId} was removed at ${at}, and was away from ${absence.from} to ${absence.to}`)
    if (
      isDead &&
      isOneTerm &&
      absence.from + goneAfterMs + delayMs < clock.wallNow() &&
      queueAt(log, role, absence.from + goneAfterMs + delayMs).has(memberId)
    )
      violations.push(`${memberId} has died at ${absence.from}, and stays in the queue`)
    if (!isDead && !queue.has(memberId)) violations.push(`${memberId} lives, and is not in the queue at the end`)
    if (removals.length > 0) counts.note(`standby: removed after ${isDead ? 'its death' : 'a long fault, and back'}`)
    else if (!isDead && lengthOf(absence) > 20_000) counts.note('standby: kept its place through a fault of over 20 s')
  }
  for (const violation of violations) world.tell(`VIOLATION ${violation}`)
  for (const life of world.lives) life.process.kill()
  return { seed, violations, counts, story: world.history.story }
}

async function holdForEver({ client }: MemberLife): Promise<void> {
  for (;;) {
    const { signal } = await client.acquire(role)
    await new Promise((resolve) => (signal.aborted ? resolve(undefined) : signal.addEventListener('abort', resolve)))
  }
}

function lengthOf(absence: Absence | undefined): number {
  return absence === undefined ? 0 : absence.to - absence.from
}

/** Whether the standby had been away for long at `at`, by its own fault or together with an outage. The leader may learn of its return a little late. */
function excuses(own: Absence, outage: Absence | undefined, at: number): boolean {
  const meets = outage !== undefined && outage.from < own.to + returnMs && own.from < outage.to
  const joined = meets ? [{ from: Math.min(own.from, outage.from), to: Math.max(own.to, outage.to) }] : []
  return [own, ...joined].some(({ from, to }) => Math.min(at, to) - from >= toleratedMs && at <= to + 2 * returnMs)
}

/** `begin` returns how the fault ends. */
function schedule(world: World, ms: number, begin: () => () => void): Absence {
  const afterMs = world.random() * faultsBeginMs
  world.clock.setTimer(afterMs, () => {
    const end = begin()
    if (Number.isFinite(ms)) world.clock.setTimer(ms, end)
  })
  const from = world.clock.wallNow() + afterMs
  return { from, to: from + ms }
}

function scheduleAbsence(world: World, life: MemberLife): Absence {
  const { process, network } = life
  const how = oneOf(world, ['killed', 'stopped', 'suspended', 'cut off', 'cut off'] as const)
  // Most faults end near the bound, on either side of it.
  const ms = world.random() < 0.6 ? toleratedMs - world.random() * 8_000 : world.random() * longestFaultMs
  return schedule(world, how === 'killed' ? Number.POSITIVE_INFINITY : ms, () => {
    world.tell(`${process.name} is ${how}${how === 'killed' ? '' : ` for ${ms.toFixed(0)} ms`}`)
    if (how === 'killed') process.kill()
    if (how === 'stopped') process.stop()
    if (how === 'suspended') process.suspend()
    if (how !== 'cut off') return () => (how === 'stopped' ? process.continue() : process.wake())
    const directions = oneOf(world, [['toBroker'], ['toClient'], ['toBroker', 'toClient']] as const) ?? []
    for (const direction of directions) for (const { id } of world.cluster.nodes) network.silence(direction, id)
    return () => network.lift()
  })
}

/** It includes the time in which the clients find their brokers again. */
function scheduleOutage(world: World): Absence {
  const { cluster } = world
  const node = oneOf(world, cluster.nodes)?.id ?? 1
  const isPause = world.random() < 0.5
  const { from, to } = schedule(world, world.random() * 20_000, () => {
    world.tell(`broker ${node} is ${isPause ? 'paused' : 'killed'}`)
    if (isPause) cluster.pauseBroker(node)
    else cluster.killBroker(node)
    return () => (isPause ? cluster.resumeBroker(node) : cluster.startBroker(node))
  })
  return { from, to: to + returnMs }
}

function delayReads(world: World, { network }: MemberLife, lagMs: number): () => void {
  network.weather.pollMs = lagMs
  world.tell(`the leader reads ${lagMs.toFixed(0)} ms late`)
  return () => {
    network.weather.pollMs = 0
  }
}
