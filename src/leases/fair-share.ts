/** Spreads the partitions of a group over the members of a service, with as few moves as possible. Pure. */
import { checkInteger, checkList, checkNames, mostPartitions } from './arguments.js'
import type { PartitionLease, ServiceMember } from './results.js'

/** The next step of one node. Both lists are in rising order. */
export interface FairShare {
  readonly release: readonly number[]
  readonly acquire: readonly number[]
}

/**
 * Tells which partitions a node should release and which it may acquire, so that they are spread evenly over the members that list the group. The
 * owners of the leases must be the names of the nodes. With the same members and leases, no two nodes are told to acquire the same partition.
 *
 * @throws `CONFIG` for a bad argument.
 */
export function fairShare(
  node: string,
  group: string,
  partitions: number,
  members: readonly ServiceMember[],
  leases: readonly PartitionLease[],
): FairShare {
  checkNames({ node, group })
  checkInteger('partitions', partitions, 0, mostPartitions)
  checkList('members', members, 'the list that members() resolves with')
  checkList('leases', leases, 'the list that owners() resolves with')
  const owners = new Map(
    leases.filter((lease) => lease.group === group).map(({ partition, owner }) => [partition, owner]),
  )
  const own = [...owners.keys()].filter((partition) => owners.get(partition) === node).sort((a, b) => a - b)
  const counts = new Map(members.filter(({ groups }) => groups.includes(group)).map((member) => [member.node, 0]))
  const free: number[] = []
  for (let partition = 0; partition < partitions; partition++) {
    const owner = owners.get(partition)
    if (owner === undefined) free.push(partition)
    else if (counts.has(owner)) counts.set(owner, (counts.get(owner) ?? 0) + 1)
  }

  // The larger shares go to the nodes that hold most, so that these release less.
  const ranking = [...counts].sort(([a, ofA], [b, ofB]) => ofB - ofA || (a < b ? -1 : 1))
  let dealt = 0
  for (const [rank, [name, count]] of ranking.entries()) {
    const share = Math.floor(partitions / ranking.length) + (rank < partitions % ranking.length ? 1 : 0)
    const kept = Math.min(count, share)
    if (name === node) return { release: own.slice(kept), acquire: free.slice(dealt, dealt + share - kept) }
    dealt += share - kept
  }
  return { release: own, acquire: [] }
}
