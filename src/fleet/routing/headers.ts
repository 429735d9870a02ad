/** Copies the headers of a forwarded request and its response, except hop-by-hop ones (RFC 9110, section 7.6.1). */
import type { IncomingMessage } from 'node:http'
import type { Hop } from './router.js'
import { routeField, unreachableField } from './trail.js'

const hopByHop = ['connection', 'keep-alive', 'proxy-connection', 'te', 'trailer', 'upgrade']
// Request headers that are not copied to the owner. Node has already answered `expect` with 100 Continue, and
// `requestHeaders` writes new values for the last three.
const notInRequests = new Set([...hopByHop, 'expect', 'x-forwarded-for', routeField, unreachableField])
const notInAnswers = new Set([...hopByHop, 'transfer-encoding'])
// A proxy normally drops every header that the `Connection` header names, but these two are always kept. Without
// `transfer-encoding`, the owner would not know that a body follows, and would parse the body as a further request.
const essential = new Set(['host', 'transfer-encoding'])

export function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0
}

/** The headers to forward, as a flat list of names and values like `rawHeaders`. */
export function requestHeaders(request: IncomingMessage, { url, route, unreachable }: Hop): string[] {
  const { headers, method, socket } = request
  const list = [routeField, route]
  forEachEndToEnd(request, notInRequests, (name, value) => list.push(name, value))
  if (unreachable !== '') list.push(unreachableField, unreachable)
  if (headers.host === undefined) list.push('host', url.host)
  // Given no length, Node sends a POST or PUT without a body as an empty chunked body. Some servers then reject the
  // request for lacking a content type. A length of 0 prevents the chunking.
  const isUnframed = !hasBody(request) && headers['content-length'] === undefined
  if (isUnframed && method !== 'GET' && method !== 'HEAD') list.push('content-length', '0')
  const earlier = headers['x-forwarded-for']
  const caller = socket.remoteAddress ?? 'unknown'
  list.push('x-forwarded-for', earlier === undefined ? caller : `${earlier}, ${caller}`)
  return list
}

/** The owner's response headers, as an object: `writeHead` then overwrites same-named ones set by local middleware. */
export function answerHeaders(answer: IncomingMessage): Record<string, string | string[]> {
  const headers: Record<string, string | string[]> = Object.create(null)
  forEachEndToEnd(answer, notInAnswers, (name, value) => {
    const key = name.toLowerCase()
    const earlier = headers[key]
    headers[key] = earlier === undefined ? value : [earlier, value].flat()
  })
  return headers
}

function forEachEndToEnd(
  { rawHeaders, headers }: IncomingMessage,
  leftOut: ReadonlySet<string>,
  take: (name: string, value: string) => void,
): void {
  const listed = new Set(headers.connection?.split(',').map((name) => name.trim().toLowerCase()))
  for (let index = 0; index < rawHeaders.length; index += 2) {
    const name = rawHeaders[index] ?? ''
    const key = name.toLowerCase()
    if (key === 'content-length') continue
    if (!leftOut.has(key) && (!listed.has(key) || essential.has(key))) take(name, rawHeaders[index + 1] ?? '')
  }
  // `content-length` goes last. Once Node has seen it, Node turns a `Content-Disposition` value into Latin-1 bytes and
  // reads those back as UTF-8, which corrupts file names that are not ASCII.
  if (headers['content-length'] !== undefined) take('content-length', headers['content-length'])
}
