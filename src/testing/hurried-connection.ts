/**
 * A connection for a clock that stands still. No long poll times out there, so one returns when its caller waits
 * for it.
 */

import type { ApiName, ApiRequest, ApiResponse, Node } from '../kafka/requests/api-table.js'
import type { ChannelName, RequestOptions } from '../kafka/requests/connection.js'
import { ForwardingConnection } from './forwarding-connection.js'

export class HurriedConnection extends ForwardingConnection {
  /** The latest poll of users' topics at each broker, by node id. */
  readonly #polls = new Map<number, { isHurried: boolean }>()

  override request<A extends ApiName>(
    node: Node | 'seed',
    channel: ChannelName,
    request: ApiRequest<A> & { readonly api: A },
    options: RequestOptions,
  ): Promise<ApiResponse<A>> {
    const response = super.request<A>(node, channel, request, options)
    const asked: ApiRequest<ApiName> = request
    if (asked.api !== 'FetchCommitted' || node === 'seed') return response
    const poll = { isHurried: false }
    this.#polls.set(node.id, poll)
    return response.catch((error: unknown) => {
      if (!poll.isHurried) throw error
      const atOnce = { ...asked, maxWaitMs: 0 }
      return super.request<'FetchCommitted'>(node, channel, atOnce, options) as Promise<ApiResponse<A>>
    })
  }

  hurry(node: Node, channel: ChannelName): void {
    const poll = this.#polls.get(node.id)
    if (poll === undefined || poll.isHurried) return
    poll.isHurried = true
    this.reset(node, channel)
  }
}
