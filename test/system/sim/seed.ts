/**
 * One seed from its first member to its verdict: a phase of faults, then a phase in which the world is whole and must come to rest.
 *
 * The same seed gives the same story, line by line.
 */
import { violationsOf } from './checkers.js'
import type { Counts } from './counts.js'
import { faults } from './faults.js'
import { coordinationTopic, groupId } from './names.js'
import { World } from './world.js'

export interface Verdict {
  readonly seed: number
  readonly violations: readonly string[]
  readonly counts: Counts
  readonly story: readonly string[]
}

/** After the last fault every role has a holder within this time: two leases, the noticing of a dead broker, the scan for timeouts. */
const restMs = 30_000
const stepMs = 500

export async function runSeed(seed: number): Promise<Verdict> {
  const world = new World(seed)
  const { setting, clock, random, counts, history } = world
  world.tell(JSON.stringify(setting))
  world.tell(String(world.brokerClocks))
  await world.warmUp()
  for (let member = 1; member <= setting.members; member += 1) world.bear(`m${member}`)
  const watcher = world.bear('watcher', [])
  void watcher.watch()
  const observer = world.bear('observer', [])

  const endings = schedule(world)
  const advance = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= stepMs) {
      await clock.advance(Math.min(stepMs, left))
      world.logs.gather()
      world.expectOneHolder()
    }
  }
  await advance(setting.faultMs)
  for (const end of endings) end()
  for (const port of world.ports) port.end()
  world.tell('the world is whole again')
  for (const life of world.living) if (random() < 0.5) void life.describe(setting.roles[0] ?? 'orders')

  const restedAt = clock.monotonicNow()
  let rested: number | undefined
  while (rested === undefined && clock.monotonicNow() - restedAt < restMs) {
    await advance(stepMs)
    if (setting.roles.every((role) => holdersOf(world, role).length === 1)) rested = clock.monotonicNow() - restedAt
  }
  if (rested === undefined) {
    for (const role of setting.roles) {
      const holders = holdersOf(world, role).map(({ process }) => process.name)
      history.violations.push(
        `${role} has ${holders.length} holders ${holders.join(' ')} ${restMs} ms after the last fault`,
      )
    }
  } else {
    counts.note('rest: came to rest')
  }
  await checkWatch(world)
  for (const role of setting.roles) void observer.describe(role)
  await advance(stepMs)
  const closing = Promise.all(world.living.map((life) => life.close()))
  let isClosed = false
  void closing.then(() => {
    isClosed = true
  })
  for (let waited = 0; !isClosed && waited < restMs; waited += stepMs) await advance(stepMs)
  if (!isClosed) history.violations.push(`the clients are not closed after ${restMs} ms`)
  // The last transactions get their markers.
  await advance(2_000)
  for (const { process, unsettled } of world.living) {
    for (const call of unsettled) history.violations.push(`a ${call} of ${process.name} never settled`)
  }
  if (world.cluster.committedOffsets(groupId).length > 0) counts.note('state: offsets committed')
  for (const role of setting.roles) {
    counts.note(
      'state: stamped by another clock',
      world.logs.clockChangesIn(coordinationTopic, world.partitionOf(role)),
    )
  }
  const violations = violationsOf(world)
  for (const violation of violations) world.tell(`VIOLATION ${violation}`)
  for (const life of world.lives) life.process.kill()
  return { seed, violations, counts, story: history.story }

  /** Whatever the watch missed, it ends on the truth: told again and again, for a leader may resign at any moment. */
  async function checkWatch(at: World): Promise<void> {
    for (const role of at.setting.roles) {
      let isTrue = false
      for (let tries = 0; !isTrue && tries < 40; tries += 1) {
        const told = at.history.watched.get(role)?.at(-1)?.status
        const holder = holdersOf(at, role)[0]?.leadership(role)
        isTrue =
          holder !== undefined && told?.token?.toString() === holder.token.toString() && told.term === holder.term
        if (!isTrue) await advance(stepMs)
      }
      if (!isTrue) at.history.violations.push(`the watch of ${role} does not end on its holder`)
      const terms = (at.history.watched.get(role) ?? []).flatMap(({ status }) => status.term ?? [])
      if (terms.some((term, index) => index > 0 && term < (terms[index - 1] ?? 0n))) {
        at.history.violations.push(`the watch of ${role} told a lower term after a higher one: ${terms.join(' ')}`)
      }
    }
  }
}

function holdersOf(world: World, role: string) {
  return world.living.filter((life) => (life.leadership(role)?.remainingMs() ?? 0) > 0)
}

/** Sets faults at random instants, each with its end; returns what ends those that have not ended. */
function schedule(world: World): readonly (() => void)[] {
  const { setting, random, counts, clock } = world
  const total = faults.reduce((sum, { weight }) => sum + weight, 0)
  return Array.from({ length: setting.faults }, () => {
    let drawn = random() * total
    const fault = faults.find(({ weight }) => {
      drawn -= weight
      return drawn < 0
    })
    const at = 500 + random() * (setting.faultMs - 1_000)
    const ms = random() < 0.5 ? random() * 1_500 : random() * 3 * setting.leaseMs
    let end: (() => void) | undefined
    const finish = (): void => {
      const ending = end
      end = undefined
      ending?.()
    }
    clock.setTimer(at, () => {
      end = fault?.begin(world, ms)
      if (end !== undefined) counts.note(`fault: ${fault?.name}`)
      clock.setTimer(ms, finish)
    })
    return finish
  })
}
