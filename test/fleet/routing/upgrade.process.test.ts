/** `forwardUpgrade`, judged by the client and the server of `ws`, and by raw sockets for what `ws` never does. */
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { type ClientOptions, WebSocket, WebSocketServer } from 'ws'
import { deferred } from '../../../src/base/deferred.js'
import type { ForwardUpgradeOptions } from '../../../src/fleet/index.js'
import { clock, useCluster, withOrders } from '../../support/memory.js'
import {
  call,
  driven,
  gateway,
  leaseMs,
  listen,
  member,
  ownerAndOther,
  type Pod,
  stopListening,
  tenants,
} from './http-members.js'

useCluster(withOrders)

interface SocketPod extends Pod {
  readonly upgrades: IncomingMessage[]
  /** Takes the sockets that `forwardUpgrade` lets in. By default it greets with `name` and echoes. */
  accept(request: IncomingMessage, socket: Socket, head: Buffer): unknown
}

function withSockets(pod: Pod, name = 'owner', options: ForwardUpgradeOptions = {}): SocketPod {
  const server = new WebSocketServer({
    noServer: true,
    perMessageDeflate: true,
    handleProtocols: (offered) => [...offered].at(-1) ?? false,
  })
  server.on('headers', (lines) => lines.push('Set-Cookie: a=1', 'Set-Cookie: b=2'))
  const accept: SocketPod['accept'] = (request, socket, head) =>
    server.handleUpgrade(request, socket, head, (webSocket) => {
      webSocket.send(name)
      webSocket.on('message', (data, binary) => webSocket.send(data, { binary }))
      webSocket.on('error', () => undefined)
      const entity = pod.fleet.open(entityOf(request))
      void entity.then(({ signal }) => signal.addEventListener('abort', () => webSocket.close(1012, 'moved')))
      webSocket.on('close', () => void entity.then((handle) => handle.close()))
    })
  const result: SocketPod = Object.assign(pod, { upgrades: [], accept })
  pod.server.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
    result.upgrades.push(request)
    void pod.fleet
      .forwardUpgrade(entityOf(request), request, socket, head, options)
      .then((isAnswered) => isAnswered || result.accept(request, socket, head))
  })
  onTestFinished(() => {
    for (const { socket } of result.upgrades) socket.destroy()
  })
  return result
}

const entityOf = ({ url = '' }: IncomingMessage): string => url.split(/[/?]/)[1] ?? ''

async function pair(): Promise<{ owner: SocketPod; other: SocketPod }> {
  const { owner, other } = await ownerAndOther()
  return { owner: withSockets(owner), other: withSockets(other, 'other') }
}

async function dial({ address }: Pod, path = '/acme', options: ClientOptions = {}) {
  const webSocket = new WebSocket(address + path, ['v1', 'v2'], options)
  const closed = new Promise<string>((resolve) =>
    webSocket.on('close', (code, why) => resolve(`${code} ${why}`.trim())),
  )
  const [[response], [greeting]] = await driven(Promise.all([once(webSocket, 'upgrade'), once(webSocket, 'message')]))
  return { webSocket, closed, answer: response as IncomingMessage, greeting: String(greeting) }
}

const upgradeHeaders = { connection: 'Upgrade', upgrade: 'raw' }
const switched = 'HTTP/1.1 101 Switching Protocols\r\nUpgrade: raw\r\nConnection: Upgrade\r\n\r\n'
const upgradeRequest = 'GET /acme HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: raw\r\n\r\n'
const refusal = ({ address }: Pod, path = '/acme') => driven(call(address + path, { headers: upgradeHeaders }))

function dialRaw({ address }: Pod, bytes = upgradeRequest): Socket {
  const { hostname, port } = new URL(address)
  const socket = connect({ host: hostname, port: Number(port), allowHalfOpen: true })
  socket.on('error', () => undefined).write(bytes)
  onTestFinished(() => void socket.destroy())
  return socket
}

