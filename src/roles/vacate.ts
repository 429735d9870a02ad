/**
 * Leaves a role vacant: commits the tombstones of its lease and of the holder's registration, so that the next member
 * leads at once.
 *
 * It writes under an epoch that this process has just got and has never handed out, so nothing else can be in that
 * transaction. It must not bump the epoch.
 */

import type { Incarnation } from '../format/headers.js'
import type { MemberId, Role } from '../format/names.js'
import type { Deadline } from '../kafka/requests/deadline.js'
import type { ProducerIdAndEpoch } from '../kafka/requests/epoch-bump.js'
import { type PartitionRecords, producerEpoch, Transaction } from '../kafka/requests/transaction.js'
import type { Services } from '../services/services.js'
import type { CoordinationLog } from '../topics/coordination-log.js'
import { leaseTombstone, registrationTombstone } from '../topics/coordination-records.js'

/** Whose lease ends, and who leaves the queue with it. */
export interface Leaving {
  /** Of a holder that resigns; an operator has none. */
  readonly incarnation: Incarnation | undefined
  /** Whose registration is removed; undefined = nobody's. */
  readonly member: MemberId | undefined
}

/** Commits `more` in the same transaction. @throws TransactionFailure */
export async function vacate(
  { runtime, settings, cluster }: Services,
  log: CoordinationLog,
  role: Role,
  idAndEpoch: ProducerIdAndEpoch,
  { incarnation, member }: Leaving,
  deadline: Deadline,
  more: readonly PartitionRecords[] = [],
): Promise<void> {
  const records = [
    leaseTombstone(role, incarnation, runtime),
    ...(member === undefined ? [] : [registrationTombstone(role, member, runtime)]),
  ]
  const transaction = new Transaction(cluster, producerEpoch(role, idAndEpoch))
  await transaction.send([{ topic: settings.topic, partition: log.partitionOf(role), records }, ...more], deadline)
  await transaction.end(true, deadline)
}
