/**
 * The rule that judges fairness: while a message is due and first in its mailbox, no other entity begins more than
 * `maxRounds` times. A message that has failed is left out until it has succeeded, because it pauses.
 *
 * The other stories have too few entities to use up the permits, so this one has a cluster of its own.
 */

import { sleep } from '../../../../src/base/runtime.js'
import { Fleet } from '../../../../src/fleet/index.js'
import { fleetName } from './names.js'
import { FleetWorld } from './world.js'

const maxRounds = 3
const messagesEach = 6
const latecomers = 12
const longestMs = 120_000

interface Run {
  readonly entity: string
  readonly at: number
  /** Undefined after a failure. */
  readonly dueAt: number | undefined
}

/** Every tenth seed has a crowd with a backlog. In the world `retries` it first meets an outage. */
export async function violationsOfFairness({ kind, setting, story, counts }: FleetWorld): Promise<readonly string[]> {
  if ((kind !== 'messages' && kind !== 'retries') || setting.seed % 10 !== 1) return []
  const world = new FleetWorld(setting.seed, kind)
  const runs = await serveCrowd(world)
  story.push(...world.story)
  counts.note('fairness: judged')
  return runs === undefined ? [`a crowd was not served within ${longestMs} ms`] : overtaken(runs)
}

async function serveCrowd(world: FleetWorld): Promise<readonly Run[] | undefined> {
  const { clock, random, kind } = world
  const { client, process } = world.host('m1', 0)
  const [size, callMs] = [900 + Math.floor(random() * 100), 400 + random() * 500]
  const crowd = Array.from({ length: size }, (_, at) => `c${at}`)
  const runs: Run[] = []
  const dueTimes = new Map<string, number>()
  const fleet = new Fleet<undefined, object, null>({
    client,
    name: fleetName,
    address: 'http://m1.invalid',
    durable: {
      initial: () => ({}),
      partitions: world.setting.statePartitions,
      retry: { pausesMs: [500] },
      async receive(_state, _body, { name: entity, attempt }) {
        if (kind === 'retries' && attempt === 1 && !dueTimes.has(entity)) throw new Error('Down')
        runs.push({ entity, at: clock.monotonicNow(), dueAt: dueTimes.get(entity) })
        // Calls that all end together would empty the queue in each round.
        await sleep(process, dueTimes.has(entity) ? callMs : random() * callMs)
        dueTimes.set(entity, clock.monotonicNow())
      },
    },
  })
  const send = async (entities: readonly string[], afterMs = 0): Promise<void> => {
    await using sender = await fleet.open('sender')
    await sender.send(entities.map((entity) => fleet.message(entity, null, { afterMs })))
  }
  world.tell(`${size} entities get ${messagesEach} messages of ${callMs} ms each`)
  await clock.settle(fleet.join())
  await clock.advance(5_000)
  await clock.settle(send(crowd.flatMap((entity) => Array<string>(messagesEach).fill(entity))))
  for (let at = 0; at < latecomers; at++) {
    await clock.advance(random() * callMs)
    const afterMs = 200 * (at % 2)
    // A timer is due by the clock of another broker.
    dueTimes.set(`late${at}`, clock.monotonicNow() + (afterMs && afterMs + world.brokerClocks.spreadMs))
    await clock.settle(send([`late${at}`], afterMs))
  }
  const wanted = size * messagesEach + latecomers
  for (let ms = 0; ms < longestMs && runs.length < wanted; ms += 500) await clock.advance(500)
  process.kill()
  return runs.length < wanted ? undefined : runs
}

/** `runs` are in the order of their starts. */
function overtaken(runs: readonly Run[]): readonly string[] {
  const starts = new Map<string, number[]>()
  // The latest time since which some entity has begun more than `maxRounds` times.
  let lappedAt = Number.NEGATIVE_INFINITY
  for (const { entity, at, dueAt = at } of runs) {
    if (dueAt < lappedAt) return [`${entity} waited ${Math.round(at - dueAt)} ms, and more than ${maxRounds} rounds`]
    const own = [...(starts.get(entity) ?? []), at]
    starts.set(entity, own)
    lappedAt = Math.max(lappedAt, own.at(-1 - maxRounds) ?? lappedAt)
  }
  return []
}