/** Makes the pod leave its next socket to the test. */
function nextSocket(pod: SocketPod): Promise<Socket> {
  return driven(
    new Promise((resolve) => {
      pod.accept = (_, socket) => resolve(socket)
    }),
  )
}

async function rawTunnel({ owner, other }: { owner: SocketPod; other: SocketPod }) {
  const caller = dialRaw(other)
  const served = await nextSocket(owner)
  served.write(switched)
  await once(caller, 'data')
  return { caller, served }
}

/** Unlike `text`, it leaves the other direction open. */
async function untilEnd(socket: Socket): Promise<string> {
  const chunks: Buffer[] = []
  socket.on('data', (chunk) => chunks.push(chunk)).resume()
  if (!socket.readableEnded) await once(socket, 'end')
  return chunks.join('')
}

const closing = (socket: Socket): Promise<unknown> =>
  new Promise((resolve) => (socket.closed ? resolve(undefined) : socket.once('close', resolve)))
const allClosed = (...pods: SocketPod[]): Promise<unknown> =>
  Promise.all(pods.flatMap(({ upgrades }) => upgrades.map(({ socket }) => closing(socket))))

/** A leave waits for each hold: for 5 s if it was leaked, and for 250 ms if its socket is open. */
async function expectNothingLeft(owner: SocketPod, ...others: SocketPod[]): Promise<void> {
  await allClosed(owner, ...others)
  expect(await msOf(() => clock.settle(owner.fleet.leave()))).toBeLessThan(250)
}

async function msOf(run: () => Promise<unknown>): Promise<number> {
  const before = clock.monotonicNow()
  await run()
  return clock.monotonicNow() - before
}

test('a WebSocket through another pod is as a direct one, with subprotocol, compression and close code', async () => {
  const { owner, other } = await pair()
  const talk = async (pod: Pod): Promise<object> => {
    const headers = { cookie: 'a=1', host: 'example.com' }
    const { webSocket, answer, greeting, closed } = await dial(pod, '/acme?a=%20', { headers })
    webSocket.send('März '.repeat(5_000))
    const [echo] = await once(webSocket, 'message')
    webSocket.close(4001, 'done')
    const { url, headers: seen } = owner.upgrades.at(-1) ?? {}
    const ofProxy = { via: 0, 'x-forwarded-for': 0, 'mandate-route': 0 }
    return {
      owner: { url, ...seen, ...ofProxy, 'sec-websocket-key': 0 },
      caller: { ...answer.headers, 'sec-websocket-accept': 0, greeting, echo: String(echo), closed: await closed },
    }
  }
  const direct = await talk(owner)
  const agreed = { 'sec-websocket-protocol': 'v2', 'sec-websocket-extensions': 'permessage-deflate' }
  expect(direct).toMatchObject({ caller: { ...agreed, closed: '4001 done' } })
  expect(await talk(other)).toEqual(direct)
  expect(owner.upgrades[1]?.headers.via).toBe('1.1 mandate')
  await expectNothingLeft(owner, other)
})

test('large frames are echoed, and the pod does not store what the caller does not read', async () => {
  const { other } = await pair()
  const { webSocket } = await dial(other, '/acme', { perMessageDeflate: false })
  const frame = randomBytes(8 << 20)
  const echoes: string[] = []
  const digest = (bytes: Buffer): string => createHash('sha1').update(bytes).digest('hex')
  webSocket.on('message', (data: Buffer) => echoes.push(digest(data))).pause()
  for (let index = 0; index < 6; index++) await new Promise((sent) => webSocket.send(frame, sent))
  const atPod = other.upgrades[0]?.socket as Socket
  while (!atPod.writableNeedDrain) await delay(1)
  await delay(100)
  expect(atPod.writableLength).toBeLessThan(1 << 20)
  webSocket.resume()
  while (echoes.length < 6) await once(webSocket, 'message')
  expect(echoes).toEqual(Array(6).fill(digest(frame)))
})

