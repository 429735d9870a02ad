/** The public types of leases and members, and their conversion from rows of the log. */
import { newWithJson } from '../format/json.js'
import type { StoreLeaseEntry, StoreNodeEntry } from './table/view.js'

/** One partition of a group, held by one owner for a time. */
export interface PartitionLease {
  /** The name of the set of partitions that the lease belongs to. It is not a Kafka consumer group. */
  readonly group: string
  /** The number of the leased partition within its group. */
  readonly partition: number
  /** The name of the lease's holder, as it was given to `acquire`. */
  readonly owner: string
  /**
   * The fencing number of the lease, which rises with every change of owner. A database can compare epochs to refuse a
   * former owner's writes.
   */
  readonly epoch: bigint
  /** Returns the fields for `JSON.stringify`, with the bigint `epoch` as a decimal string. */
  toJSON(): object
}

/** A lease that this process acquired or renewed. */
export interface HeldLease extends PartitionLease {
  /** Aborts when the lease is released, is lost or expires. Pass it to the partition's work. */
  readonly signal: AbortSignal
}

/** A process that has registered with `heartbeat`, and whose ttl has not expired. */
export interface ServiceMember {
  /** The name under which the process sends its heartbeats. */
  readonly node: string
  /** Where the node can be reached, as its last `heartbeat` gave it. */
  readonly address: string
  /** The lease groups in which this node wants partitions. `fairShare` gives it partitions of these groups only. */
  readonly groups: readonly string[]
}

export function partitionLease({ group, partition, owner, epoch }: StoreLeaseEntry): PartitionLease {
  return newWithJson({ group, partition, owner, epoch })
}

export function heldLease(entry: StoreLeaseEntry, signal: AbortSignal): HeldLease {
  const lease = partitionLease(entry)
  const held = { ...lease, signal, toJSON: () => lease.toJSON() }
  return Object.freeze(Object.defineProperty(held, 'toJSON', { enumerable: false }))
}

export function serviceMember({ node, address, groups }: StoreNodeEntry): ServiceMember {
  return { node, address, groups: [...groups] }
}
