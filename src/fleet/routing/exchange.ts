/** Helpers for an incoming HTTP request and its response: detecting their end, and sending the library's replies. */
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { whenAborted } from '../../base/linked-signal.js'

export interface Exchange {
  readonly request: IncomingMessage
  readonly response: ServerResponse
}

/** The URL as the client sent it. Express and Fastify may rewrite `url`, and the owner would rewrite it again. */
export function sentUrl(request: IncomingMessage & { readonly originalUrl?: string }): string {
  return request.originalUrl ?? request.url ?? '/'
}

/** Whether the client has disconnected, or other code, such as a server timeout, has already responded. */
export function isOver({ request, response }: Exchange): boolean {
  return response.destroyed || response.writableEnded || request.socket.destroyed
}

/** Calls `callback`, possibly twice, when the response or connection closes. The exchange must not be over yet. */
export function whenOver({ request, response }: Exchange, callback: () => void): void {
  response.once('close', callback)
  // A pipelined response has no socket until its turn, and so emits no `close` if the connection closes.
  if (response.socket === null) response.once('close', whenAborted(closingOf(request.socket), callback))
}

const closings = new WeakMap<Socket, AbortSignal>()

function closingOf(socket: Socket): AbortSignal {
  const known = closings.get(socket)
  if (known !== undefined) return known
  const closing = new AbortController()
  socket.once('close', () => closing.abort())
  closings.set(socket, closing.signal)
  return closing.signal
}

/** Sends a plain-text reply. If a response has begun, destroys it, so the client cannot take it for complete. */
export function reply(exchange: Exchange, status: number, sentence: string, headers: OutgoingHttpHeaders = {}): void {
  const { response } = exchange
  if (isOver(exchange)) return
  if (response.headersSent) response.destroy()
  else response.writeHead(status, { ...plainText, ...headers }).end(`${sentence}\n`)
}

const plainText = {
  'content-type': 'text/plain; charset=utf-8',
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-store',
}