test.each(['caller', 'served'] as const)('early bytes arrive, and the %s end may stop sending first', async (first) => {
  const { owner, other } = await pair()
  const caller = dialRaw(other, `${upgradeRequest}early,`)
  const served = await nextSocket(owner)
  served.write(`${switched}hello,`)
  await once(caller, 'readable')
  const heard = { caller: untilEnd(caller), served: untilEnd(served) }
  const second = first === 'caller' ? 'served' : 'caller'
  const ends = { caller, served }
  ends[first].end('last')
  await heard[second]
  ends[second].end('last')
  expect([await heard.caller, await heard.served]).toEqual([`${switched}hello,last`, 'early,last'])
  await expectNothingLeft(owner, other)
})

test('`headers` replaces those of the handshake', async () => {
  const { owner } = await pair()
  const gate = withSockets(await gateway('gate'), 'gate', { headers: { 'x-user': 'ann' } })
  dialRaw(gate)
  await nextSocket(owner)
  expect(owner.upgrades[0]?.headers).toMatchObject({ 'x-user': 'ann', upgrade: 'raw' })
})

test('a gateway sends the handshake as its middleware has left it', async () => {
  const { owner } = await pair()
  const gate = withSockets(await gateway('gate'), 'gate')
  gate.server.prependListener('upgrade', (request: IncomingMessage) => {
    request.headers['x-user'] = 'guest'
    delete request.headers.authorization
    request.url = '/acme'
  })
  const claims = 'X-User: admin\r\nAuthorization: Bearer x\r\nHost: a'
  dialRaw(gate, upgradeRequest.replace('Host: a', claims).replace('/acme', '/acme?token=x'))
  await nextSocket(owner)
  const { url, headers } = owner.upgrades[0] ?? {}
  expect([url, headers?.['x-user'], headers?.authorization]).toEqual(['/acme', 'guest', undefined])
})

describe('a refusal', () => {
  const page = 'x'.repeat(3_000_000)
  test.each([
    ['401 Unauthorized\r\nWWW-Authenticate: Bearer\r\n\r\n', 401, ''],
    [`404 Not Found\r\nContent-Length: ${page.length}\r\n\r\n${page}`, 404, page],
    ['403 Forbidden\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nno\r\n0\r\n\r\n', 403, 'no'],
  ])('of the owner is passed back (%#)', async (response, status, body) => {
    const { owner, other } = await pair()
    owner.accept = (_, socket) => socket.resume().end(`HTTP/1.1 ${response}`)
    const [direct, forwarded] = [await refusal(owner), await refusal(other)]
    expect([forwarded.status, forwarded.body === body]).toEqual([status, true])
    expect(forwarded.headers).toMatchObject(direct.headers)
    await expectNothingLeft(owner, other)
  })

  test.each(['Content-Length: 1', 'Transfer-Encoding: chunked'])(
    'is 400 if the body comes late (%s)',
    async (framing) => {
      const { owner, other } = await pair()
      for (const pod of [owner, other]) {
        const caller = dialRaw(pod, upgradeRequest.replace('Host: a', `Host: a\r\n${framing}`))
        expect(await driven(untilEnd(caller))).toMatch(/^HTTP\/1.1 400 .*An upgrade must have no body/s)
      }
      await expectNothingLeft(owner, other)
    },
  )

  test('with 426 keeps its `Upgrade` header, for a handshake and for a request', async () => {
    const { owner, other } = await pair()
    owner.accept = (_, socket) => socket.end('HTTP/1.1 426 No\r\nUpgrade: a/2, b\r\nConnection: Upgrade\r\n\r\n')
    const closed = { status: 426, headers: { upgrade: 'a/2, b', connection: 'Upgrade, close' } }
    expect(await refusal(other)).toMatchObject(closed)
    let status = 426
    owner.serve = (_, response) => response.writeHead(status, { upgrade: 'a/2, b', connection: 'upgrade' }).end()
    const ask = (connection: string) => driven(call(`${other.address}/acme`, { headers: { connection } }))
    expect(await ask('close')).toMatchObject(closed)
    expect((await ask('keep-alive')).headers).toMatchObject({ upgrade: 'a/2, b', connection: 'Upgrade' })
    status = 200
    expect((await ask('close')).headers.upgrade).toBeUndefined()
  })

  test('leaves no connection in the pool, and the early bytes do not reach the owner', async () => {
    const { owner, other } = await pair()
    const response = text(dialRaw(other, `${upgradeRequest}GET /acme HTTP/1.1\r\n\r\n`))
    const served = await nextSocket(owner)
    served.write('HTTP/1.1 401 Unauthorized\r\nContent-Length: 0\r\n\r\n')
    expect(await response).toMatch(/^HTTP\/1.1 401/)
    expect((await driven(call(`${other.address}/acme`))).body).toBe('owner:acme:')
    expect([await untilEnd(served), served.bytesRead < 400]).toEqual(['', true])
  })

  test('is 400 for a bad name or a body, 502 if the owner breaks off, and 503 if it accepts no connection', async () => {
    const { owner, other } = await pair()
    expect((await refusal(other, '/')).status).toBe(400)
    const posted = await driven(call(`${other.address}/acme`, { method: 'POST', headers: upgradeHeaders }, 'x'))
    expect(posted).toMatchObject({ status: 400, body: 'An upgrade must have no body.\n' })
    owner.accept = (_, socket) => socket.destroy()
    expect((await refusal(other)).status).toBe(502)
    expect(owner.upgrades).toHaveLength(1)
    stopListening(owner.server)
    expect(await refusal(other)).toMatchObject({ status: 503, headers: { 'retry-after': '1' } })
    await expectNothingLeft(owner, other)
  })

  test('of this pod shows in `health` if it lasts, and an open WebSocket clears that', async () => {
    const { owner, other } = await pair()
    const { accept } = owner
    owner.accept = (_, socket) => socket.destroy()
    for (let round = 0; round < 8; round++) {
      await refusal(other)
      await clock.advance(leaseMs / 5)
    }
    expect(other.fleet.health().problem).toMatch(/requests for 'acme' .* broke off/)
    owner.accept = accept
    await dial(other)
    expect(other.fleet.health().problem).toBeUndefined()
  })
})

