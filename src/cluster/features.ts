/**
 * What the cluster as a whole is set to: its `transaction.version`.
 *
 * It must not cache: a cluster is upgraded while clients run.
 */
import type { Runtime } from '../base/runtime.js'
import { askAnyBroker } from './any-broker.js'
import { type ClusterConnection, RequestFailure } from './connection.js'
import { type Bound, backoffMs, isPast, pause, requestDeadline } from './deadline.js'
import { throwIfPermanent } from './failures.js'

/**
 * The finalized `transaction.version` of the cluster; 0 where it has none (before Kafka 4.0). Asked again after a failure, until the bound
 * ends.
 *
 * @throws the last failure, when the bound ends it first.
 */
export async function transactionVersionOf(
  connection: ClusterConnection,
  runtime: Runtime,
  requestTimeoutMs: number,
  bound: Bound,
): Promise<number> {
  for (let attempt = 0; ; attempt++) {
    bound.signal?.throwIfAborted()
    try {
      const deadline = requestDeadline(runtime, requestTimeoutMs, bound)
      const answer = await askAnyBroker(connection, runtime, { api: 'ApiVersions' }, { deadline })
      return answer.features.get('transaction.version') ?? 0
    } catch (error) {
      if (!(error instanceof RequestFailure)) throw error
      throwIfPermanent(error, { operation: 'Describe', resource: 'the cluster' })
      await pause(runtime, backoffMs(runtime, attempt), bound)
      if (isPast(runtime, bound)) throw error
    }
  }
}
