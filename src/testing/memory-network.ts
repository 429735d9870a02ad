/** Carries the calls of entities between clients of one process, without sockets. */

import { withSignal } from '../base/linked-signal.js'
import { inNoCallersContext } from '../base/reentrancy.js'
import type { CoordinationClient } from '../client/client.js'
import { internalsOf } from '../client/internals.js'
import { endpointOf } from '../entities/owner/endpoint.js'
import type { Connection, Responder, WireRequest, WireResponse } from '../entities/wire/network.js'

export class MemoryNetwork {
  /** Replace it to delay, lose or repeat requests and responses. */
  carry = (request: WireRequest, respond: (request: WireRequest) => Promise<WireResponse>): Promise<WireResponse> =>
    respond(request)
  readonly #listeners = new Map<string, { readonly respond: Responder; readonly closing: AbortSignal }>()

  /** Call it before the client serves or connects to a definition. */
  attach(client: CoordinationClient, host = 'memory'): void {
    const internals = internalsOf(client)
    endpointOf(internals, {
      host,
      listen: async (address, respond) => {
        const url = new URL(address)
        if (url.port === '0') url.port = String(1_024 + this.#listeners.size)
        this.#listeners.set(url.origin, { respond, closing: internals.closing })
        return url.origin
      },
      send: async ({ url, silence }, request, flight, take) => {
        const listener = this.#listeners.get(url.origin)
        if (listener?.closing.aborted !== false) throw new Error('the connection was refused')
        flight.isSent = true
        const connection: Connection = { cancel: undefined, write: (bytes) => take?.(bytes) }
        flight.cancel = () => connection.cancel?.()
        // No async context crosses a socket.
        const respond = (given: WireRequest) => inNoCallersContext(() => listener.respond(given, connection))
        return await withSignal(this.carry(request, respond), silence)
      },
    })
  }
}
