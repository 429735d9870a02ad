/** Finds members that do not fit into a fleet that is owned by partition. Pure. */
import { type CoordinationError, coordinationError } from '../../base/errors.js'
import { partitionSet } from '../../format/fleet/names.js'
import type { FleetView } from '../log/fleet-view.js'
import { joinedIn } from '../placement/placement.js'

/** For `health`. */
export function problemOfPartitions(view: FleetView): string | undefined {
  if (view.partitions === undefined) return undefined
  const joined = joinedIn(view, { isOut: () => false })
  const claiming = joined.find(({ row }) => !row.shardSets.has(partitionSet))
  if (claiming !== undefined) {
    return `'${claiming.member}' claims single entities, but the fleet uses placement: 'partition'; stop it, or give it the options of the others`
  }
  const hidden = joined.find(({ row, session }) => row.address === undefined && view.ownedShards.has(session))
  if (hidden === undefined || joined.every(({ row }) => row.address === undefined)) return undefined
  return `'${hidden.member}' owns partitions and has no address, so requests for their entities cannot be forwarded; give it one`
}

/** Why this process may not `join`, if its options do not fit. A durable member is judged by its state topic. */
export function refusalOfJoin(
  view: FleetView | undefined,
  { isByPartition, isDurable }: { readonly isByPartition: boolean; readonly isDurable: boolean },
): CoordinationError | undefined {
  if (isDurable) return undefined
  if (isByPartition) {
    const message = "join() with placement: 'partition' needs the option durable, such as { initial: () => ({}) }"
    return coordinationError('CONFIG', message, { option: 'durable' })
  }
  if (view?.partitions === undefined) return undefined
  const message = `The fleet '${view.fleet}' is placed by partition; set placement: 'partition' and durable, as its members do`
  return coordinationError('CONFIG', message, { option: 'placement' })
}
