/**
 * One seed from its first member to its verdict: a phase of faults, then a phase in which the world is whole and must come to rest.
 *
 * The same seed gives the same story, line by line.
 */
import { violationsOf } from './checkers.js'
import type { Counts } from './counts.js'
import { scheduleExits } from './exits.js'
import { scheduleFaults } from './faults.js'
import { runHangStory } from './hangs/story.js'
import { runNightStory } from './jobs/night.js'
import { runJobStory } from './jobs/story.js'
import { coordinationTopic, groupId } from './names.js'
import { falseSightings } from './newcomer-checkers.js'
import { Newcomers } from './newcomers.js'
import { runQueueStory } from './queue-story.js'
import { stepMs, World } from './world.js'

export interface Verdict {
  readonly seed: number
  readonly violations: readonly string[]
  readonly counts: Counts
  readonly story: readonly string[]
}

/** After the last fault every role has a holder within this time: two leases, the noticing of a dead broker, the scan for timeouts. */
const restMs = 30_000

/**
 * Each even seed goes on with a story of jobs, and then with the story of a queue or of a night.
 * The odd seeds alternate with a story of exits, and with two stories of hangs. These have a
 * cluster and random numbers of their own, so they shift nothing in the first.
 */
export async function runSeed(seed: number): Promise<Verdict> {
  const first = await runLeadStory(new World(seed))
  if (seed % 2 === 0) {
    const second = joined(first, 'jobs', await runJobStory(seed))
    if (seed % 4 === 0) return joined(second, 'queue', await runQueueStory(seed))
    return joined(second, 'night', await runNightStory(seed))
  }
  if (seed % 4 === 1) {
    return joined(first, 'exits', await runLeadStory(new World(seed ^ 0x2545f491, { setting: { hasExits: true } })))
  }
  const second = joined(first, 'hangs', await runHangStory(seed, 'lead'))
  return joined(second, 'hung jobs', await runHangStory(seed, 'schedule'))
}

/** The counts of a later story get its name, or it would help the first story to reach its minimums. */
function joined(first: Verdict, name: string, { violations, counts, story }: Verdict): Verdict {
  for (const [what, times] of counts.entries) first.counts.note(`${name}, ${what}`, times)
  return { ...first, violations: [...first.violations, ...violations], story: [...first.story, ...story] }
}

async function runLeadStory(world: World): Promise<Verdict> {
  const { setting, clock, random, counts, history } = world
  world.tell(JSON.stringify(setting))
  world.tell(String(world.brokerClocks))
  await world.warmUp()
  for (let member = 1; member <= setting.members; member += 1) world.bear(`m${member}`)
  const watcher = world.bear('watcher', [])
  void watcher.watch()
  const observer = world.bear('observer', [])
  const newcomers = new Newcomers(world)

  const endings = scheduleFaults(world)
  if (setting.hasExits) scheduleExits(world)
  await world.advance(setting.faultMs)
  for (const end of endings) end()
  for (const port of world.ports) port.end()
  world.tell('the world is whole again')
  for (const life of world.living) if (random() < 0.5) void life.describe(setting.roles[0] ?? 'orders')

  const restedAt = clock.monotonicNow()
  let rested: number | undefined
  while (rested === undefined && clock.monotonicNow() - restedAt < restMs) {
    await world.advance(stepMs)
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
  newcomers.end()
  await checkWatch(world)
  for (const role of setting.roles) void observer.describe(role)
  await world.advance(stepMs)
  const closing = Promise.all(world.living.map((life) => life.close()))
  let isClosed = false
  void closing.then(() => {
    isClosed = true
  })
  for (let waited = 0; !isClosed && waited < restMs; waited += stepMs) await world.advance(stepMs)
  if (!isClosed) history.violations.push(`the clients are not closed after ${restMs} ms`)
  for (let waited = 0; newcomers.unsettled.length > 0 && waited < restMs; waited += stepMs) await world.advance(stepMs)
  // The last transactions get their markers.
  await world.advance(2_000)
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
  const violations = [...violationsOf(world), ...falseSightings(world, newcomers)]
  for (const violation of violations) world.tell(`VIOLATION ${violation}`)
  for (const life of world.lives) life.process.kill()
  return { seed: setting.seed, violations, counts, story: history.story }

  /** Whatever the watch missed, it ends on the truth: told again and again, for a leader may resign at any moment. */
  async function checkWatch(at: World): Promise<void> {
    for (const role of at.setting.roles) {
      let isTrue = false
      for (let tries = 0; !isTrue && tries < 40; tries += 1) {
        const told = at.history.watched.get(role)?.at(-1)?.status
        const holder = holdersOf(at, role)[0]?.leadership(role)
        isTrue =
          holder !== undefined && told?.token?.toString() === holder.token.toString() && told.term === holder.term
        if (!isTrue) await world.advance(stepMs)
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
