/** Clients of the cluster in memory that get what a server with fewer requests, fields or codes would respond. */

import type { ApiName, ApiRequest, ApiResponse, Node } from '../../../src/kafka/requests/api-table.js'
import {
  type ChannelName,
  type ClusterConnection,
  RequestFailure,
  type RequestOptions,
} from '../../../src/kafka/requests/connection.js'
import { codecs } from '../../../src/kafka/wire/protocol/codecs.js'
import { ForwardingConnection } from '../../../src/testing/forwarding-connection.js'
import { withCause } from '../../support/logger.js'
import { clock, cluster, type WatchedClient, watchedClient } from '../../support/memory.js'

export interface Server {
  /** New values for the fields of these names, at any depth of requests and responses. */
  readonly fields?: Readonly<Record<string, (value: unknown) => unknown>>
  readonly lacks?: readonly ApiName[]
}

const codes: ReadonlyMap<unknown, number> = new Map([
  [90, 47],
  [105, -1],
])

export const redpandaFields: NonNullable<Server['fields']> = {
  errorCode: (code) => codes.get(code) ?? code,
  topicId: () => undefined,
  lastFetchedEpoch: () => -1,
  partitions: (all) =>
    Array.isArray(all) ? all.map((one) => (one.batches ? { ...one, ignoresLastFetchedEpoch: true } : one)) : all,
}

export const redpanda: Server = { fields: redpandaFields }

export function connectTo(server: Server, memberId = 'a'): WatchedClient {
  const kafka = { connectCluster: () => new ServerConnection(cluster.connectCluster(clock), server) }
  return watchedClient({ kafka, memberId }, withCause)
}

class ServerConnection extends ForwardingConnection {
  readonly #server: Server

  constructor(inner: ClusterConnection, server: Server) {
    super(inner)
    this.#server = server
  }

  override async request<A extends ApiName>(
    node: Node | 'seed',
    channel: ChannelName,
    request: ApiRequest<A> & { readonly api: A },
    options: RequestOptions,
  ): Promise<ApiResponse<A>> {
    const { fields = {}, lacks = [] } = this.#server
    if (lacks.includes(request.api)) {
      throw new RequestFailure('unsupported', `${request.api} is not served`, { written: false })
    }
    const apis = (ranges: unknown): unknown =>
      (ranges as ApiResponse<'ApiVersions'>['apis']).filter(({ apiKey }) =>
        lacks.every((api) => codecs[api].apiKey !== apiKey),
      )
    return changed(await super.request<A>(node, channel, changed(request, fields), options), { apis, ...fields })
  }
}

function changed<T>(value: T, fields: NonNullable<Server['fields']>): T {
  if (Array.isArray(value)) return value.map((item) => changed(item, fields)) as T
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return value
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => {
      const inner = changed(field, fields)
      return [name, fields[name] ? fields[name](inner) : inner]
    }),
  ) as T
}
