/** Tells committed batches from the aborted ones and the markers, which even a read-committed Fetch response has. */
import type { CommittedPartition } from './api-table.js'
import type { FetchedBatch } from './record-types.js'

type Facts = Pick<FetchedBatch, 'lastOffset' | 'producerId' | 'transactional' | 'control'>

/** The result must be called for each batch of the response, in their order. */
export function committedFilter(aborted: CommittedPartition['abortedTransactions']): (batch: Facts) => boolean {
  // The broker lists aborted transactions by where they ended, but the scan below needs them by where they began.
  const latestFirst = [...aborted].sort((a, b) => Number(b.firstOffset - a.firstOffset))
  const aborting = new Set<bigint>()
  return ({ lastOffset, producerId, transactional, control }) => {
    for (
      let next = latestFirst.at(-1);
      next !== undefined && next.firstOffset <= lastOffset;
      next = latestFirst.at(-1)
    ) {
      aborting.add(next.producerId)
      latestFirst.pop()
    }
    if (control === 'abort') aborting.delete(producerId)
    return control === undefined && !(transactional && aborting.has(producerId))
  }
}
