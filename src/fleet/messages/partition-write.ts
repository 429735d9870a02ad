/** Commits records that belong to a partition's term, and to no entity. The partition can do without them. */
import type { GuardedMessage, RecordPosition } from '../../index.js'
import type { StateStore } from '../durable/store/state-store.js'
import { mailboxRecords } from '../durable/turns/state-records.js'
import type { EntityTerm, Membership } from '../member/membership.js'

export interface PartitionTerm {
  readonly membership: Pick<
    Membership,
    'fleet' | 'leaseMs' | 'brokerNow' | 'latestBrokerNow' | 'testTime' | 'termOf' | 'prepare' | 'sendOnce'
  >
  readonly store: StateStore
  readonly partition: number
  /** The term of the partition's shard. */
  readonly term: EntityTerm
}

export function isOwnerOf({ membership, term }: PartitionTerm): boolean {
  return membership.termOf(term.name) === term.term
}

/** Resolves with no position if it has written nothing. @throws the error of the write */
export async function writeIfWritable(
  owned: PartitionTerm,
  records: readonly GuardedMessage[],
): Promise<readonly RecordPosition[]> {
  const { membership, store, partition, term } = owned
  // Once a transaction has named such a partition, the member can commit nothing until the partition is back.
  if ((await store.isUnwritable(partition)) || !isOwnerOf(owned)) return []
  try {
    return await membership.sendOnce(membership.prepare(mailboxRecords(store.topic, partition, records), term), term)
  } catch (error) {
    // The records may have been committed all the same.
    store.soleWriterOf(partition)?.doubt()
    void store.reachableIndexOf(partition)?.catchUp()
    throw error
  }
}
