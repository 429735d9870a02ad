/** What a forwarded request and its response keep, and how they end when either side breaks off. */
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { deferred } from '../../../src/base/deferred.js'
import { useCluster, withOrders } from '../../support/memory.js'
import { call, driven, listen, member, nextRequest, ownerAndOther } from './http-members.js'

useCluster(withOrders)

test('end-to-end headers, status and trailers pass, and those of the connection do not', async () => {
  const { owner, other } = await ownerAndOther()
  other.server.prependListener('request', (_, response) => response.setHeader('x-powered-by', 'middleware'))
  const kept = { host: 'api.example.com', 'idempotency-key': 'k1', cookie: 'a=1; b=2', authorization: 'Bearer x' }
  const headers = { ...kept, connection: 'x-private', 'x-private': '1', 'x-forwarded-for': '192.0.2.1' }
  const answer = call(`${other.address}/acme/a%2Fb?x=%20`, { method: 'PATCH', headers })
  const { incoming, response } = await driven(nextRequest(owner))
  expect(incoming).toMatchObject({ method: 'PATCH', url: '/acme/a%2Fb?x=%20', headers: kept })
  expect(incoming.headers['x-private']).toBeUndefined()
  expect(incoming.headers['x-forwarded-for']).toMatch(/^192\.0\.2\.1, 127\./)
  const answered = { 'set-cookie': ['a=1', 'b=2'], 'content-encoding': 'gzip', 'x-powered-by': 'middleware' }
  response.writeHead(418, answered).addTrailers({ checksum: '7' })
  response.end('not unpacked')
  expect(await answer).toMatchObject({
    status: 418,
    headers: answered,
    body: 'not unpacked',
    trailers: { checksum: '7' },
  })
})

test.each([
  ['POST', { expect: '100-continue' }, 1_000_000],
  ['DELETE', { 'transfer-encoding': 'chunked' }, 10],
  ['GET', { 'content-length': '10', connection: 'content-length' }, 10],
])('the body of a %s with %j arrives whole', async (method, headers, length) => {
  const { other } = await ownerAndOther()
  const { body } = await driven(call(`${other.address}/acme`, { method, headers }, 'x'.repeat(length)))
  expect(body).toHaveLength('owner:acme:'.length + length)
})

test.each([{ 'content-length': '2' }, { 'transfer-encoding': 'chunked' }])(
  'headers keep their bytes beyond ASCII, both ways, with %j',
  async (framing) => {
    const { owner, other } = await ownerAndOther()
    const bytes = Buffer.from('März 角色').toString('latin1')
    const kept = { 'x-user': bytes, 'content-disposition': `attachment; filename="${bytes}"` }
    const lines = Object.entries({ ...framing, ...kept }).map(([name, value]) => `${name}: ${value}\r\n`)
    const rest = `${lines.join('')}connection: close\r\n\r\n${'content-length' in framing ? 'ok' : '0\r\n\r\n'}`
    owner.serve = ({ socket }) => socket.end(`HTTP/1.1 200 OK\r\n${rest}`, 'latin1')
    const response = await driven(text(sendRaw(other.address, `PUT /acme HTTP/1.1\r\nhost: a\r\n${rest}`)))
    expect(owner.seen[0]?.headers).toMatchObject(kept)
    expect(response.match(/März 角色/g)).toHaveLength(2)
  },
)

test('a response may have more headers than Node accepts by default', async () => {
  const { owner, other } = await ownerAndOther()
  owner.serve = (_, response) => response.setHeader('set-cookie', Array(5).fill(`a=${'x'.repeat(4_000)}`)).end()
  const { headers } = await driven(call(`${other.address}/acme`, { maxHeaderSize: 32_000 }))
  expect(headers['set-cookie']).toHaveLength(5)
})

test.each([false, true])('the owner gets the path that a mounted router has cut (redirect: %s)', async (redirect) => {
  const { owner, other } = await ownerAndOther({ redirect })
  for (const { server } of [owner, other]) {
    server.prependListener('request', (incoming) =>
      Object.assign(incoming, { originalUrl: incoming.url, url: incoming.url?.slice('/api'.length) }),
    )
  }
  expect(await (await driven(fetch(`${other.address}/api/acme`))).text()).toBe('owner:acme:')
})

test('requests share a connection to the owner, those of HEAD and of HTTP/1.0 too', async () => {
  const { owner, other } = await ownerAndOther()
  owner.serve = (_, response) => response.writeHead(200, { 'content-length': 2 }).end('ok')
  expect(await driven(call(`${other.address}/acme`, { method: 'HEAD' }))).toMatchObject({
    headers: { 'content-length': '2' },
    body: '',
  })
  expect(await driven(text(sendRaw(other.address, 'POST /acme HTTP/1.0\r\n\r\n')))).toMatch(/ 200 .*\r\nok$/s)
  expect(owner.seen[1]?.headers['transfer-encoding']).toBeUndefined()
  expect(new Set(owner.seen.map(({ socket }) => socket)).size).toBe(1)
})

test('each chunk passes when it is sent, both ways, and the owner hears when the caller goes', async () => {
  const { owner, other } = await ownerAndOther()
  const outgoing = request(`${other.address}/acme`, { method: 'POST', agent: false })
  outgoing.flushHeaders()
  const { incoming, response } = await driven(nextRequest(owner))
  response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders()
  incoming.pipe(response)
  const [answer] = await once(outgoing, 'response')
  for (const event of '12345') {
    outgoing.write(event)
    expect(String(await once(answer, 'data'))).toBe(event)
  }
  answer.destroy()
  await once(response, 'close')
})

