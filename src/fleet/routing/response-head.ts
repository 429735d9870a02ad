/** Copies the head of the owner's response to the caller's response. Local middleware may have set headers on it. */
import type { IncomingMessage, OutgoingHttpHeader, ServerResponse } from 'node:http'
import type { HttpExchange } from './exchange.js'
import { responseHeaders } from './headers.js'

/** The owner's headers replace local ones of the same name, but cookies and `Vary` are merged. */
export function writeResponseHead(upstreamResponse: IncomingMessage, { request, response }: HttpExchange): void {
  const { statusCode = 502, statusMessage = '' } = upstreamResponse
  const mayHaveBody = request.method !== 'HEAD' && statusCode !== 204 && statusCode !== 304
  const isChunked =
    mayHaveBody && request.httpVersion === '1.1' && upstreamResponse.headers['content-length'] === undefined
  const headers = responseHeaders(upstreamResponse, isChunked)
  const cookies = upstreamResponse.headers['set-cookie'] ?? []
  for (const [name, value] of Object.entries(headers)) {
    const key = name.toLowerCase()
    if (key === 'set-cookie') headers[name] = mergedCookies(response.getHeader(key), cookies)
    else if (key === 'vary') headers[name] = mergedVary(response.getHeader(key), value)
  }
  // `Upgrade` is hop-by-hop, but a 426 must name the protocols, and `forwardUpgrade` can pass them on (RFC 9110,
  // 15.5.22).
  if (statusCode === 426 && upstreamResponse.headers.upgrade !== undefined) {
    // A `Connection` header replaces Node's own decision on keep-alive.
    const isClosing = /\bclose\b/i.test(String(response.getHeader('connection')))
    const staysOpen = response.shouldKeepAlive && request.httpVersion === '1.1' && !isClosing
    Object.assign(headers, {
      Upgrade: upstreamResponse.headers.upgrade,
      Connection: staysOpen ? 'Upgrade' : 'Upgrade, close',
    })
  }
  // Node's parser accepts control characters in the reason phrase, and `writeHead` does not.
  const reason = /^[\t\x20-\x7e\x80-\xff]*$/.test(statusMessage) ? statusMessage : ''
  keepingCookies(response, cookies, () => response.writeHead(statusCode, reason, headers))
}

// Middleware such as express-session adds its cookie from within `writeHead`. A browser keeps the last cookie of a
// name, so this pod's empty session would replace the one that the owner has filled.
function keepingCookies(response: ServerResponse, cookies: readonly string[], write: () => void): void {
  const { setHeader, appendHeader } = response
  if (cookies.length > 0) {
    const isCookie = (name: string): boolean => name.toLowerCase() === 'set-cookie'
    response.setHeader = (name, value) =>
      setHeader.call(response, name, isCookie(name) ? mergedCookies(value, cookies) : value)
    response.appendHeader = (name, value) =>
      isCookie(name)
        ? response.setHeader(name, [...linesOf(response.getHeader(name)), ...linesOf(value)])
        : appendHeader.call(response, name, value)
  }
  try {
    write()
  } finally {
    if (cookies.length > 0) Object.assign(response, { setHeader, appendHeader })
  }
}

type Lines = OutgoingHttpHeader | readonly string[] | undefined

function mergedCookies(local: Lines, owners: readonly string[]): string[] {
  const nameOf = (cookie: string): string | undefined => cookie.split('=', 1)[0]?.trim()
  const names = new Set(owners.map(nameOf))
  return [...linesOf(local).filter((cookie) => !names.has(nameOf(cookie))), ...owners]
}

// A gateway's CORS headers stay in the response. Without its `Vary`, a cache would give them to other origins.
function mergedVary(local: Lines, owners: Lines): string[] {
  const namesIn = (lines: Lines): string[] => linesOf(lines).flatMap((line) => line.split(/\s*,\s*/))
  const known = new Set(namesIn(owners).map((name) => name.toLowerCase()))
  return [...linesOf(owners), ...namesIn(local).filter((name) => !known.has('*') && !known.has(name.toLowerCase()))]
}

function linesOf(lines: Lines): string[] {
  return [lines ?? []].flat().map(String)
}
