/** The owner sees the request that a handler of the gateway would see. Express and Fastify are the judges. */
import { createServer, type IncomingMessage, type RequestOptions } from 'node:http'
import { gzipSync } from 'node:zlib'
import express, { type Request } from 'express'
import { type FastifyInstance, type FastifyRequest, fastify } from 'fastify'
import { expect, test } from 'vitest'
import { useCluster, withOrders } from '../../support/memory.js'
import { call, driven, gateway, listen, ownerAndOther } from './http-members.js'

useCluster(withOrders)

const ofProxy = ['via', 'x-forwarded-for', 'mandate-route', 'connection']
const endToEnd = ({ headers }: IncomingMessage): object =>
  Object.fromEntries(Object.entries(headers).filter(([name]) => !ofProxy.includes(name)))
const claims = ['Host', 'a', 'X-User', 'admin', 'Authorization', 'Bearer x']
const lines = (...more: string[]): RequestOptions => ({ headers: [...claims, ...more] as never })
const assigning = (changes: object) => (request: Request) => Object.assign(request.headers, changes)

async function behindExpress(middleware: (request: Request) => unknown, mount = '/') {
  const { owner } = await ownerAndOther()
  const gate = await gateway('gate')
  const local: Request[] = []
  const app = express().set('env', 'test')
  app.use(express.json(), express.urlencoded(), (request, _response, next) => {
    middleware(request)
    next()
  })
  app.use(mount, async (request, response) => {
    local.push(request)
    await gate.fleet.forward('acme', request, response)
  })
  const address = await listen(createServer(app))
  async function ask(options: RequestOptions, body?: string | Buffer) {
    const answer = await driven(call(address, { path: '/acme', ...options }, body as string))
    return { ...answer, atOwner: owner.seen.at(-1) as IncomingMessage, atGate: local.at(-1) as Request }
  }
  return { ask, owner, gate }
}

test.each<[string, (request: Request) => unknown, string[]]>([
  ['nothing', () => undefined, ['Cookie', 'Set-Cookie', 'Authorization', 'X-A', '__proto__', 'constructor']],
  ['a replaced and an added header', assigning({ 'x-user': 'guest', 'x-request-id': '7', host: 'b' }), []],
  ['a deleted header', (request) => delete request.headers.authorization, ['Authorization']],
  ['a new object', (request) => (request.headers = { host: 'b', 'x-user': 'guest' }), ['Cookie']],
  ['the first of repeated lines', assigning({ 'x-a': 'a=1', cookie: 'a=1' }), ['X-A', 'Cookie']],
  ['a list', assigning({ 'set-cookie': ['c=3', 'd=4'] }), ['Set-Cookie']],
  ["the library's header", (request) => delete request.headers['mandate-from-member'], ['Mandate-From-Member']],
])('after middleware has left %s, both see the same headers', async (_, middleware, repeated) => {
  const { ask, gate } = await behindExpress(middleware)
  const { atOwner, atGate } = await ask(lines(...repeated.flatMap((name) => [name, 'a=1', name, '', name, 'b=2'])))
  expect([endToEnd(atOwner), gate.warnings]).toEqual([endToEnd(atGate), []])
})

test.each<[object, string[] | undefined]>([
  [{ 'X-User': 'guest' }, ['guest']],
  [{ 'X-User': 'guest', 'x-user': 'admin' }, ['guest']],
  [{ 'X-User': undefined }, undefined],
  [{ 'x-user': null }, undefined],
  [{ 'x-user': [] }, undefined],
  [{ 'x-user': '' }, ['']],
  [{ 'x-user': 7 }, ['7']],
  [{ 'x-user': false }, ['false']],
  [{ 'x-user': new URL('urn:guest') }, ['urn:guest']],
  [{ 'x-user': ['ann', 'bob'] }, ['ann', 'bob']],
  [{ 'x-user': 'admin' }, ['admin']],
])('%j reaches the owner as %j, whatever `Connection` lists', async (changes, wanted) => {
  const { ask } = await behindExpress(assigning(changes))
  expect((await ask(lines('Connection', 'x-user'))).atOwner.headersDistinct['x-user']).toEqual(wanted)
})

test('unchanged lines keep their spelling, and a line that Node has hidden from the gateway is dropped', async () => {
  const { ask } = await behindExpress(assigning({ 'x-request-id': '7' }))
  const { atOwner } = await ask(lines('X-A', '1', 'X-A', '2', 'Authorization', 'Bearer y'))
  expect([atOwner.rawHeaders.join(), atOwner.headersDistinct.authorization]).toEqual([
    expect.stringContaining('X-A,1,X-A,2'),
    ['Bearer x'],
  ])
})

test("an object is left out with one warning, and does not bring the caller's value back", async () => {
  const { ask, gate } = await behindExpress(assigning({ 'x-user': { id: 1 } }))
  for (const _ of [1, 2]) expect((await ask(lines())).atOwner.headers['x-user']).toBeUndefined()
  expect(gate.warnings).toEqual([expect.stringMatching(/"x-user".*set it to text/)])
})

test.each<(request: Request) => unknown>([
  assigning({ 'x-user': 'a\r\nb' }),
  assigning({ 'x-user': '角' }),
  (request) => Object.assign(request, { headers: new Headers() }),
])('headers that cannot be sent are refused (%#)', async (middleware) => {
  const { ask, owner } = await behindExpress(middleware)
  const { status, body } = await ask(lines())
  expect([status, body, owner.seen]).toEqual([500, expect.stringMatching(/is invalid|must be a plain object/), []])
})