test('a response that comes before the end of the body reaches the caller', async () => {
  const { owner, other } = await ownerAndOther()
  owner.serve = (_, response) => response.writeHead(413).end('too large')
  const outgoing = request(`${other.address}/acme`, { method: 'POST' })
  outgoing.write('first')
  const [response] = await driven(once(outgoing, 'response'))
  expect([response.statusCode, await text(response)]).toEqual([413, 'too large'])
  await once(outgoing.end(Buffer.alloc(8_000_000)), 'finish')
})

test('an owner that has responded still gets the rest of the body, or hears that the caller has gone', async () => {
  const { owner, other } = await ownerAndOther()
  for (const goes of [false, true]) {
    const outgoing = request(`${other.address}/acme`, { method: 'POST' })
    outgoing.write('first')
    const { incoming, response } = await driven(nextRequest(owner))
    const body = text(incoming)
    response.writeHead(202).end()
    await text((await once(outgoing, 'response'))[0])
    if (goes) {
      outgoing.destroy()
      await new Promise((resolve) => incoming.socket.once('close', resolve))
    } else {
      outgoing.end(Buffer.alloc(8_000_000))
      expect(await body).toHaveLength(8_000_005)
    }
    expect(incoming.complete).toBe(!goes)
  }
})

test('a response to HEAD without a length leaves the connection to the owner open', async () => {
  const { owner, other } = await ownerAndOther()
  for (const method of ['HEAD', 'GET']) await driven(call(`${other.address}/acme`, { method }))
  expect(owner.seen[1]?.socket).toBe(owner.seen[0]?.socket)
})

test("credentials for a proxy end at the pod, and the pod adds itself to the caller's Via", async () => {
  const { owner, other } = await ownerAndOther()
  await driven(call(`${other.address}/acme`, { headers: { 'proxy-authorization': 'Basic eDp5', via: '1.1 edge' } }))
  expect(owner.seen[0]?.headers.via).toBe('1.1 edge, 1.1 mandate')
  expect(owner.seen[0]?.headers).not.toHaveProperty('proxy-authorization')
})

test.each(['HEAD /acme HTTP/1.1', 'GET /acme HTTP/1.0'])('%s gets a response that announces trailers', async (line) => {
  const { owner, other } = await ownerAndOther()
  owner.serve = (_, response) => response.writeHead(200, { trailer: 'sum', 'transfer-encoding': 'chunked' }).end()
  const caller = sendRaw(other.address, `${line}\r\nhost: a\r\nconnection: close\r\n\r\n`)
  expect(await driven(text(caller))).toMatch(/^HTTP\/1.1 200 /)
})

test.each(['GET', 'POST'])('a %s that the owner broke off gets 502, and not sent again', async (method) => {
  const { owner, other } = await ownerAndOther()
  await driven(call(`${other.address}/acme`))
  owner.serve = (_, response) => response.destroy()
  expect((await driven(call(`${other.address}/acme`, { method }))).status).toBe(502)
  expect(owner.seen).toHaveLength(2)
})

test('a response that breaks off does not look whole', async () => {
  const { owner, other } = await ownerAndOther()
  owner.serve = (_, response) => response.write('half', () => response.destroy())
  await expect(driven(call(`${other.address}/acme`))).rejects.toMatchObject({ code: 'ECONNRESET' })
})

test('a time-out of the forwarding server ends the request at the owner', async () => {
  const { owner, other } = await ownerAndOther()
  const answer = call(`${other.address}/acme`)
  const [[, early], { response }] = await driven(Promise.all([once(other.server, 'request'), nextRequest(owner)]))
  early.writeHead(504).end()
  await once(response, 'close')
  expect((await answer).status).toBe(504)
})

test('connecting has a time limit, and a slow response has none', async () => {
  const mute = createServer().removeAllListeners('connection')
  const sockets = once(mute, 'connection')
  const { owner, other } = await ownerAndOther()
  const { fleet } = await member('mute', { address: (await listen(mute)).replace('http', 'https'), placement: 'here' })
  await driven(fleet.open('behind-tls'))
  const slow = call(`${other.address}/acme`)
  const { response } = await driven(nextRequest(owner))
  const refused = call(`${other.address}/behind-tls`)
  const [socket] = await sockets
  await once(socket.resume(), 'end')
  socket.destroy()
  expect((await driven(refused)).status).toBe(503)
  expect(other.warnings).toEqual([expect.stringContaining('connecting timed out')])
  response.end('late')
  expect((await slow).body).toBe('late')
})

test('pipelined requests whose caller has gone do not keep the entity', async () => {
  const finished = deferred<void>()
  const pod = await member('a', { idleMs: 1, finish: () => finished.resolve() })
  const socket = sendRaw(pod.address, 'GET /acme HTTP/1.1\r\nhost: a\r\n\r\n'.repeat(20))
  await driven(nextRequest(pod))
  socket.destroy()
  await driven(finished.promise)
  expect(pod.seen).toHaveLength(20)
})

test('a body that was read is refused, by the owner too', async () => {
  const { fleet } = await member('a')
  const server = createServer()
  const answer = call(await listen(server), { method: 'POST' }, 'hello')
  const [incoming, response] = await once(server, 'request')
  await text(incoming)
  await expect(fleet.forward('acme', incoming, response)).rejects.toThrow('before any body parser')
  await expect(fleet.forward('acme', { raw: incoming } as never, response)).rejects.toThrow('request.raw')
  response.end()
  await answer
})

function sendRaw(address: string, bytes: string) {
  const { hostname, port } = new URL(address)
  const socket = connect(Number(port), hostname)
  socket.write(bytes, 'latin1')
  return socket
}
