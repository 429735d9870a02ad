/** Appends records outside a transaction. A lost response may double them. */
import { coordinationError, retriableError, withBrokerAdvice } from '../../base/errors.js'
import { groupBy } from '../../base/maps.js'
import type { ApiRequest } from './api-table.js'
import type { Cluster } from './cluster.js'
import type { Deadline } from './deadline.js'
import { produceUntilResponse } from './produce.js'
import type { ProducedBatch, ProducedRecord } from './record-types.js'
import type { PartitionRecords } from './transaction.js'

export function plainBatch(records: ProducedBatch['records']): ProducedBatch {
  return { producerId: -1n, producerEpoch: -1, baseSequence: -1, transactional: false, records }
}

/** One request for records whose partitions have the same leader. Its sender neither retries nor reads the response. */
export function plainProduce(
  topic: string,
  records: readonly { readonly partition: number; readonly record: ProducedRecord }[],
  timeoutMs: number,
): ApiRequest<'Produce'> {
  const partitions = [...groupBy(records, ({ partition }) => partition)].map(([partition, own]) => ({
    partition,
    batch: plainBatch(own.map(({ record }) => record)),
  }))
  return { api: 'Produce', transactionalId: null, timeoutMs, topics: [{ topic, partitions }] }
}

/**
 * Resolves with the first offset in each partition. `what` names the records in an error.
 * @throws `TOPIC`, `UNAUTHORIZED`; `TRANSPORT` at the deadline.
 */
export async function appendPlain(
  cluster: Cluster,
  what: string,
  targets: readonly PartitionRecords[],
  deadline: Deadline,
): Promise<readonly bigint[]> {
  const batches = targets.map(({ topic, partition, records }) => ({ topic, partition, batch: plainBatch(records) }))
  const outcomes = await produceUntilResponse(cluster, null, batches, deadline)
  return outcomes.map((outcome, index) => {
    const { topic = '', partition = 0 } = targets[index] ?? {}
    if (outcome.kind === 'appended') return outcome.baseOffset
    if (outcome.kind === 'permanent') throw outcome.error
    if (outcome.kind === 'no-response') {
      throw retriableError(withBrokerAdvice(outcome.message), outcome.cause)
    }
    if (outcome.kind !== 'refused') throw new Error(`a plain batch was answered '${outcome.kind}'`)
    const message = `Topic '${topic}' refused ${what} in partition ${partition}: ${outcome.message}; check the topic's settings`
    throw coordinationError('TOPIC', message, { topic })
  })
}
