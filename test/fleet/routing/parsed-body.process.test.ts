/** `forward` after the body parsers of Express and Fastify. The owner's handler must see what a direct request gives it. */
import { once } from 'node:events'
import { createServer, type OutgoingHttpHeaders, request } from 'node:http'
import { buffer, text } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import express, { type ErrorRequestHandler, type RequestHandler } from 'express'
import { fastify } from 'fastify'
import { expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { clock, newClient, useCluster, withOrders } from '../../support/memory.js'
import { driven, listen, nextRequest, ownerAndOther } from './http-members.js'

useCluster(withOrders)

async function joined(memberId: string, address: string): Promise<Fleet> {
  const client = newClient({ memberId })
  const fleet = new Fleet({ client, name: 'tenants', address, placement: 'here' })
  await clock.settle(fleet.join())
  return fleet
}

async function expressPod(memberId: string, parser: RequestHandler): Promise<string> {
  const app = express()
  const address = await listen(createServer(app))
  const fleet = await joined(memberId, address)
  const onError: ErrorRequestHandler = (error, _request, response, _next) => response.status(500).send(String(error))
  app.use(parser, async (incoming, response) => {
    const { body, trailers } = incoming
    if (await fleet.forward(body?.tenant ?? 'acme', incoming, response)) return
    response.json({ memberId, body, trailers, rawBody: Reflect.get(incoming, 'rawBody')?.toString('latin1') })
  })
  app.use(onError)
  return address
}

async function fastifyPod(memberId: string): Promise<string> {
  const app = fastify()
  const address = await listen(app.server)
  const fleet = await joined(memberId, address)
  app.addHook('preHandler', async ({ raw, body }, reply) => {
    if (await fleet.forward('acme', raw, reply.raw, { body })) void reply.hijack()
  })
  app.post('/', ({ body }) => ({ memberId, body }))
  await app.ready()
  return address
}

interface Post {
  readonly type?: string
  readonly body: string | Buffer
  readonly headers?: OutgoingHttpHeaders
  readonly trailers?: Record<string, string>
}

async function post(address: string, { type, body, headers, trailers = {} }: Post): Promise<string> {
  const outgoing = request(address, {
    method: 'POST',
    agent: false,
    headers: { ...(type && { 'content-type': type }), ...headers },
  })
  outgoing.addTrailers(trailers)
  const [response] = await driven(once(outgoing.end(body), 'response'))
  return `${response.statusCode} ${await text(response)}`
}

async function expectAsDirect(pod: (memberId: string) => Promise<string>, sent: Post): Promise<string> {
  const [owner, other] = [await pod('owner'), await pod('other')]
  const direct = await post(owner, sent)
  expect(direct).toMatch(/^200 {"memberId":"owner"/)
  expect(await post(other, sent)).toBe(direct)
  return direct
}

const json = 'application/json'
const form = 'application/x-www-form-urlencoded'
const order = '{ "tenant": "März", "items": [1, null, {"a": "角"}] }'
const chunked = { 'transfer-encoding': 'chunked' }
const gzip = { 'content-encoding': 'gzip' }
const [flat, nested] = [express.urlencoded(), express.urlencoded({ extended: true })]
const anyText = express.text({ type: '*/*' })

test.each<[string, RequestHandler, Post]>([
  ['JSON that names the entity', express.json(), { type: json, body: order }],
  ['large JSON', express.json({ limit: '9mb' }), { type: json, body: JSON.stringify(['é'.repeat(1e6)]) }],
  ['a JSON type of a vendor', express.json({ type: '*/*' }), { type: 'application/vnd.api+json; a=b', body: order }],
  ['JSON in chunks', express.json(), { type: json, body: order, headers: chunked }],
  ['JSON with trailers', express.json(), { type: json, body: order, headers: chunked, trailers: { sum: '7' } }],
  ['JSON with Expect', express.json(), { type: json, body: order, headers: { expect: '100-continue' } }],
  ['JSON in gzip', express.json(), { type: json, body: gzipSync(order), headers: gzip }],
  ['JSON in UTF-16', express.json(), { type: `${json}; charset="UTF-16LE"`, body: Buffer.from(order, 'utf16le') }],
  ['a JSON string', express.json({ strict: false }), { type: json, body: '"{}"' }],
  ['a JSON null', express.json({ strict: false }), { type: json, body: 'null' }],
  ['JSON that was read as text', anyText, { type: json, body: order }],
  ['an empty body', express.json(), { type: json, body: '' }],
  ['an empty body in chunks', anyText, { type: json, body: '', headers: chunked }],
  ['a flat form', flat, { type: form, body: 'tenant=a+%26%C3%A4&b=1&b=2&c[d]=&e' }],
  ['a nested form', nested, { type: form, body: 'a[]=1&b[c][]=2&b[c][]=3&d[0][e]=4&d[1][e]=5' }],
  ['a form in Latin-1', flat, { type: `${form}; charset=iso-8859-1`, body: 'a=%E4' }],
  ['text in Latin-1', anyText, { type: 'text/plain; charset=latin1', body: Buffer.from('März', 'latin1') }],
  ['bytes', express.raw(), { type: 'application/octet-stream', body: gzipSync(Buffer.of(0, 255)), headers: gzip }],
  ['a body that the parser skips', express.json(), { type: 'multipart/form-data; boundary=a', body: '--a--' }],
])('Express: %s', async (_, parser, sent) => {
  await expectAsDirect((memberId) => expressPod(memberId, parser), sent)
})

test.each([false, true])('`rawBody`, as NestJS sets it, keeps each byte (gzip: %s)', async (isZipped) => {
  const parser = express.json({ verify: (incoming, _, rawBody) => Object.assign(incoming, { rawBody }) })
  const body = '[ 9007199254740993 ]'
  const sent = isZipped ? { type: json, body: gzipSync(body), headers: gzip } : { type: json, body }
  expect(await expectAsDirect((memberId) => expressPod(memberId, parser), sent)).toContain(body)
})

test.each<Post>([
  { type: json, body: order },
  { type: json, body: '"{}"', headers: chunked },
  { type: json, body: 'false' },
  { type: 'text/plain', body: 'März' },
  { body: '' },
])('Fastify: $body', async (sent) => {
  await expectAsDirect(fastifyPod, sent)
})

const parsingTo =
  (body: unknown): RequestHandler =>
  (incoming, _, next) =>
    void buffer(incoming).then(() => next(void Object.assign(incoming, { body })))
const stillReading: RequestHandler = (incoming, _, next) => next(void Object.assign(incoming.resume(), { body: {} }))

test.each<[RegExp, RequestHandler, Post]>([
  [/as "multipart\/form-data"/, parsingTo({ a: '1' }), { type: 'multipart/form-data; boundary=a', body: '--a--' }],
  [/JSON.stringify/, parsingTo({ a: 1n }), { type: json, body: order }],
  [/a field of the form/, parsingTo({ a: new Date() }), { type: form, body: 'a=1' }],
  [/request.body is not set/, parsingTo(undefined), { type: json, body: order }],
  [/may be the JSON text/, anyText, { type: json, body: order, headers: chunked }],
  [/still reading/, stillReading, { type: json, body: order }],
])('a body that cannot be rebuilt is refused by a single process too: %s', async (why, parser, sent) => {
  const response = await post(await expressPod('owner', parser), sent)
  expect(response).toMatch(why)
  expect(response).toMatch(/^500 .*before any body parser, or give it the option body/)
})

test('an owner that responds early still gets all of a large `body`', async () => {
  const { owner, other } = await ownerAndOther()
  const body = Buffer.alloc(32 << 20)
  const server = createServer((incoming, response) => void other.fleet.forward('acme', incoming, response, { body }))
  const received = nextRequest(owner).then(async ({ incoming, response }) => {
    let bytes = 0
    for await (const chunk of incoming) {
      bytes += chunk.length
      if (bytes < 1 << 20 || response.headersSent) continue
      response.writeHead(202).end()
      await answer
    }
    return bytes
  })
  const answer = post(`${await listen(server)}/acme`, { body: 'x' })
  expect([await answer, await received]).toEqual(['202 ', body.length])
})
