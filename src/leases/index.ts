/**
 * Leases on numbered partitions and lists of live nodes, for frameworks that schedule their own tasks.
 *
 * Start with {@link LeaseStore}.
 *
 * @module mandate/leases
 */

export { type FairShare, fairShare } from './fair-share.js'
export type { HeldLease, PartitionLease, ServiceMember } from './results.js'
export { LeaseStore, type LeaseStoreHealth, type LeaseStoreOptions } from './store.js'
