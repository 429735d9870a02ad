/** The cluster in memory with changed responses, for what only real brokers do. */
import type { ApiName, ApiRequest, ApiResponse, CommittedPartition } from '../../src/kafka/requests/api-table.js'
import type { ConnectableCluster } from '../../src/kafka/requests/connection.js'
import { settingsOf } from '../../src/options/settings.js'
import { openServices, type Services } from '../../src/services/services.js'
import { diagnosticsTo } from '../../src/telemetry/diagnostics.js'
import { interposed, type Sent } from '../support/interposed.js'
import { silentLogger } from '../support/logger.js'
import { clock, cluster } from '../support/memory.js'

/** Each function returns the fields that it replaces in the response. */
export type Changes = {
  [A in ApiName]?: (response: ApiResponse<A>, request: ApiRequest<A>) => Partial<ApiResponse<A>>
}

export function responding(changes: Changes): ConnectableCluster {
  return interposed(cluster, async <A extends ApiName>({ request }: Sent<A>, pass: () => Promise<ApiResponse<A>>) => {
    const response = await pass()
    const api: A = request.api
    const change: Changes[A] = changes[api]
    return { ...response, ...change?.(response, request) }
  })
}

/** Changes each partition that is fetched of a user's topic. */
export const fetched = (change: (response: CommittedPartition) => Partial<CommittedPartition>): Changes => ({
  FetchCommitted: ({ topics }) => ({
    topics: topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map((one) => ({ ...one, ...change(one) })),
    })),
  }),
})

export function servicesOn(kafka: ConnectableCluster = cluster): Services {
  return openServices(
    settingsOf({ kafka: {}, runtime: clock }),
    kafka.connectCluster(clock),
    diagnosticsTo(silentLogger),
  )
}
