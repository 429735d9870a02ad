/** Puts a function between clients and a cluster: it can respond to a request itself, or pass it on. */

import type { ApiName, ApiRequest, ApiResponse, Node } from '../../src/kafka/requests/api-table.js'
import type {
  ChannelName,
  ClusterConnection,
  ConnectableCluster,
  RequestOptions,
} from '../../src/kafka/requests/connection.js'

export interface Sent<A extends ApiName> {
  readonly node: Node | 'seed'
  readonly request: ApiRequest<A> & { readonly api: A }
  readonly options: RequestOptions
}

/** Responds to a request; `pass` lets the cluster respond. */
export type Answerer = <A extends ApiName>(
  sent: Sent<A>,
  pass: () => Promise<ApiResponse<A>>,
) => Promise<ApiResponse<A>>

/** `seedLeft` is called when a client turns from one bootstrap broker to the next. */
export function interposed(
  cluster: ConnectableCluster,
  answer: Answerer,
  seedLeft: () => void = () => undefined,
): ConnectableCluster {
  return {
    connectCluster(runtime): ClusterConnection {
      const inner = cluster.connectCluster(runtime)
      return {
        request: <A extends ApiName>(
          node: Node | 'seed',
          channel: ChannelName,
          request: ApiRequest<A> & { readonly api: A },
          options: RequestOptions,
        ) => answer<A>({ node, request, options }, () => inner.request<A>(node, channel, request, options)),
        reset: (node, channel) => inner.reset(node, channel),
        leaveSeed() {
          seedLeft()
          inner.leaveSeed()
        },
        close: () => inner.close(),
      }
    },
  }
}
