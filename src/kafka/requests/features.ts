/**
 * What the cluster as a whole is set to: its `transaction.version`.
 *
 * It must not cache: a cluster is upgraded while clients run.
 */
import { askAnyBroker } from './any-broker.js'
import type { Cluster } from './cluster.js'
import { type Deadline, requestDeadline } from './deadline.js'
import { retryRequest } from './retry.js'
import { SharedRequests } from './shared-requests.js'

/**
 * Makes a function that asks for the cluster's finalized `transaction.version`: 0 if it has none (before Kafka 4.0).
 * The function retries until the deadline, and throws as `retryRequest`.
 */
export function transactionVersionAsker(cluster: Cluster): (deadline: Deadline) => Promise<number> {
  const { connection, runtime } = cluster
  const requests = new SharedRequests(runtime, (_, deadline) => {
    const expiresAt = requestDeadline(runtime, cluster.requestTimeoutMs, deadline)
    return askAnyBroker(connection, runtime, { api: 'ApiVersions' }, { expiresAt })
  })
  const attempted = { operation: 'Describe', resource: 'the cluster' }
  return async (deadline) => {
    const { features } = await retryRequest(runtime, attempted, deadline, () => requests.ask(deadline))
    return features.get('transaction.version') ?? 0
  }
}
