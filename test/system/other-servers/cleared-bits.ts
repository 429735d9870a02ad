/** Imitates a server whose compaction clears the transactional bit of committed batches, and may remove their markers. */

import type { ApiName, ApiResponse } from '../../../src/kafka/requests/api-table.js'
import type { ConnectableCluster } from '../../../src/kafka/requests/connection.js'
import type { FetchedBatch } from '../../../src/kafka/requests/record-types.js'
import { interposed, type Sent } from '../../support/interposed.js'

export interface Compaction {
  /** Says whether the batch was compacted. */
  covers(topic: string, batch: FetchedBatch): boolean
  readonly removesMarkers: boolean
}

export function clearingBits(cluster: ConnectableCluster, { covers, removesMarkers }: Compaction): ConnectableCluster {
  const cleared = (batch: FetchedBatch): FetchedBatch =>
    batch.control === undefined || removesMarkers ? { ...batch, transactional: false, control: undefined } : batch
  return interposed(cluster, async <A extends ApiName>({ request }: Sent<A>, pass: () => Promise<ApiResponse<A>>) => {
    const response = await pass()
    if (request.api !== 'Fetch') return response
    const { topic } = request as Sent<'Fetch'>['request']
    const partitions = (response as ApiResponse<'Fetch'>).partitions.map((one) => ({
      ...one,
      batches: one.batches.map((batch) => (covers(topic, batch) ? cleared(batch) : batch)),
    }))
    return { ...response, partitions }
  })
}
