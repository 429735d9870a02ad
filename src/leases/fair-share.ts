/** Spreads the partitions of a group over the members of a service, with as few moves as possible. Pure. */
import { checkValue } from '../base/option-checks.js'
import { wholeNumber } from '../base/option-rules.js'
import { share } from '../base/share.js'
import { checkIdentifiers, checkList, maxPartitions } from './arguments.js'
import type { PartitionLease, ServiceMember } from './results.js'

/** The partitions that one node should release and acquire next, each list in ascending order. */
export interface FairShare {
  /** The numbers of the partitions that the node should stop working on and release. */
  readonly release: readonly number[]
  /** The numbers of the partitions that the node should try to acquire. */
  readonly acquire: readonly number[]
}

/**
 * Computes which partitions a node should release and which it may acquire, to spread them evenly over the members that
 * list the group. The owners of the leases must be the names of the nodes. Given the same members and leases, no two
 * nodes get the same partition to acquire.
 *
 * @example
 * ```ts
 * import { fairShare, LeaseStore } from 'mandate/leases'
 *
 * const store = new LeaseStore({ client })
 * await store.heartbeat('shop', 'node-1', 'http://node-1:3000', 30_000, ['billing'])
 * const share = fairShare('node-1', 'billing', 64, await store.members('shop'), await store.owners('billing'))
 * for (const partition of share.release) await store.release('billing', partition, 'node-1')
 * for (const partition of share.acquire) await store.acquire('billing', partition, 'node-1', 30_000)
 * ```
 * @throws `CONFIG` for a bad argument.
 */
export function fairShare(
  node: string,
  group: string,
  partitions: number,
  members: readonly ServiceMember[],
  leases: readonly PartitionLease[],
): FairShare {
  checkIdentifiers({ node, group })
  checkValue('partitions', partitions, wholeNumber(0, maxPartitions))
  checkList('members', members, 'the list that members() resolves with', (member) => Array.isArray(member?.groups))
  checkList('leases', leases, 'the list that owners() resolves with', (lease) => typeof lease?.group === 'string')
  const owners = new Map(
    leases.filter((lease) => lease.group === group).map(({ partition, owner }) => [partition, owner]),
  )
  const own = [...owners.keys()].filter((partition) => owners.get(partition) === node).sort((a, b) => a - b)
  const nodes = new Set(members.filter(({ groups }) => groups.includes(group)).map((member) => member.node))
  const all = [...Array(partitions).keys()]
  const targets = share(
    all.map((partition) => owners.get(partition)),
    [...nodes].sort().map((id) => ({ id, weight: 1 })),
  )
  return {
    release: own.filter((partition) => targets[partition] !== node),
    acquire: all.filter((partition) => targets[partition] === node && !owners.has(partition)),
  }
}
