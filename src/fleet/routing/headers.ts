/** Copies the headers of a forwarded request and its response, except hop-by-hop ones (RFC 9110, section 7.6.1). */
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http'
import type { Hop } from './router.js'
import { routeField, unreachableField } from './trail.js'

/** Headers by their name in lower case, each with the spelling of its first line. */
export type HeaderFields = Map<string, { readonly name: string; readonly values: string[] }>

/** A body that is sent in place of the request's stream. No content encoding applies to it. */
export interface ParsedBody {
  readonly bytes: Uint8Array
  /** Whether the bytes were made from text, so that the caller's charset no longer applies. */
  readonly isUtf8: boolean
}

/** How the request for the owner differs from the caller's. */
export interface Changes {
  readonly given: HeaderFields | undefined
  readonly body?: ParsedBody | undefined
}

const hopByHop = ['connection', 'keep-alive', 'proxy-connection', 'te', 'upgrade']
// These describe the body's bytes, which pass unchanged, so neither middleware nor the `Connection` header may alter
// them. Without them the owner would parse the body as a further request. `content-length` goes last: once Node has
// seen it, Node turns a `Content-Disposition` into Latin-1 bytes and reads those as UTF-8, which corrupts file names.
const framing = ['trailer', 'transfer-encoding', 'content-length']
const notCopied = new Set([...hopByHop, ...framing])
// `relay` sets `expect`, and `requestHeaders` writes the last three anew.
const notInRequests = new Set([
  ...notCopied,
  'proxy-authorization',
  'http2-settings',
  'expect',
  'x-forwarded-for',
  routeField,
  unreachableField,
])

export function hasBody({ rawHeaders }: IncomingMessage): boolean {
  return (
    firstValue(rawHeaders, 'transfer-encoding') !== undefined ||
    Number(firstValue(rawHeaders, 'content-length') ?? 0) > 0
  )
}

/** The headers for the owner: `given` if there are any, or else those that the caller sent. */
export function requestHeaders(request: IncomingMessage, { given, body }: Changes, hop: Hop): OutgoingHttpHeaders {
  const sent = fieldsOf(request.rawHeaders)
  // The caller's `Connection` header does not apply to `given`, or a caller could remove what a gateway has added.
  const fields = without(given ?? sent, notInRequests, given === undefined ? listedIn(sent) : [])
  const set = (name: string, ...values: string[]): void => void fields.set(name, { name, values })
  const { name = 'host', values: [host = hop.url.host] = [] } = (given ?? sent).get('host') ?? {}
  fields.set('host', { name, values: [host] })
  const proxies = given === undefined ? request.headers['x-forwarded-for'] : given.get('x-forwarded-for')?.values
  set('x-forwarded-for', listWith(proxies, request.socket.remoteAddress ?? 'unknown'))
  set('via', listWith(fields.get('via')?.values, `${request.httpVersion} mandate`))
  set(routeField, hop.route)
  if (hop.unreachable !== '') set(unreachableField, hop.unreachable)
  if (body === undefined) copy(sent, fields, sent.has('transfer-encoding') ? framing : ['content-length'])
  else {
    fields.delete('content-encoding')
    const type = fields.get('content-type')
    if (body.isUtf8 && type !== undefined) fields.set('content-type', { ...type, values: type.values.map(inUtf8) })
    if (request.rawTrailers.length > 0) {
      copy(sent, fields, ['trailer'])
      set('transfer-encoding', 'chunked')
    } else set('content-length', String(body.bytes.length))
  }
  return objectOf(fields)
}

function listWith(earlier: string | readonly string[] | undefined, last: string): string {
  return earlier === undefined ? last : [earlier, last].flat().join(', ')
}

function inUtf8(contentType: string): string {
  return contentType.replace(/(;\s*charset\s*=\s*)(?!\s|"?utf-8\b)[^;]*/i, '$1utf-8')
}

/** The owner's response headers. Node refuses `Trailer` in a response that is not chunked. */
export function responseHeaders(upstreamResponse: IncomingMessage, isChunked: boolean): OutgoingHttpHeaders {
  const sent = fieldsOf(upstreamResponse.rawHeaders)
  const fields = without(sent, notCopied, listedIn(sent))
  copy(sent, fields, isChunked ? ['trailer', 'content-length'] : ['content-length'])
  return objectOf(fields)
}

/** Names and values from a flat list such as `rawHeaders`. */
export function pairsOf(raw: readonly string[]): [string, string][] {
  const pairs: [string, string][] = []
  for (let index = 0; index + 1 < raw.length; index += 2) pairs.push([raw[index] ?? '', raw[index + 1] ?? ''])
  return pairs
}

function firstValue(raw: readonly string[], key: string): string | undefined {
  const index = raw.findIndex((name, at) => at % 2 === 0 && name.length === key.length && name.toLowerCase() === key)
  return index < 0 ? undefined : raw[index + 1]
}

export function fieldsOf(raw: readonly string[]): HeaderFields {
  const fields: HeaderFields = new Map()
  for (const [name, value] of pairsOf(raw)) {
    const key = name.toLowerCase()
    const field = fields.get(key)
    if (field === undefined) fields.set(key, { name, values: [value] })
    else field.values.push(value)
  }
  return fields
}

function listedIn(fields: HeaderFields): string[] {
  const listed = fields.get('connection')?.values.join()
  return listed?.toLowerCase().split(/\s*,\s*/) ?? []
}

function without(fields: HeaderFields, always: ReadonlySet<string>, listed: readonly string[]): HeaderFields {
  const rest: HeaderFields = new Map()
  for (const [key, field] of fields) if (!always.has(key)) rest.set(key, field)
  for (const key of listed) rest.delete(key)
  return rest
}

function copy(from: HeaderFields, to: HeaderFields, keys: readonly string[]): void {
  for (const key of keys) {
    const field = from.get(key)
    if (field !== undefined) to.set(key, field)
  }
}

// Node also takes a flat list, but instrumentation such as OpenTelemetry's copies the headers with `Object.assign`.
// That turns a list into headers named 0, 1, 2, and loses `__proto__` unless it is spelled otherwise.
function objectOf(fields: HeaderFields): OutgoingHttpHeaders {
  const headers: OutgoingHttpHeaders = {}
  for (const { name, values } of fields.values()) {
    headers[name === '__proto__' ? '__Proto__' : name] = values.length === 1 ? values[0] : [...values]
  }
  return headers
}
