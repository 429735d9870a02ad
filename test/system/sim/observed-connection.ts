/** The seam with an observer before it: every request of a process at the moment it is sent, as it is or in its place, and its response. */

import type { ApiName, ApiRequest, ApiResponse, Node } from '../../../src/kafka/requests/api-table.js'
import type { ChannelName, ClusterConnection, RequestOptions } from '../../../src/kafka/requests/connection.js'
import { ForwardingConnection } from '../../../src/testing/forwarding-connection.js'

type ResponseObserver = (request: ApiRequest<ApiName>, response: ApiResponse<ApiName>) => void

export class ObservedConnection extends ForwardingConnection {
  readonly #onRequest: (request: ApiRequest<ApiName>) => ApiRequest<ApiName>
  readonly #onResponse: ResponseObserver

  constructor(
    inner: ClusterConnection,
    onRequest: (request: ApiRequest<ApiName>) => ApiRequest<ApiName>,
    onResponse: ResponseObserver,
  ) {
    super(inner)
    this.#onRequest = onRequest
    this.#onResponse = onResponse
  }

  override request<A extends ApiName>(
    node: Node | 'seed',
    channel: ChannelName,
    request: ApiRequest<A> & { readonly api: A },
    options: RequestOptions,
  ): Promise<ApiResponse<A>> {
    const sent = this.#onRequest(request) as ApiRequest<A> & { readonly api: A }
    const pending = super.request<A>(node, channel, sent, options)
    pending.then(
      (response) => this.#onResponse(sent, response),
      () => {},
    )
    return pending
  }
}
