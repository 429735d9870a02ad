/** Ordinary requests that offer h2c or TLS to a server with an `upgrade` listener. curl and Java are the judges. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { connect } from 'node:net'
import { type Duplex, Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { describe, expect, onTestFinished, test } from 'vitest'
import { useCluster, withOrders } from '../../support/memory.js'
import { projectPath } from '../../support/project-root.js'
import { driven, ownerAndOther, type Pod } from './http-members.js'

useCluster(withOrders)

/** `/plain` belongs to no entity. `before` is what the `upgrade` listener awaits first. */
async function pods(before?: (request: IncomingMessage) => Promise<unknown>): Promise<{ owner: Pod; other: Pod }> {
  const pair = await ownerAndOther()
  for (const { server, fleet } of Object.values(pair)) {
    const [routed] = server.listeners('request')
    const serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
      if (request.url === '/plain') response.end(`plain:${await text(request)}${request.rawTrailers.join('=')}`)
      else if (request.url === '/large') Readable.from(Array(64).fill('.'.repeat(65_536))).pipe(response)
      else routed?.call(server, request, response)
    }
    const upgrade = async (request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> => {
      if (before !== undefined) await before(request)
      if (await fleet.forwardUpgrade(request.url === '/acme' ? 'acme' : '', request, socket, head)) return
      socket.end('HTTP/1.1 101 Switching Protocols\r\n\r\n')
    }
    server.removeAllListeners('request').on('request', (request, response) => void serve(request, response))
    server.on('upgrade', (request, socket, head) => void upgrade(request, socket, head))
  }
  return pair
}

async function run(command: string, words: readonly string[], input = ''): Promise<string> {
  const running = promisify(execFile)(command, words, { maxBuffer: 1 << 26 })
  running.child.stdin?.on('error', () => undefined).end(input)
  return (await driven(running)).stdout
}

const routes = [
  { pod: 'owner', path: '/plain', prefix: 'plain:' },
  { pod: 'owner', path: '/acme', prefix: 'owner:acme:' },
  { pod: 'other', path: '/acme', prefix: 'owner:acme:' },
] as const
const large = 'x'.repeat(300_000)

describe.each(routes)('curl --http2 to $path of the $pod', ({ pod, path, prefix }) => {
  test.each([
    { what: 'GET', flags: [], body: '' },
    { what: 'POST', flags: ['-d', '@-'], body: 'x' },
    { what: 'chunked POST', flags: ['-d', '@-', '-H', 'Transfer-Encoding: chunked'], body: 'x' },
    { what: 'large POST', flags: ['-d', '@-', '-H', 'Expect:'], body: large },
    { what: 'POST that waits for 100', flags: ['-d', '@-', '-H', 'Expect: 100-continue'], body: 'x' },
  ])('is served three times on one connection: $what', async ({ flags, body }) => {
    const urls = Array(3).fill((await pods())[pod].address + path)
    const words = ['-qsS', '--noproxy', '*', '--http2', '-w', ' %{http_code} %{num_connects}\n', ...flags, ...urls]
    const lines = (await run('curl', words, body)).replaceAll(large, 'large').trimEnd().split('\n')
    expect(lines).toEqual([1, 0, 0].map((connects) => `${prefix}${body === large ? 'large' : body} 200 ${connects}`))
  })
})

test("Java's HttpClient is served with its defaults", async () => {
  const pair = await pods()
  const urls = routes.map(({ pod, path }) => pair[pod].address + path)
  const lines = (await run('java', [projectPath('test/fleet/routing/Offers.java'), ...urls])).trimEnd().split('\n')
  expect(lines).toEqual(routes.flatMap(({ prefix }) => [`${prefix}x`, `${prefix}y`, prefix]))
})

function dial({ address }: Pod) {
  const { hostname, port } = new URL(address)
  const socket = connect({ host: hostname, port: Number(port), noDelay: true }).setEncoding('latin1')
  onTestFinished(() => void socket.destroy())
  let heard = ''
  socket.on('data', (chunk) => {
    heard += chunk
  })
  /** Resolves with what has arrived since the last call. */
  async function until(wanted: string): Promise<string> {
    while (!heard.includes(wanted)) await driven(once(socket, 'data'))
    const result = heard
    heard = ''
    return result
  }
  return { socket, until }
}

const offer = (more: string, protocol = 'h2c', path = '/plain'): string =>
  `POST ${path} HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: ${protocol}\r\n${more}\r\n`
const chunked = 'Transfer-Encoding: chunked\r\n'

describe.each(['at once', 'after the body'])('if the listener calls forwardUpgrade %s', (when) => {
  test.each([
    { early: offer('Content-Length: 2\r\n'), late: 'ab', served: 'plain:ab' },
    { early: `${offer('Content-Length: 2\r\n', 'TLS/1.2, HTTP/1.1')}a`, late: 'b', served: 'plain:ab' },
    { early: `${offer(chunked)}2\r\na`, late: 'b\r\n0\r\nSum: 1\r\n\r\n', served: 'plain:abSum=1' },
    { early: `${offer(chunked)}0\r\nSum: 1\r\n\r\n`, late: '', served: 'plain:Sum=1' },
  ])('the body is served, and the connection takes further offers and an upgrade (%#)', async (given) => {
    const bodySent = async ({ socket: served }: IncomingMessage): Promise<void> => {
      do await driven(new Promise(setImmediate))
      while (served.bytesRead < socket.bytesWritten)
    }
    const { owner } = await pods(when === 'at once' ? undefined : bodySent)
    const accepted: unknown[] = []
    owner.server.on('connection', (connection) => accepted.push(connection))
    const { socket, until } = dial(owner)
    socket.write(given.early)
    const [{ socket: served }] = await once(owner.server, 'upgrade')
    socket.write(given.late)
    await until(given.served)
    const listeners = (): number[] => ['error', 'close', 'end', 'pause'].map((name) => served.listenerCount(name))
    const before = listeners()
    for (let round = 0; round < 12; round++) {
      socket.write(given.early + given.late)
      await until(given.served)
    }
    expect([listeners(), accepted.length]).toEqual([before, 1])
    socket.write(offer('', 'raw', '/acme'))
    await until('101 Switching')
  })
})

test('an offer behind an unfinished response is served after it', async () => {
  const { socket, until } = dial((await pods()).owner)
  socket.write(`GET /large HTTP/1.1\r\nHost: a\r\n\r\n${offer('Content-Length: 1\r\n')}x`)
  expect(await until('plain:x')).toContain('.\r\n0\r\n\r\nHTTP/1.1 200')
})

test('the body of an offer with more headers than Node keeps is not served as a request', async () => {
  const { owner } = await pods()
  const inner = 'GET /acme HTTP/1.1\r\nHost: a\r\n\r\n'
  const { socket, until } = dial(owner)
  socket.write(offer(`${'a: 1\r\n'.repeat(1_100)}Content-Length: ${inner.length}\r\n`) + inner)
  expect(await until('\r\n\r\n')).toMatch(/^HTTP\/1.1 4/)
  expect(owner.seen).toEqual([])
})
