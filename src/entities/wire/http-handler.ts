/** Reads the request of a call from an HTTP server, within limits of size and time, and writes the response. */
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http'
import { Deadlines } from '../../base/deadlines.js'
import type { Services } from '../../client/internals.js'
import {
  callContentType,
  callPathPrefix,
  maxCallBytes,
  refusalHeader,
  signatureHeader,
} from '../../format/fleet/call.js'
import type { ServedEntities } from '../types.js'
import { type Connection, type Responder, refused, type WireResponse } from './network.js'

export const requestMs = 5_000
/** The signature covers the body, so anybody can make a member hold one. */
const maxUnverifiedBytes = 64 * maxCallBytes

/** nginx and compressing middleware would otherwise hold the parts back. */
const streamHeaders = { 'content-type': callContentType, 'x-accel-buffering': 'no', 'cache-control': 'no-transform' }

export function callHandler(
  { runtime, diagnostics }: Services,
  respond: Responder,
): ServedEntities<never, never, never>['handler'] {
  const deadlines = new Deadlines<{ readonly deadline: number; expire(): void }>(runtime, (wait) => wait.expire())
  let unverifiedBytes = 0
  const refusals = new Map<string, number>()

  function reply(response: ServerResponse, given: WireResponse): void {
    write(response, given)
    const { refusal: reason, body } = given
    if (reason === undefined) return
    const count = (refusals.get(reason) ?? 0) + 1
    refusals.set(reason, count)
    for (const observer of diagnostics.observers) observer.refusedCall?.(reason)
    if (Number.isInteger(Math.log2(count)))
      diagnostics.warn({ reason, count }, `A request to call an entity was refused: ${String(body).trim()}`)
  }

  function read(request: IncomingMessage, response: ServerResponse, path: string, signature: string): void {
    const chunks: Buffer[] = []
    const stop = (refusal?: WireResponse): void => {
      deadlines.delete(wait)
      request.off('data', take).off('end', end).off('close', stop)
      for (const { length } of chunks.splice(0)) unverifiedBytes -= length
      if (refusal !== undefined) reply(response, refusal)
    }
    const take = (chunk: Buffer): void => {
      chunks.push(chunk)
      unverifiedBytes += chunk.length
      if (unverifiedBytes > maxUnverifiedBytes) stop(refused(503, 'busy', 'Too many requests at once; retry later.'))
    }
    const end = (): void => {
      const body = Buffer.concat(chunks)
      stop()
      let isStreaming = false
      const connection: Connection = {
        cancel: undefined,
        unsentBytes: () => response.writableLength,
        write(bytes) {
          if (!response.headersSent) {
            response.writeHead(200, streamHeaders)
            isStreaming = true
          }
          if (isStreaming && !response.writableEnded) response.write(bytes)
        },
      }
      response.on('close', () => connection.cancel?.())
      void respond({ path, signature, body }, connection).then((rest) =>
        isStreaming && !response.writableEnded ? response.end(rest.body) : reply(response, rest),
      )
    }
    const wait = {
      deadline: runtime.monotonicNow() + requestMs,
      expire: () => stop(refused(408, 'slow', `The body did not arrive within ${requestMs} ms; retry the call.`)),
    }
    deadlines.add(wait)
    request.on('data', take).on('end', end).on('close', stop)
  }

  return (request, response, next) => {
    const { url = '' } = request
    if (!url.startsWith(callPathPrefix)) {
      next?.()
      return false
    }
    const refusal = refusalOfHead(request)
    if (refusal === undefined) read(request, response, url, String(request.headers[signatureHeader]))
    else reply(response, refusal)
    return true
  }
}

function refusalOfHead({ method, headers, readableDidRead }: IncomingMessage): WireResponse | undefined {
  if (headers.origin !== undefined)
    return refused(403, 'browser', 'A request with an Origin header is taken for a browser; call from a server.')
  if (method !== 'POST') return refused(405, 'method', 'A call is a POST request.')
  if (headers[signatureHeader] === undefined)
    return refused(401, 'signature', `The header ${signatureHeader} is missing; sign the call with the secret.`)
  const length = headers['content-length']
  if (length === undefined) return refused(411, 'size', 'The header content-length is missing; set it.')
  if (Number(length) > maxCallBytes) return refused(413, 'size', `Send at most ${maxCallBytes} bytes of body.`)
  return readableDidRead
    ? refused(500, 'parsed', 'Other code has read the body; mount the handler before any body parser.')
    : undefined
}

export function write(response: ServerResponse, { status, signature, refusal, body }: WireResponse): void {
  if (response.headersSent) return
  const headers: OutgoingHttpHeaders =
    refusal === undefined
      ? { ...streamHeaders }
      : { 'content-type': 'text/plain; charset=utf-8', [refusalHeader]: refusal, connection: 'close' }
  if (signature !== undefined) headers[signatureHeader] = signature
  headers['content-length'] = body.length
  response.writeHead(status, headers).end(body)
}
