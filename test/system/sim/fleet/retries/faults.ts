/** The faults of the world `retries`. */
import { lifecycleFaultsOf } from '../lifecycle/faults.js'
import type { partitionFaults } from '../partition-faults.js'
import type { FleetWorld } from '../world.js'

/** An operator's erasure or discard ends a message in a third way, and a refused record is a failure that no method sees. */
export function retryFaultsOf(world: FleetWorld): typeof partitionFaults {
  const faults = lifecycleFaultsOf(world).filter(
    ({ name }) => !/erasure|forgotten|discarded|records refused/.test(name),
  )
  return [...faults, ...faults.filter(({ name }) => /process killed|all members down|broker away/.test(name))]
}