test('a vacant entity goes round a member that accepts no connection', async () => {
  stopListening((await member('dead')).server)
  withSockets(await member('live'), 'live')
  const gate = withSockets(await gateway('gate'))
  for (const tenant of tenants) expect((await dial(gate, `/${tenant}`)).greeting).toBe('live')
  expect(gate.warnings).toEqual([expect.stringContaining("'dead' accepts no connection")])
})

describe.each(['move', 'leave'] as const)('at a %s', (how) => {
  const begin = ({ fleet }: Pod): Promise<void> =>
    how === 'move' ? fleet.move('acme', { to: 'other' }) : fleet.leave()

  test("the app's close frame arrives, and the next WebSocket reaches the new owner", async () => {
    const { owner, other } = await pair()
    const sockets = [await dial(owner), await dial(other)]
    await driven(begin(owner))
    expect(await driven(Promise.all(sockets.map(({ closed }) => closed)))).toEqual(['1012 moved', '1012 moved'])
    expect((await dial(owner)).greeting).toBe('other')
  })

  test('a socket that the app leaves open is closed before `finish`, within a moment', async () => {
    const finished = deferred<boolean>()
    let served: Socket | undefined
    const { owner, other } = await ownerAndOther({ finish: () => finished.resolve(served?.destroyed === true) })
    const tunnel = await rawTunnel({ owner: withSockets(owner), other: withSockets(other) })
    served = tunnel.served
    const ended = untilEnd(tunnel.caller)
    expect(await msOf(() => driven(Promise.all([begin(owner), finished.promise])))).toBeLessThan(2_000)
    expect([await finished.promise, await ended]).toEqual([true, ''])
  })
})

test('an owner that loses its lease closes its sockets at once, after the close frame', async () => {
  const { owner } = await pair()
  const { closed } = await dial(owner)
  const { signal } = await clock.settle(owner.fleet.open('acme'))
  owner.link.cut()
  await clock.settle(once(signal, 'abort'))
  await clock.advance(1)
  expect(owner.upgrades[0]?.socket.destroyed).toBe(true)
  expect(await closed).toBe('1012 moved')
})

