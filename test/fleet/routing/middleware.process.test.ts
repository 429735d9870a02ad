/** Middleware that runs before `forward` on one pod only. */
import http, { type IncomingMessage, type RequestOptions } from 'node:http'
import { connect } from 'node:net'
import { duplexPair } from 'node:stream'
import { expect, onTestFinished, test, vi } from 'vitest'
import { useCluster, withOrders } from '../../support/memory.js'
import { call, driven, gateway, ownerAndOther, type Pod } from './http-members.js'

useCluster(withOrders)

const headers = { authorization: 'Bearer x', 'x-role': 'admin' }

function authenticating(pod: Pod): Pod {
  pod.server.prependListener('request', (request: IncomingMessage) => {
    delete request.headers.authorization
    Object.assign(request.headers, { 'x-role': 'guest', 'x-request-id': '7' })
  })
  return pod
}

test("a member sends the caller's headers, because its middleware runs on the owner too", async () => {
  const { owner, other } = await ownerAndOther()
  await driven(call(`${authenticating(other).address}/acme`, { headers }))
  expect([owner.seen, other.warnings]).toMatchObject([[{ headers }], []])
})

test("`headers` replaces the caller's, but not those that frame the body", async () => {
  const { owner } = await ownerAndOther()
  const headersOf = (request: IncomingMessage) => ({ ...request.headers, 'Content-Length': 1, Cookie: undefined })
  const gate = authenticating(await gateway('gate', { headersOf }))
  const sent = { ...headers, cookie: 'a=1', connection: 'x-role', 'content-length': 5 }
  const { body } = await driven(call(`${gate.address}/acme`, { method: 'DELETE', headers: sent }, 'hello'))
  expect(body).toBe('owner:acme:hello')
  const seen = owner.seen[0]?.headers
  expect(seen).toMatchObject({ 'x-role': 'guest', 'x-request-id': '7' })
  expect([seen?.authorization, seen?.cookie, gate.warnings]).toEqual([undefined, undefined, []])
})

test.each([true, null, ['a', 'b'], new Headers(), { 'a b': 'c' }, { a: 'secret\n' }, { a: '角' }, { a: {} }])(
  'bad `headers` are refused, by the owner too, without their values (%#)',
  async (bad) => {
    const { owner } = await ownerAndOther({ headersOf: () => bad as never })
    const { status, body } = await driven(call(`${owner.address}/acme`))
    expect([status, body]).toEqual([
      500,
      expect.stringMatching(/headers must be a plain object|The header .* is invalid: it needs/),
    ])
    expect(body).not.toContain('secret')
  },
)

test("cookies and Vary of both pods reach the caller, and of two cookies with one name the owner's", async () => {
  const { owner, other } = await ownerAndOther()
  other.server.prependListener('request', (_, response) => {
    response.setHeader('set-cookie', ['visitor=1', 'b=gateway']).setHeader('vary', 'Origin, cookie')
    const writeHead = response.writeHead.bind(response)
    const withHook = (status: number, reason: string, given: Record<string, string>): unknown => {
      for (const [name, value] of Object.entries(given)) response.setHeader(name, value)
      response.appendHeader('set-cookie', ['a=late', 'session=late'])
      return writeHead(status, reason)
    }
    Object.assign(response, { writeHead: withHook })
  })
  owner.serve = (_, response) => response.writeHead(200, { 'Set-Cookie': ['a=1', 'b=2'], vary: 'Cookie' }).end()
  expect((await driven(call(`${other.address}/acme`))).headers).toMatchObject({
    'set-cookie': ['visitor=1', 'session=late', 'a=1', 'b=2'],
    vary: 'Cookie, Origin',
  })
})

test.each(['utf8', 'latin1', 'hex'] as const)('a body keeps its bytes after setEncoding(%s)', async (encoding) => {
  const { other } = await ownerAndOther()
  other.server.prependListener('request', (request: IncomingMessage) => request.setEncoding(encoding))
  expect((await driven(call(`${other.address}/acme`, { method: 'POST' }, 'é€'))).body).toBe('owner:acme:é€')
})

test('forwards through an interceptor that connects only once it has the request, as msw and nock do', async () => {
  const { other } = await ownerAndOther()
  const agent = Object.assign(new http.Agent(), {
    createConnection({ host, port }: { host: string; port: number }) {
      const [near, far] = duplexPair()
      far.once('readable', () => far.pipe(connect(port, host)).pipe(far))
      return near
    },
  })
  const intercept = (options: unknown) => new http.ClientRequest({ ...(options as RequestOptions), agent })
  const spy = vi.spyOn(http, 'request').mockImplementation(intercept)
  onTestFinished(() => spy.mockRestore())
  const response = await driven(fetch(`${other.address}/acme`, { method: 'POST', body: 'x' }))
  expect([await response.text(), spy.mock.calls.length]).toEqual(['owner:acme:x', 1])
})
