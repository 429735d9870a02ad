/** A connection that passes every request on: the base of those that watch or change requests on their way. */

import type { ApiName, ApiRequest, ApiResponse, Node } from '../kafka/requests/api-table.js'
import type { ChannelName, ClusterConnection, RequestOptions } from '../kafka/requests/connection.js'
import type { EndTiming } from '../kafka/requests/response-times.js'

export class ForwardingConnection implements ClusterConnection {
  readonly #inner: ClusterConnection

  constructor(inner: ClusterConnection) {
    this.#inner = inner
  }

  request<A extends ApiName>(
    node: Node | 'seed',
    channel: ChannelName,
    request: ApiRequest<A> & { readonly api: A },
    options: RequestOptions,
  ): Promise<ApiResponse<A>> {
    return this.#inner.request<A>(node, channel, request, options)
  }

  timeDials(begin: () => EndTiming): void {
    this.#inner.timeDials?.(begin)
  }

  resting(endRest: () => void): void {
    this.#inner.resting?.(endRest)
  }

  reset(node: Node, channel: ChannelName): void {
    this.#inner.reset(node, channel)
  }

  leaveSeed(): void {
    this.#inner.leaveSeed()
  }

  keepExit(node: Node): void {
    this.#inner.keepExit?.(node)
  }

  close(): void {
    this.#inner.close()
  }
}
