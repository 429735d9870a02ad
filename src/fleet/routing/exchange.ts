/** A request that this process has received, with its response: when it is over, and the answers that the library gives itself. */
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { whenAborted } from '../../base/linked-signal.js'

export interface Exchange {
  readonly request: IncomingMessage
  readonly response: ServerResponse
}

/** The path and query as the caller sent them. Mounted routers of Express and `rewriteUrl` of Fastify change `url`, and will do so again on the owner. */
export function sentUrl(request: IncomingMessage & { readonly originalUrl?: string }): string {
  return request.originalUrl ?? request.url ?? '/'
}

/** Whether the caller has gone, or has been answered by somebody else, such as a time-out of the server. */
export function isOver({ request, response }: Exchange): boolean {
  return response.destroyed || response.writableEnded || request.socket.destroyed
}

/** Calls `callback` when an exchange ends that is not over yet. It may be called twice. */
export function whenOver({ request, response }: Exchange, callback: () => void): void {
  response.once('close', callback)
  // A pipelined response has no socket until its turn, and does not hear that the connection has closed.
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

/** Answers with a sentence. An answer that has begun is cut off, so that the caller cannot take it for whole. */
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
