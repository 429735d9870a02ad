/**
 * Streams one request to another member, and its answer back.
 *
 * The body is neither read nor sent before the connection is established. So if connecting fails, the request can still
 * go to another member. Any later failure is final, because the member may have begun to handle the request.
 */
import type { ClientRequest, IncomingMessage, OutgoingMessage } from 'node:http'
import http from 'node:http'
import https from 'node:https'
import { whenAborted } from '../../base/linked-signal.js'
import { type Exchange, isOver, reply, sentUrl, whenOver } from './exchange.js'
import { answerHeaders, hasBody, requestHeaders } from './headers.js'
import type { Hop } from './router.js'

// `timeout` limits how long connecting may take, and how long a pooled connection may stay idle. Node's servers close
// an idle connection after 5 s. A request sent at that moment would fail with an unknown outcome and could not be
// retried, so this side closes first. Idle pooled sockets do not keep the process alive.
const pooling = { keepAlive: true, timeout: 2_000 }
const plain = { request: http.request, agent: new http.Agent(pooling), connected: 'connect' }
const secure = { request: https.request, agent: new https.Agent(pooling), connected: 'secureConnect' }
/** The limit on the owner's response headers: as much as browsers accept. Node's default is only 16 KiB. */
const maxAnswerHeaderBytes = 256 * 1024

/** True once the client got a response or disconnected. False if connecting failed: try another member then. */
export function relay(exchange: Exchange, hop: Hop): Promise<boolean> {
  const { request } = exchange
  const { protocol, hostname, port } = hop.url
  const transport = protocol === 'https:' ? secure : plain
  const upstream = transport.request({
    agent: transport.agent,
    host: hostname.startsWith('[') ? hostname.slice(1, -1) : hostname,
    port,
    method: request.method,
    path: sentUrl(request),
    maxHeaderSize: maxAnswerHeaderBytes,
    headers: requestHeaders(request, hop),
  })
  return new Promise((resolve) => {
    let phase: 'connecting' | 'sent' | 'answered' = 'connecting'
    const giveUp = (): void => (phase === 'connecting' ? void upstream.destroy() : replyBroken(exchange))
    const unlink = hop.silence && whenAborted(hop.silence, giveUp)
    const send = (): void => {
      phase = 'sent'
      if (hasBody(request)) stream(request, upstream)
      else upstream.end()
    }
    upstream.on('socket', (socket) => (upstream.reusedSocket ? send() : socket.once(transport.connected, send)))
    upstream.on('timeout', () => phase === 'connecting' && upstream.destroy(new Error('connecting timed out')))
    upstream.on('response', (answer) => {
      phase = 'answered'
      passBack(answer, exchange)
    })
    upstream.on('error', (error) => phase === 'connecting' && !isOver(exchange) && hop.warnUnreachable(error))
    upstream.on('close', () => {
      unlink?.()
      if (phase === 'connecting') resolve(false)
      else if (phase === 'sent') replyBroken(exchange)
    })
    whenOver(exchange, () => {
      release(request, upstream)
      resolve(true)
    })
  })
}

function passBack(answer: IncomingMessage, exchange: Exchange): void {
  const { response } = exchange
  answer.on('error', () => replyBroken(exchange))
  try {
    response.writeHead(answer.statusCode ?? 502, answerHeaders(answer))
    stream(answer, response)
  } catch {
    // `writeHead` throws if other code has already responded, or if the owner's status or headers are invalid.
    replyBroken(exchange)
  }
}

function stream(from: IncomingMessage, to: OutgoingMessage): void {
  if (from.headers['content-length'] === undefined) {
    // Node decoded these headers as Latin-1, but `flushHeaders` would encode them as UTF-8 and so change every byte
    // above 127. An empty Latin-1 write sends the headers first, with their original bytes.
    if (from.rawHeaders.some((text) => /[\x80-\xff]/.test(text))) to.write('', 'latin1')
    // Send the headers now, because the first chunk of a stream may come much later.
    to.flushHeaders()
    from.once('end', () => to.addTrailers(from.trailers))
  }
  from.pipe(to)
}

/** Ends the request to the owner. Discards any unread request body, which would block the client's next request. */
function release(request: IncomingMessage, upstream: ClientRequest): void {
  // This cancels an unfinished request. A finished one has returned its connection to the pool, and that stays open.
  upstream.destroy()
  if (!request.readableEnded) request.unpipe(upstream).resume()
}

function replyBroken(exchange: Exchange): void {
  reply(exchange, 502, 'The owner broke off. It is unknown whether the request took effect.')
}
