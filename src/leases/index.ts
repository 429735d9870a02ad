/**
 * Leases on numbered partitions and lists of live nodes, for frameworks that schedule their own tasks.
 *
 * Start with {@link LeaseStore}.
 *
 * @module mandate/leases
 */

export type { FairShare } from './fair-share.js'
export { fairShare } from './fair-share.js'
export type { HeldLease, PartitionLease, ServiceMember } from './results.js'
export type { LeaseStoreHealth, LeaseStoreOptions } from './store.js'
export { LeaseStore } from './store.js'
