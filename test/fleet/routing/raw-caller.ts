/** Sends a request byte for byte as it was generated. Node's client only parses the response. */
import { type IncomingMessage, request } from 'node:http'
import { connect } from 'node:net'
import { Duplex } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { brotliDecompressSync, unzipSync } from 'node:zlib'
import { byName, content, digest, type Lines, type Plan } from './plan.js'

export interface Call {
  readonly method: string
  readonly path: string
  readonly headers: Lines
  readonly body:
    | {
        readonly bytes: number
        readonly isJson: boolean
        readonly waitsForContinue: boolean
        /** The body is chunked if this is set. */
        readonly trailers: Lines | undefined
      }
    | undefined
  readonly plan: Plan
}

export interface Heard {
  readonly status: number | undefined
  readonly reason: string | undefined
  readonly continues: number
  readonly lines: Record<string, string[]>
  readonly body: string
  readonly trailers: Record<string, string[]>
}

const textOf = (lines: Lines): string => `${lines.map(([name, value]) => `${name}: ${value}\r\n`).join('')}\r\n`

function bytesOf({ method, path, headers, body, plan }: Call): { head: Buffer; rest: Buffer } {
  const lines = [['Host', 'api.example.com'] as const, ...headers]
  lines.push(['x-plan', Buffer.from(JSON.stringify(plan)).toString('base64')])
  let rest = ''
  if (body !== undefined) {
    const { bytes, waitsForContinue, trailers } = body
    const isJson = body.isJson && plan.mode !== 'hold'
    rest = isJson && bytes > 0 ? `["${content(bytes)}"]` : String(content(bytes))
    lines.push(['Content-Type', isJson ? 'application/json' : 'application/octet-stream'])
    if (waitsForContinue) lines.push(['Expect', '100-continue'])
    lines.push(trailers === undefined ? ['Content-Length', String(rest.length)] : ['Transfer-Encoding', 'chunked'])
    if (trailers?.length) lines.push(['Trailer', trailers.map(([name]) => name).join(', ')])
    if (trailers) rest = `${rest && `${rest.length.toString(16)}\r\n${rest}\r\n`}0\r\n${textOf(trailers)}`
    // The caller of a held response goes in the middle of its body.
    if (plan.mode === 'hold') rest = rest.slice(0, -3)
  }
  const head = `${method} ${path} HTTP/1.1\r\n${textOf(lines)}`
  return { head: Buffer.from(head, 'latin1'), rest: Buffer.from(rest, 'latin1') }
}

/** Resolves with undefined if the connection broke before a response. `then` runs before the connection is closed. */
export async function send<T>(address: string, call: Call, then: () => Promise<T>): Promise<[Heard | undefined, T]> {
  const { hostname, port } = new URL(address)
  const { head, rest } = bytesOf(call)
  const socket = connect({ port: Number(port), host: hostname, noDelay: true })
  const parser = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() })
  socket.on('data', (chunk) => parser.push(chunk)).on('close', () => parser.push(null))
  socket.on('error', () => undefined).write(head)
  if (!call.body?.waitsForContinue) socket.write(rest)
  let continues = 0
  const response = await new Promise<IncomingMessage | undefined>((resolve) => {
    request({ method: call.method, createConnection: () => parser }, resolve)
      .on('continue', () => continues++ === 0 && socket.write(rest))
      .on('error', () => resolve(undefined))
      .end()
  })
  const isHeld = call.plan.mode === 'hold' && response?.statusCode === call.plan.status
  if (isHeld) socket.destroy()
  const heard = response && {
    status: response.statusCode,
    reason: response.statusMessage,
    continues,
    lines: byName(response.rawHeaders),
    body: await buffer(response).then(
      (body) => digest(unpacked(body, response)),
      () => 'cut off',
    ),
    trailers: byName(response.rawTrailers),
  }
  const result = await then()
  socket.destroy()
  return [heard, result]
}

function unpacked(body: Buffer, { headers }: IncomingMessage): Buffer {
  if (body.length === 0 || headers['content-encoding'] === undefined) return body
  return headers['content-encoding'] === 'br' ? brotliDecompressSync(body) : unzipSync(body)
}
