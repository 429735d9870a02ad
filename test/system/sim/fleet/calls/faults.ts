/** The further faults of the world `calls`: those of the network between processes, and those of callers. */
import { type Fault, oneOf, putToSleep } from '../faults.js'
import { messageFaults } from '../messages/faults.js'
import { partitionFaults } from '../partition-faults.js'

const storm: Fault = (world, ms) => {
  const { network } = world.calling
  network.storms += 1
  world.tell(`most calls have a mishap for ${ms.toFixed(0)} ms`)
  return () => {
    network.storms -= 1
  }
}

const outsiderAway: Fault = (world) => {
  const { process } = oneOf(world, world.calling.outsiders) ?? {}
  if (process?.isRunning !== true) return undefined
  const isKilled = world.random() < 0.4
  world.tell(`${process.name} is ${isKilled ? 'killed' : 'stopped'}`)
  if (isKilled) process.kill()
  else process.stop()
  return () => (isKilled ? world.calling.addOutsider() : process.continue())
}

/** An owner is frozen with its clocks, and reads as soon as it wakes. Only Kafka can tell it that it has a successor. */
const staleReader: Fault = (world) => {
  const life = world.ownerOf(oneOf(world, world.entities) ?? '')
  const user = world.calling.users.find(({ host }) => host === life)
  if (life === undefined || user === undefined) return undefined
  const wake = putToSleep(world, life, true)
  return () => {
    wake()
    if (life.process.isRunning) for (const entity of world.entities) void user.call({ kind: 'read', entity })
  }
}

export const callFaults: typeof partitionFaults = [
  // An operator's erasure deletes the ids at once, so a call may then run again.
  ...partitionFaults.filter(({ name }) => name !== 'erasure awaited'),
  ...partitionFaults.filter(({ name }) => /^in doubt with|process killed/.test(name)),
  ...messageFaults.filter(({ name }) => name === 'all members down'),
  { name: 'calls in a storm', weight: 20, begin: storm },
  { name: 'caller away', weight: 12, begin: outsiderAway },
  { name: 'owner frozen before a read', weight: 14, begin: staleReader, leases: 2 },
]
