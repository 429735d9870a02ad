/**
 * Makes partitions refuse a late copy of a Produce or a TxnOffsetCommit, by a marker of a newer epoch (I9, unknown
 * outcome).
 *
 * A broker without KIP-890's verification appends such a copy behind a marker of its own epoch. It stops committed
 * readers there, until the next commit of the producer id in that partition makes it visible.
 */
import { instantOf, longestSince } from '../../base/runtime.js'
import type { Cluster } from './cluster.js'
import { transactionKey } from './coordinator.js'
import { type Deadline, isPast } from './deadline.js'
import { type BumpOutcome, LookupFailure, type ProducerIdAndEpoch, repeatLookups } from './epoch-bump.js'
import { ownCode } from './error-table.js'
import { retry } from './retry.js'

/** A lookup that took longer may have missed a take-over. Challengers have the same limit (I10, fresh knowledge). */
const freshLookupMs = 250

/**
 * Sends a conditional epoch bump with our producer id and epoch (I3, own token). It aborts an open transaction with
 * markers of the next epoch. The bump would also abort a successor's transaction, so it needs a fresh lookup, and a
 * lost one is not repeated. Returns undefined if we were already fenced.
 *
 * @throws LookupFailure when the deadline passes first.
 */
export function raiseEpoch(
  { runtime, coordinators, epochBumps, transactionTimeoutMs }: Cluster,
  id: string,
  idAndEpoch: ProducerIdAndEpoch,
  deadline: Deadline,
): Promise<BumpOutcome | undefined> {
  const notRaised = (cause?: unknown): Error => new LookupFailure(`Timed out fencing producer '${id}'`, cause)
  let outcome: BumpOutcome | undefined
  return retry(runtime, deadline, repeatLookups, async () => {
    const lock = await epochBumps.takeLock(id, 'seal', deadline)
    try {
      const limitMs = Math.max(freshLookupMs, 2 * (lock.fastestLookupMs ?? 0))
      const askedAt = instantOf(runtime)
      const { found, state, producerId, producerEpoch } = await lock.describeTransaction(deadline)
      // An epoch bump that failed with code 15 or 16 may have raised the epoch all the same.
      if (!found || producerId !== idAndEpoch.producerId || producerEpoch !== idAndEpoch.producerEpoch) return outcome
      const isStale = longestSince(runtime, askedAt) > limitMs
      if (isStale || state.startsWith('Prepare') || isPast(runtime, deadline)) throw notRaised()
      outcome = await lock.bump(transactionTimeoutMs, coordinators.requestDeadline(deadline), idAndEpoch)
      if (outcome.kind === 'failed' && !outcome.unknown) throw notRaised(outcome.cause)
      return outcome
    } finally {
      lock.release()
    }
  })
}

/**
 * After a commit under `idAndEpoch`: aborts an empty transaction of the next epoch, which holds the groups' partitions.
 */
export async function fenceGroups(
  cluster: Cluster,
  transactionalId: string,
  idAndEpoch: ProducerIdAndEpoch,
  groupIds: Iterable<string>,
  deadline: Deadline,
): Promise<void> {
  const next = await raiseEpoch(cluster, transactionalId, idAndEpoch, deadline)
  if (next?.kind !== 'bumped') return
  const identity = { transactionalId, ...next.idAndEpoch }
  const attempted = { operation: 'Write', resource: `transactional id '${transactionalId}'` }
  const key = transactionKey(transactionalId)
  const requests = [
    ...[...groupIds].map((groupId) => ({ api: 'AddOffsetsToTxn', ...identity, groupId }) as const),
    { api: 'EndTxn', ...identity, committed: false } as const,
  ]
  for (const request of requests) {
    await cluster.coordinators.ask<'AddOffsetsToTxn' | 'EndTxn'>(key, 'work', request, ownCode, attempted, deadline)
  }
}
