/**
 * What the cluster as a whole is set to: its `transaction.version`.
 *
 * It must not cache: a cluster is upgraded while clients run.
 */
import type { Runtime } from '../base/runtime.js'
import { askAnyBroker } from './any-broker.js'
import type { ClusterConnection } from './connection.js'
import { type Deadline, requestDeadline } from './deadline.js'
import { retryRequest } from './retry.js'

/**
 * The cluster's finalized `transaction.version`; 0 if it has none (before Kafka 4.0). Retried until the deadline.
 *
 * @throws as `retryRequest`.
 */
export async function transactionVersionOf(
  connection: ClusterConnection,
  runtime: Runtime,
  requestTimeoutMs: number,
  deadline: Deadline,
): Promise<number> {
  const answer = await retryRequest(runtime, { operation: 'Describe', resource: 'the cluster' }, deadline, () => {
    const expiresAt = requestDeadline(runtime, requestTimeoutMs, deadline)
    return askAnyBroker(connection, runtime, { api: 'ApiVersions' }, { expiresAt })
  })
  return answer.features.get('transaction.version') ?? 0
}