describe('the pod in between closes both sockets', () => {
  test("when a frozen owner's lease expires, and not while it is renewed", async () => {
    const pods = await pair()
    // A frozen owner closes nothing itself.
    pods.owner.server
      .removeAllListeners('upgrade')
      .on('upgrade', (request, _, head) => pods.owner.accept(request, request.socket, head))
    const { caller, served } = await rawTunnel(pods)
    onTestFinished(() => void served.destroy())
    await clock.advance(2 * leaseMs)
    expect(pods.other.upgrades[0]?.socket.destroyed).toBe(false)
    pods.owner.link.cut()
    await clock.advance(leaseMs + 1_000)
    await Promise.all([untilEnd(caller), untilEnd(served), allClosed(pods.other)])
  })

  test.each(['caller', 'served'] as const)('when the %s end is reset', async (side) => {
    const pods = await pair()
    const tunnel = await rawTunnel(pods)
    tunnel.served.resume().on('end', () => tunnel.served.end())
    tunnel[side].resetAndDestroy()
    await expectNothingLeft(pods.owner, pods.other)
  })

  test('when the owner has gone and the caller keeps its half open', async () => {
    const pods = await pair()
    const { caller, served } = await rawTunnel(pods)
    served.destroy()
    await untilEnd(caller)
    await clock.advance(32_000)
    await allClosed(pods.other)
  })

  test.each(['server', 'client'] as const)('when its %s closes', async (what) => {
    const { owner, other } = await pair()
    const { closed } = await dial(other)
    await driven<unknown>(what === 'server' ? once(other.server.close(), 'close') : other.client.close())
    expect(await driven(closed)).toBe('1006')
    await expectNothingLeft(owner, other)
  })
})

test.each([
  ['owner', 'destroy'],
  ['owner', 'resetAndDestroy'],
  ['gate', 'destroy'],
  ['gate', 'resetAndDestroy'],
] as const)('a caller that goes while the entity starts leaves nothing behind (%s, %s)', async (through, how) => {
  const [starting, started] = [deferred<void>(), deferred<undefined>()]
  const start = (): Promise<undefined> => {
    starting.resolve()
    return started.promise
  }
  const pods = { owner: withSockets(await member('owner', { start })), gate: withSockets(await gateway('gate')) }
  const accepted: unknown[] = []
  pods.owner.accept = (request) => accepted.push(request)
  const caller = dialRaw(pods[through])
  await driven(starting.promise)
  caller[how]()
  await allClosed(pods.owner, pods.gate)
  started.resolve(undefined)
  await clock.advance(10)
  await expectNothingLeft(pods.owner)
  expect(accepted).toEqual([])
})

test('an upgrade behind a request that gets no response yet ends the connection', async () => {
  const { owner } = await pair()
  owner.serve = () => undefined
  await driven(untilEnd(dialRaw(owner, `GET /acme HTTP/1.1\r\nHost: a\r\n\r\n${upgradeRequest}`)))
  await expectNothingLeft(owner)
})

test('bad arguments and a failed `start` reject, and leave the socket to the app', async () => {
  const { fleet } = await member('a', { start: () => Promise.reject(new Error('no database')) })
  const server = createServer()
  const response = call(await listen(server), { headers: upgradeHeaders })
  const [request, socket, head] = await once(server, 'upgrade')
  await expect(fleet.forwardUpgrade('acme', request, head, socket)).rejects.toThrow("'upgrade' event")
  await expect(fleet.forwardUpgrade(7 as never, request, socket, head)).rejects.toThrow('the name of an entity')
  await expect(fleet.forwardUpgrade('acme', request, socket, head, { redirect: true } as never)).rejects.toThrow(
    'redirect',
  )
  await expect(driven(fleet.forwardUpgrade('acme', request, socket, head))).rejects.toThrow('no database')
  socket.end('HTTP/1.1 500 Oops\r\n\r\n')
  expect((await response).status).toBe(500)
})
