/**
 * Streams one request to another member, and its response back.
 *
 * The body is neither read nor sent before the connection is established. So if connecting fails, the request can still
 * go to another member. Any later failure is final, because the member may have begun to handle the request.
 */
import type { ClientRequest, IncomingMessage, OutgoingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { whenAborted } from '../../base/linked-signal.js'
import { requestTo } from './connections.js'
import { closingOf, type HttpExchange, isOver, replyBroken, whenOver } from './exchange.js'
import { type Changes, hasBody, type ParsedBody, pairsOf, requestHeaders } from './headers.js'
import { writeResponseHead } from './response-head.js'
import type { Hop } from './router.js'

/**
 * Takes over the connection to an owner that has responded with 101. `head` is what the owner sent after its headers.
 */
export type Switch = (upstreamResponse: IncomingMessage, owner: Socket, head: Buffer, hop: Hop) => void

export interface Outgoing extends Changes {
  readonly url: string
  /** Set if the request is an upgrade. */
  readonly onSwitch?: Switch
}

/** True once the client got a response or disconnected. False if connecting failed: try another member then. */
export function relay(exchange: HttpExchange, hop: Hop, outgoing: Outgoing): Promise<boolean> {
  const { request, response } = exchange
  const { body, onSwitch } = outgoing
  return new Promise((resolve) => {
    let phase: 'connecting' | 'sent' | 'responded' = 'connecting'
    let upstreamResponse: IncomingMessage | undefined
    const options = { method: request.method, path: outgoing.url, headers: requestHeaders(request, outgoing, hop) }
    const upstream = requestTo(hop.url, options, () => {
      phase = 'sent'
      if (onSwitch !== undefined) sendUpgrade(request, upstream)
      else if (body !== undefined) sendParsed(request, body, upstream)
      else send(request, upstream)
    })
    const giveUp = (): void => {
      if (phase !== 'connecting') replyBroken(exchange)
      upstream.destroy()
    }
    const unlink = hop.silence && whenAborted(hop.silence, giveUp)
    upstream.on('timeout', () => phase === 'connecting' && upstream.destroy(new Error('connecting timed out')))
    upstream.on('continue', () => passContinue(response))
    upstream.on('response', (incoming) => {
      phase = 'responded'
      upstreamResponse = incoming
      // Node would close the connection after a response to HEAD without a length, as if its body ended only then.
      if (request.method === 'HEAD' && upstreamResponse.headers.connection === 'keep-alive')
        upstream.shouldKeepAlive = true
      // After an upgrade, even a refused one, the owner's server reads no further request from the connection.
      if (onSwitch !== undefined) upstream.shouldKeepAlive = false
      passBack(upstreamResponse, exchange)
    })
    if (onSwitch !== undefined) {
      upstream.on('upgrade', (incoming, socket, head) => {
        phase = 'responded'
        onSwitch(incoming, socket, head, hop)
        resolve(true)
      })
    }
    upstream.on('error', (error) => phase === 'connecting' && !isOver(exchange) && hop.warnUnreachable(error))
    upstream.on('close', () => {
      unlink?.()
      if (phase === 'connecting') resolve(false)
      else if (phase === 'sent') replyBroken(exchange)
    })
    whenOver(exchange, () => {
      // An owner that has responded and keeps the connection may still be reading the body, as after a 202.
      const mayRead = upstreamResponse?.readableEnded && upstream.shouldKeepAlive && !upstream.destroyed
      // A parsed body no longer depends on the caller, so its sending ends by itself.
      if (mayRead && body !== undefined) return resolve(true)
      if (mayRead && !request.readableEnded && !request.socket.destroyed) {
        const cutOff = (): unknown => request.complete || upstream.destroy()
        upstream.once('close', whenAborted(closingOf(request.socket), cutOff))
      } else {
        // This cancels an unfinished request. A finished one has returned its connection to the pool, and that stays.
        upstream.destroy()
      }
      resolve(true)
    })
  })
}

function sendUpgrade(request: IncomingMessage, upstream: ClientRequest): void {
  upstream.useChunkedEncodingByDefault = false
  upstream.setHeader('Connection', 'Upgrade').setHeader('Upgrade', request.headers.upgrade ?? '')
  upstream.end()
}

// `Expect` is left out, because the caller has sent its body already.
function sendParsed(request: IncomingMessage, { bytes }: ParsedBody, upstream: ClientRequest): void {
  upstream.addTrailers(pairsOf(request.rawTrailers))
  upstream.end(bytes)
}

function send(request: IncomingMessage, upstream: ClientRequest): void {
  // Only the caller's own headers frame the body. Node would add a length or chunks to a POST without a body.
  upstream.useChunkedEncodingByDefault = false
  // Given to `http.request`, this header would make Node send the request before the connection is established.
  if (request.headers.expect !== undefined && request.httpVersion === '1.1') {
    upstream.setHeader('expect', request.headers.expect)
  }
  if (!hasBody(request)) return void upstream.end()
  passHeadAndTrailers(request, upstream)
  // `pipe` would stall after an early response, because a request emits no `drain` once its response is complete.
  const write = (chunk: Buffer | string): void => {
    // Chunks are text after `request.setEncoding`.
    const bytes = typeof chunk === 'string' ? Buffer.from(chunk, request.readableEncoding ?? 'utf8') : chunk
    const hasRoom: boolean = upstream.write(bytes, () => hasRoom || request.resume())
    if (!hasRoom) request.pause()
  }
  request.on('data', write).once('end', () => upstream.end())
  request.resume()
  // An unread body would block the client's next request.
  upstream.once('close', () => request.off('data', write).resume())
}

// Node sends 100 Continue by itself unless the server has a `checkContinue` listener. No public field tells whether it
// did, and a second one would make some clients send the body twice.
function passContinue(response: ServerResponse & { readonly _sent100?: boolean }): void {
  if (!response._sent100 && !response.headersSent) response.writeContinue()
}

function passBack(upstreamResponse: IncomingMessage, exchange: HttpExchange): void {
  upstreamResponse.on('error', () => replyBroken(exchange))
  try {
    writeResponseHead(upstreamResponse, exchange)
    passHeadAndTrailers(upstreamResponse, exchange.response)
    upstreamResponse.pipe(exchange.response)
  } catch {
    // `writeHead` throws if other code has already responded, or if the owner's status or headers are invalid.
    replyBroken(exchange)
  }
}

function passHeadAndTrailers(from: IncomingMessage, to: OutgoingMessage): void {
  // The head goes out with the first chunk if that is here already. Otherwise the chunk may come much later.
  process.nextTick(() => {
    if (from.readableDidRead || from.readableLength > 0 || from.complete || to.writableEnded || to.destroyed) return
    // Node decoded these headers as Latin-1, but `flushHeaders` would encode them as UTF-8 and so change every byte
    // above 127. An empty Latin-1 write sends the headers first, with their original bytes.
    if (/[\x80-\xff]/.test(`${from.statusMessage}${from.rawHeaders}`)) to.write('', 'latin1')
    to.flushHeaders()
  })
  from.once('end', () => to.addTrailers(pairsOf(from.rawTrailers)))
}
