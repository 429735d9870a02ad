/** Tells from the fleet's log which row decides who owns an entity, in a fleet that may be owned by partition. */
import { type EntityName, isShard, partitionShard } from '../../format/fleet/names.js'
import { keyPartition } from '../../format/partition.js'
import type { FleetView } from './fleet-view.js'

export function partitionOf(entity: EntityName, partitions: number): number {
  return keyPartition(Buffer.from(entity), partitions)
}

/** The name under which the log has the entity's owner: that of its partition's shard, or else its own. */
export function rowNameOf({ partitions }: FleetView, entity: EntityName): EntityName {
  return partitions === undefined || isShard(entity) ? entity : partitionShard(partitionOf(entity, partitions))
}
