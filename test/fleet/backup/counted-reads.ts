/** Counts the records that clients fetch from one topic. */
import type { ApiResponse } from '../../../src/kafka/requests/api-table.js'
import type { ConnectableCluster } from '../../../src/kafka/requests/connection.js'
import { openKafkaConnection } from '../../../src/kafka/wire/connection.js'
import { interposed } from '../../support/interposed.js'
import { kafkaAt } from '../../support/kafkajs.js'

export function countedReads(
  cluster: ConnectableCluster,
  topic: string,
): { readonly kafka: ConnectableCluster; records(): number } {
  let records = 0
  const kafka = interposed(cluster, async ({ request }, pass) => {
    const response = await pass()
    if (request.api === 'Fetch' && Object(request).topic === topic) {
      const { partitions }: ApiResponse<'Fetch'> = Object(response)
      for (const batch of partitions.flatMap(({ batches }) => batches)) records += batch.records.length
    }
    return response
  })
  return { kafka, records: () => records }
}

export function clusterAt(bootstrap: readonly string[]): ConnectableCluster {
  return { connectCluster: (runtime) => openKafkaConnection({ kafka: kafkaAt(bootstrap), runtime }) }
}
