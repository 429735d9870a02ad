/** Turns a body that a parser has taken from its request back into bytes for the owner. */
import type { IncomingMessage } from 'node:http'
import { type CoordinationError, coordinationError } from '../../base/errors.js'
import { hasBody, type ParsedBody } from './headers.js'

/** Express's parsers set `body`. NestJS sets `rawBody` too, if the app asks for it. */
type ParsedRequest = IncomingMessage & { readonly body?: unknown; readonly rawBody?: unknown }

const jsonType = /^[^;]*[/+]json\s*(;|$)/i
const formType = /^application\/x-www-form-urlencoded\s*(;|$)/i

/** Whether a body of this `Content-Type` is JSON or a form, which handlers read whole. */
export function isParsedType(type: string): boolean {
  return jsonType.test(type) || formType.test(type)
}

/**
 * The body to send in place of the request's stream, or undefined if the stream can be sent. `given` is the option.
 * `type` is the `Content-Type` that the owner gets.
 * @throws `CONFIG` if the stream was read and its bytes cannot be rebuilt
 */
export function parsedBodyOf(request: ParsedRequest, type: string, given: unknown): ParsedBody | undefined {
  const isTouched = request.readableDidRead || request.readableEnded || request.readableFlowing === true
  if ((given === undefined && !isTouched) || !hasBody(request)) return undefined
  // A parser makes `{}` of a chunked body without a byte.
  if (request.readableEnded && !request.readableDidRead) return serialised(request, type, new Uint8Array())
  if (given !== undefined) return serialised(request, type, given)
  const { body, rawBody } = request
  if (!request.complete && !request.readableEnded) throw lostBodyError('other code is still reading it')
  if (rawBody instanceof Uint8Array || typeof rawBody === 'string') return asItIs(rawBody)
  if (body === undefined) throw lostBodyError('request.body is not set')
  if (typeof body === 'string' && jsonType.test(type) && sentLength(request) === undefined) {
    throw lostBodyError('request.body may be the JSON text or a string that was parsed from it')
  }
  return serialised(request, type, body)
}

function serialised(request: IncomingMessage, type: string, body: unknown): ParsedBody {
  const isJson = jsonType.test(type)
  if (body instanceof Uint8Array) return asItIs(body)
  // Without its quotes, a parsed JSON string could become an object at the owner. It is shorter than what was sent.
  if (typeof body === 'string' && (!isJson || Buffer.byteLength(body) === sentLength(request))) return asItIs(body)
  if (isJson) return asItIs(jsonOf(body))
  if (formType.test(type) && isRecord(body)) {
    return asItIs(
      new URLSearchParams(Object.entries(body).flatMap(([name, value]) => formPairs(name, value))).toString(),
    )
  }
  throw lostBodyError(`its parsed value cannot be written as ${JSON.stringify(type.split(';', 1)[0])}`)
}

function asItIs(body: Uint8Array | string): ParsedBody {
  return typeof body === 'string' ? { bytes: Buffer.from(body), isUtf8: true } : { bytes: body, isUtf8: false }
}

function jsonOf(body: unknown): string {
  let cause: unknown
  try {
    const text: string | undefined = JSON.stringify(body)
    if (text !== undefined) return text
  } catch (error) {
    cause = error
  }
  throw lostBodyError('JSON.stringify does not take its parsed value', cause)
}

// Every form parser reads a repeated name as a list. Only those that read brackets make other lists, or objects.
function formPairs(name: string, value: unknown): [string, string][] {
  if (value === undefined) return []
  if (isScalar(value)) return [[name, String(value ?? '')]]
  if (!Array.isArray(value) && !isRecord(value)) throw lostBodyError('a field of the form is no text, list or object')
  const isRepeated = Array.isArray(value) && value.length > 1 && value.every(isScalar)
  return Object.entries(value).flatMap(([key, inner]) => formPairs(isRepeated ? name : `${name}[${key}]`, inner))
}

function isScalar(value: unknown): boolean {
  return value === null || (typeof value !== 'object' && typeof value !== 'function')
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === '[object Object]'
}

/** How many bytes the parser got, if the headers tell. */
function sentLength({ headers }: IncomingMessage): number | undefined {
  const { 'content-length': length, 'content-encoding': encoding = 'identity' } = headers
  return length === undefined || encoding.toLowerCase() !== 'identity' ? undefined : Number(length)
}

function lostBodyError(why: string, cause?: unknown): CoordinationError {
  const remedy = 'Call forward before any body parser, or give it the option body: bytes, text, or parsed JSON'
  const message = `The body of the request was read before forward, and ${why}. ${remedy}`
  return coordinationError('CONFIG', message, { option: 'request' }, cause === undefined ? {} : { cause })
}
