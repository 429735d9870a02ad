/** What a generated request asks of the owner's handler, and the handler that does it on `node:http`. */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { buffer } from 'node:stream/consumers'

export type Lines = readonly (readonly [string, string])[]

/**
 * `whole` and `stream` read the body and then respond. `refuse` never reads it, and `accept` reads it after the response.
 * `hold` sends the head and waits for the caller to go. `cut` breaks its response off.
 */
export const modes = ['whole', 'stream', 'refuse', 'accept', 'hold', 'cut'] as const

export interface Plan {
  readonly mode: (typeof modes)[number]
  readonly status: number
  readonly reason: string | undefined
  readonly headers: Lines
  readonly trailers: Lines
  readonly bytes: number
  /** `refuse` closes the connection; `hold` announces a length. */
  readonly variant: boolean
}

export function planOf({ headers }: IncomingMessage): Plan {
  return JSON.parse(Buffer.from(String(headers['x-plan']), 'base64').toString())
}

/** Compressible text in which a lost, repeated or swapped chunk shows. */
export function content(bytes: number): Buffer {
  const text = Buffer.alloc(bytes, 'abcdefg')
  for (let at = 0; at < bytes; at += 1_000) text.write(String(at), at)
  return text
}

export function digest(body: Buffer | string): string {
  return `${body.length} ${createHash('sha1').update(body).digest('hex')}`
}

/** The values of each header in their order, by its name in lower case. */
export function byName(raw: readonly string[]): Record<string, string[]> {
  const lines: Record<string, string[]> = {}
  for (let at = 0; at < raw.length; at += 2) {
    const key = `${raw[at]?.toLowerCase()}:`
    lines[key] = [...(lines[key] ?? []), raw[at + 1] ?? '']
  }
  return lines
}

/** Responds, and resolves with what the handler saw. `parsed` is the framework's view; `send` is its way to respond. */
export async function follow(
  request: IncomingMessage,
  response: ServerResponse,
  parsed: object = {},
  send: (body: Buffer) => unknown = (body) => response.end(body),
): Promise<object> {
  const { mode, status, reason, headers, trailers, bytes, variant } = planOf(request)
  const { method, url, rawHeaders } = request
  const seen = { method, url, lines: byName(rawHeaders), ...parsed }
  const closed = once(response, 'close')
  const read = async (): Promise<object> => ({
    ...seen,
    body: request.readableEnded ? 'parsed' : await buffer(request).then(digest, () => 'aborted'),
    trailers: byName(request.rawTrailers),
  })
  response.statusCode = status
  if (reason !== undefined) response.statusMessage = reason
  for (const [name, value] of headers) response.appendHeader(name, value)
  if (mode === 'refuse') {
    if (variant) response.setHeader('connection', 'close')
    send(content(bytes % 1_000))
    return seen
  }
  const reading = read()
  if (mode === 'hold') {
    if (variant) response.setHeader('content-length', 10)
    response.write('', 'latin1')
    response.flushHeaders()
    await closed
    return { ...seen, isFinished: response.writableFinished, isAborted: !(await reading.then(() => request.complete)) }
  }
  if (mode !== 'accept') await reading
  if (mode === 'whole' || mode === 'accept') send(content(bytes))
  else if (mode === 'cut') {
    response.flushHeaders()
    request.socket.end()
  } else {
    const mayHaveBody = method !== 'HEAD' && status !== 204 && status !== 304
    if (mayHaveBody && trailers.length > 0) response.setHeader('Trailer', trailers.map(([name]) => name).join(', '))
    const body = content(bytes)
    for (let at = 0; at < bytes; at += 50_000) response.write(body.subarray(at, at + 50_000))
    response.addTrailers(trailers.map(([name, value]): [string, string] => [name, value]))
    response.end()
  }
  return await reading
}
