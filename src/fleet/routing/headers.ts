/** Copies the headers of a forwarded request and its response, except hop-by-hop ones (RFC 9110, section 7.6.1). */
import type { IncomingMessage } from 'node:http'
import type { Hop } from './router.js'
import { routeField, unreachableField } from './trail.js'

const hopByHop = ['connection', 'keep-alive', 'proxy-connection', 'te', 'trailer', 'upgrade']
/** Request headers that are not copied. Node has answered `expect` already, and the last three are set anew. */
const notInRequests = new Set([...hopByHop, 'expect', 'x-forwarded-for', routeField, unreachableField])
const notInAnswers = new Set([...hopByHop, 'transfer-encoding'])
/** Kept even if `Connection` lists them. Without `transfer-encoding` the owner would parse a body as a request. */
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
  // Without a length, Node would send an empty chunked body, for which some servers demand a content type.
  const isUnframed = !hasBody(request) && headers['content-length'] === undefined
  if (isUnframed && method !== 'GET' && method !== 'HEAD') list.push('content-length', '0')
  const earlier = headers['x-forwarded-for']
  const caller = socket.remoteAddress ?? 'unknown'
  list.push('x-forwarded-for', earlier === undefined ? caller : `${earlier}, ${caller}`)
  return list
}

/** Returns an object rather than a list, so that the owner's headers replace those that local middleware has set. */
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
  // The length goes last, because Node recodes a `Content-Disposition` that follows it.
  if (headers['content-length'] !== undefined) take('content-length', headers['content-length'])
}
