/** The exports of `mandate/leases`. */
export type { FairShare } from './fair-share.js'
export { fairShare } from './fair-share.js'
export type { HeldLease, PartitionLease, ServiceMember } from './results.js'
export type { LeaseStoreHealth, LeaseStoreOptions } from './store.js'
export { LeaseStore } from './store.js'
