/** The further faults of the world `lifecycle`: deploys, rollbacks, and operators who remove timers and entities. */
import { discardValue } from '../../../../../src/format/fleet/message.js'
import { durableFaults, type Fault, nothing, oneOf } from '../faults.js'
import { messageFaults } from '../messages/faults.js'
import { partitionFaults } from '../partition-faults.js'
import type { FleetWorld } from '../world.js'
import { discardKeyOf, type LoggedTimer, storedTimers } from './log.js'

/** Returns for how many named timers it has asked. */
export function discardTimers(world: FleetWorld, isWanted: (timer: LoggedTimer) => boolean): number {
  const { discards } = world.history
  const wanted = storedTimers(world).filter((one) => !discards.has(discardKeyOf(one.entity, one.id)) && isWanted(one))
  for (const { entity, id, letter } of wanted) {
    world.append(world.partitionOf(entity), discardKeyOf(entity, id), discardValue)
    discards.add(discardKeyOf(entity, id))
    world.tell(`alarm ${letter.number} is to be discarded`)
  }
  return wanted.length
}

const discards: Fault = (world) => (discardTimers(world, () => world.random() < 0.7) > 0 ? nothing : undefined)

/** All members close, and their successors have one shape, which may be an older one. */
const redeploy: Fault = (world) => {
  const shape = oneOf(world, world.setting.shapes ?? [])
  world.tell(`all members are replaced${shape === undefined ? '' : ` by shape ${shape}`}`)
  for (const life of world.living.filter(({ process }) => process.isRunning)) {
    void life.close()
    world.bear(`m${world.lives.length + 1}`, shape)
  }
  return nothing
}

/** An owner with `plantsOldData` plants old data here: named timers without a state. */
const forgets: Fault = (world) => {
  for (const entity of world.entities) void world.ownerOf(entity)?.forget(entity)
  return nothing
}

const inDoubt = partitionFaults.filter(({ name }) => name.startsWith('in doubt with'))
const ofBothPlacements: typeof partitionFaults = [
  { name: 'all members replaced', weight: 24, begin: redeploy },
  { name: 'all entities forgotten', weight: 24, begin: forgets },
  ...inDoubt,
]

export function lifecycleFaultsOf({ isByPartition }: FleetWorld): typeof partitionFaults {
  if (!isByPartition) return [...durableFaults, ...ofBothPlacements]
  return [
    ...partitionFaults,
    ...ofBothPlacements,
    ...messageFaults.filter(({ name }) => name === 'second reads awaited' || name === 'all members down'),
    { name: 'named timers discarded', weight: 40, begin: discards },
  ]
}
