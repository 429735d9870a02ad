/** Drops aborted batches and transaction markers, which brokers include even in a read-committed Fetch response. */
import type { CommittedPartition } from '../../kafka/requests/api-table.js'
import type { EncodedBatch } from '../../kafka/requests/record-types.js'

export function committedBatches({
  batches,
  abortedTransactions,
}: Pick<CommittedPartition, 'batches' | 'abortedTransactions'>): readonly EncodedBatch[] {
  // The broker lists aborted transactions by where they ended, but the scan below needs them by where they began.
  const latestFirst = [...abortedTransactions].sort((a, b) => Number(b.firstOffset - a.firstOffset))
  const aborting = new Set<bigint>()
  return batches.filter(({ lastOffset, producerId, transactional, control }) => {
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
  })
}
