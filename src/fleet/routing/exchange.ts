/** Helpers for an incoming HTTP request and its response: detecting their end, and sending the library's replies. */
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { whenAborted } from '../../base/linked-signal.js'

export interface HttpExchange {
  readonly request: IncomingMessage
  readonly response: ServerResponse
}

/** Whether the client has disconnected, or other code, such as a server timeout, has already responded. */
export function isOver({ request, response }: HttpExchange): boolean {
  return response.destroyed || response.writableEnded || request.socket.destroyed
}

/** Calls `callback`, possibly twice, when the response or connection closes. The exchange must not be over yet. */
export function whenOver({ request, response }: HttpExchange, callback: () => void): void {
  response.once('close', callback)
  // With HTTP pipelining, a response has no socket until the earlier responses on its connection are sent. Until then
  // it emits no `close` when the client disconnects, so listen to the request's socket as well.
  if (response.socket === null) response.once('close', whenAborted(closingOf(request.socket), callback))
}

const closings = new WeakMap<Socket, AbortSignal>()

/** Aborts when the socket closes, with one listener however many requests wait. The socket must still be open. */
export function closingOf(socket: Socket): AbortSignal {
  const known = closings.get(socket)
  if (known !== undefined) return known
  const closing = new AbortController()
  socket.once('close', () => closing.abort())
  closings.set(socket, closing.signal)
  return closing.signal
}

/** Sends a plain-text response. If headers were already sent, it cuts the connection so the client sees a failure. */
export function reply(
  exchange: HttpExchange,
  status: number,
  sentence: string,
  headers: OutgoingHttpHeaders = {},
): void {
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

const broken = new WeakSet<ServerResponse>()

/** Whether this process has responded with 502. A 502 of the owner's handler is a response like any other. */
export function hasBrokenOff(response: ServerResponse): boolean {
  return broken.has(response) && response.statusCode === 502
}

export function replyBroken(exchange: HttpExchange): void {
  broken.add(exchange.response)
  const remedy = 'It is unknown whether the request took effect. Retry it only if it is idempotent.'
  reply(exchange, 502, `The connection to the owner broke off. ${remedy}`)
}
