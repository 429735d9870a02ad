/** Tells from the fleet's log which row decides who owns an entity, in a fleet that may be owned by partition. */
import { type EntityName, isShard, partitionSet, partitionShard } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { keyPartition } from '../../format/partition.js'
import { type FleetView, ownerOf } from './fleet-view.js'

export function partitionOf(entity: EntityName, partitions: number): number {
  return keyPartition(Buffer.from(entity), partitions)
}

/** The name under which the log has the entity's owner: that of its partition's shard, or else its own. */
export function rowNameOf({ partitions }: FleetView, entity: EntityName): EntityName {
  return partitions === undefined || isShard(entity) ? entity : partitionShard(partitionOf(entity, partitions))
}

/** The partition that a row stands for. Undefined for the row of an entity, or of a shard of `lead`. */
export function partitionOfRow(row: EntityName): number | undefined {
  const prefix = `/${partitionSet}/`
  const number = row.startsWith(prefix) ? row.slice(prefix.length) : ''
  return /^\d+$/.test(number) ? Number(number) : undefined
}

export function takesPartitions({ members }: FleetView, member: MemberId): boolean {
  return members.newest.get(member)?.row?.shardSets.has(partitionSet) === true
}

/** How many partitions the member owns. Undefined if it does not take partitions. */
export function partitionsOwnedBy(view: FleetView, member: MemberId): number | undefined {
  const length = view.members.newest.get(member)?.row?.shardSets.get(partitionSet)
  if (length === undefined) return undefined
  const owners = Array.from({ length }, (_, partition) => ownerOf(view, partitionShard(partition))?.member)
  return owners.filter((owner) => owner === member).length
}