test('middleware cannot change the framing, the route or what belongs to one hop', async () => {
  const ofHop = { 'proxy-authorization': 'x', te: 'trailers', 'http2-settings': 'x', 'mandate-unreachable': 'x' }
  const framing = { 'content-length': '1', 'transfer-encoding': 'chunked', 'mandate-route': 'x' }
  const { ask } = await behindExpress(assigning({ ...ofHop, ...framing }))
  const { body, atOwner } = await ask({ method: 'POST', ...lines('Content-Length', '5') }, 'hello')
  expect([body, atOwner.headers['mandate-route']]).toEqual(['owner:acme:hello', expect.stringMatching(/^1\./)])
  expect(Object.keys(endToEnd(atOwner)).toSorted()).toEqual(['authorization', 'content-length', 'host', 'x-user'])
})

test('a parsed body gets its own length, no encoding, and the type that middleware has set', async () => {
  const { ask } = await behindExpress(assigning({ 'content-type': 'application/json', 'content-length': '1' }))
  const headers = { 'content-type': 'application/x-www-form-urlencoded', 'content-encoding': 'gzip' }
  const { body, atOwner } = await ask({ method: 'POST', headers }, gzipSync('a=1'))
  expect([body, atOwner.headers['content-encoding']]).toEqual(['owner:acme:{"a":"1"}', undefined])
  expect(atOwner.headers).toMatchObject({ 'content-type': 'application/json', 'content-length': '9' })
})

test.each(['/', '/acme'])('the owner gets a rewritten URL and method, with the mount path %s', async (mount) => {
  const { ask } = await behindExpress((request) => {
    request.url = request.url.replace('/me', '/guest').replace('?user=admin', '').replace('/v1', '')
    request.method = 'PUT'
  }, mount)
  const same = ['/acme', '/acme/', '/acme?a=/b', '/acme/?a', '/acme/a%20b', 'http://a/acme/b?c']
  const rewritten = [
    ['/acme/me?a', '/acme/guest?a'],
    ['/acme/b?user=admin', '/acme/b'],
    ['/acme?user=admin', '/acme'],
    ['/v1/acme/b', '/acme/b'],
    ['/v1/acme?a', '/acme?a'],
    ['/v1/acme/', '/acme/'],
  ]
  for (const [path, url = path] of [...same.map((one) => [one]), ...rewritten]) {
    expect((await ask({ path })).atOwner).toMatchObject({ url, method: 'PUT' })
  }
})

test("the owner gets the changes of Fastify's hooks and of its `rewriteUrl`", async () => {
  const { owner } = await ownerAndOther()
  const gate = await gateway('gate')
  const app = fastify({ rewriteUrl: () => '/acme/guest' }).all('/*', async (request, reply) => {
    request.headers['x-user'] = 'guest'
    delete request.headers.authorization
    if (await gate.fleet.forward('acme', request.raw, reply.raw)) void reply.hijack()
  })
  await app.ready()
  await driven(call(`${await listen(app.server)}/acme/me?user=admin`, lines()))
  expect(owner.seen.map((one) => [one.url, endToEnd(one)])).toEqual([['/acme/guest', { host: 'a', 'x-user': 'guest' }]])
})

const replacing = (headers: IncomingMessage['headers']) => async (request: FastifyRequest) => {
  request.headers = headers
}

async function behindFastify(app: FastifyInstance, route: object = {}) {
  const { owner } = await ownerAndOther()
  const gate = await gateway('gate')
  await app.register(async (plugin) => {
    plugin.all('/*', route, async (request, reply) => {
      if (await gate.fleet.forward('acme', request.raw, reply.raw, { body: request.body })) void reply.hijack()
    })
  })
  await app.ready()
  const address = await listen(app.server)
  return async (options: RequestOptions, body?: string) => {
    const answer = await driven(call(address, { path: '/acme', ...options }, body))
    return { ...answer, atOwner: owner.seen.at(-1) as IncomingMessage }
  }
}

test.each([
  ['onRequest', { 'x-user': 'guest', authorization: undefined }],
  ['preHandler', { 'X-User': 'guest', Authorization: undefined }],
] as const)("the owner gets the headers that Fastify's %s has assigned", async (hook, headers) => {
  const ask = await behindFastify(fastify().addHook(hook as 'onRequest', replacing(headers)))
  expect(endToEnd((await ask(lines())).atOwner)).toEqual({ host: 'a', 'x-user': 'guest' })
})

test('the owner gets the headers as a validator of Fastify has converted them', async () => {
  const validatorCompiler = () => () => ({ value: { 'x-user': 7 } })
  const ask = await behindFastify(fastify(), { schema: { headers: {} }, validatorCompiler })
  expect((await ask(lines())).atOwner.headers['x-user']).toBe('7')
})

test('a `rewriteUrl` that only cuts off the start of the path is no mount', async () => {
  const ask = await behindFastify(fastify({ rewriteUrl: ({ url = '' }) => url.replace('/v1', '') }))
  expect((await ask({ path: '/v1/acme/b?c' })).atOwner.url).toBe('/acme/b?c')
})

test("a parsed body is written in the type that Fastify's hook has assigned", async () => {
  const type = { 'content-type': 'application/json' }
  const ask = await behindFastify(fastify().addHook('onRequest', replacing(type)))
  const headers = { 'content-type': 'application/x-www-form-urlencoded' }
  const { body, atOwner } = await ask({ method: 'POST', headers }, '{"a":1}')
  expect([body, atOwner.headers]).toMatchObject(['owner:acme:{"a":1}', type])
})
