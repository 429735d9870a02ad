/** One seed of a fleet: a phase of faults, then one in which every entity must find an owner who serves it. */
import type { Verdict } from '../seed.js'
import { violationsOfTime } from './backlog.js'
import { violationsOfCalls } from './calls/checkers.js'
import { callFaults } from './calls/faults.js'
import { violationsOfOrders } from './calls/orders/story.js'
import { violationsOfPayments } from './calls/payments/story.js'
import { comeToRest } from './calm.js'
import { violationsOf } from './checkers.js'
import { violationsOfFairness } from './fairness.js'
import { durableFaults, faults } from './faults.js'
import { violationsOfLifecycles } from './lifecycle/checkers.js'
import { lifecycleFaultsOf } from './lifecycle/faults.js'
import { violationsOfMessages } from './messages/checkers.js'
import { messageFaults } from './messages/faults.js'
import { fleetPartition, fleetTopic } from './names.js'
import { violationsOfPartitions } from './partition-checkers.js'
import { partitionFaults } from './partition-faults.js'
import { violationsOfRetries } from './retries/checkers.js'
import { retryFaultsOf } from './retries/faults.js'
import { violationsOfState } from './state-checkers.js'
import { type FleetKind, FleetWorld } from './world.js'

const exitsPerSeed = 3

export async function runFleetSeed(seed: number, kind: FleetKind = 'fleet'): Promise<Verdict> {
  const world = new FleetWorld(seed, kind)
  const { setting, clock, counts } = world
  world.tell(JSON.stringify(setting))
  world.tell(String(world.brokerClocks))
  for (let member = 1; member <= setting.members; member += 1) world.bear(`m${member}`)
  for (let count = 0; count < (setting.outsiders ?? 0); count += 1) world.calling.addOutsider()
  const endings = schedule(world)
  const deniedMs = world.denials.schedule()
  await clock.advance(setting.faultMs)
  for (const end of endings) end()
  if (deniedMs > setting.faultMs) await clock.advance(deniedMs - setting.faultMs + 1)
  for (const { network } of world.lives) Object.assign(network.weather, { fleetPollMs: 0, statePollMs: 0 })
  world.tell('the world is whole again')
  world.isWhole = true
  world.denials.trackWhole()
  await comeToRest(world)
  // The last transactions get their markers.
  await clock.advance(2_000)
  const ledger = world.ledger()
  counts.add(ledger.counts)
  counts.note('log: stamped by another clock', world.logs.clockChangesIn(fleetTopic, fleetPartition))
  const violations = [
    ...violationsOfMessages(world, ledger),
    ...violationsOf(world, ledger),
    ...violationsOfEntities(world),
    ...violationsOfPartitions(world, ledger),
  ]
  for (const { process } of [...world.lives, ...world.calling.outsiders]) process.kill()
  for (const judge of [violationsOfTime, violationsOfFairness, violationsOfPayments, violationsOfOrders])
    violations.push(...(await judge(world)))
  for (const violation of violations) world.tell(`VIOLATION ${violation}`)
  return { seed, violations, counts, story: world.story }
}

function violationsOfEntities(world: FleetWorld): readonly string[] {
  if (world.kind === 'calls') return violationsOfCalls(world)
  if (world.kind === 'retries') return violationsOfRetries(world)
  return world.kind === 'lifecycle' ? violationsOfLifecycles(world) : violationsOfState(world)
}

/** Sets faults at random instants, each with its end; returns what ends those that have not ended. */
function schedule(world: FleetWorld): readonly (() => void)[] {
  const { setting, random, counts, clock } = world
  const byKind = {
    fleet: faults,
    durable: durableFaults,
    partition: partitionFaults,
    messages: messageFaults,
    lifecycle: lifecycleFaultsOf(world),
    calls: callFaults,
    retries: retryFaultsOf(world),
  }
  const choices = byKind[world.kind].flatMap((fault) => Array.from({ length: fault.weight }, () => fault))
  const exit = faults.find(({ name }) => name === 'process killed')
  return Array.from({ length: setting.faults + (setting.hasExits ? exitsPerSeed : 0) }, (_, index) => {
    const fault = index < setting.faults ? choices[Math.floor(random() * choices.length)] : exit
    const drawnMs = random() < 0.5 ? random() * 1_000 : random() * 2.5 * setting.leaseMs
    const ms = Math.max(drawnMs, (fault?.leases ?? 0) * setting.leaseMs)
    let end: (() => void) | undefined
    const finish = (): void => {
      const ending = end
      end = undefined
      ending?.()
    }
    clock.setTimer(500 + random() * (setting.faultMs - 1_000), () => {
      end = fault?.begin(world, ms)
      if (end !== undefined) counts.note(`fault: ${fault?.name}`)
      clock.setTimer(ms, finish)
    })
    return finish
  })
}
