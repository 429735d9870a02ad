/** `Fleet.fetch` of a process that never joins. */

import { getEventListeners } from 'node:events'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, onTestFinished, test, vi } from 'vitest'
import { httpErrorOf } from '../../../src/index.js'
import { clock, useCluster, withOrders } from '../../support/memory.js'
import { driven, gateway, leaseMs, member, nextRequest, ownerAndOther, stopListening, tenants } from './http-members.js'

useCluster(withOrders)

const stage = async () => ({ ...(await ownerAndOther()), fleet: (await gateway('gate')).fleet })
const notSent = { code: 'TRANSPORT', retriable: true }
const unknown = { code: 'TRANSPORT', retriable: false, message: expect.stringContaining('outcome is unknown') }

test('goes straight to the owner with all headers, and streams the response until the signal aborts', async () => {
  const { owner, other, fleet } = await stage()
  const headers = { 'idempotency-key': 'k1', cookie: 'a=1', accept: 'text/event-stream' }
  const stop = new AbortController()
  const answer = fleet.fetch('acme', '/acme', { method: 'POST', headers, signal: stop.signal })
  const { incoming, response } = await driven(nextRequest(owner))
  expect([incoming.headers, other.seen]).toMatchObject([headers, []])
  response.flushHeaders()
  const reader = (await answer).body?.getReader()
  for (const event of '12345') {
    response.write(event)
    expect(new TextDecoder().decode((await reader?.read())?.value)).toBe(event)
  }
  stop.abort(new Error('enough'))
  await expect(reader?.read()).rejects.toThrow('enough')
})

test('does not repeat a request that broke off', async () => {
  const { owner, fleet } = await stage()
  owner.serve = (_, response) => response.destroy()
  const broken = driven(fleet.fetch('acme', '/acme', { method: 'POST', body: 'x' }))
  await expect(broken).rejects.toMatchObject(unknown)
  expect(await broken.catch(httpErrorOf)).toEqual({ status: 502, headers: {} })
  expect(owner.seen).toHaveLength(1)
})

test.each([{ method: 'POST', body: 'x' }, { method: 'POST' }, { method: 'GET' }])(
  'sends %j once if the response is 421',
  async (init) => {
    const { owner, fleet } = await stage()
    owner.serve = (_, response) => response.writeHead(421, { 'set-cookie': ['a=1', 'b=2'] }).end('not here')
    const response = await driven(fleet.fetch('acme', '/acme', init))
    expect(response).toMatchObject({ status: 421, statusText: 'Misdirected Request', url: `${owner.address}/acme` })
    expect([response.clone().status, response.headers.getSetCookie()]).toEqual([421, ['a=1', 'b=2']])
    expect([await response.text(), owner.seen.length]).toEqual(['not here', 1])
  },
)

test("outlasts the global fetch's time limits, and keeps those of a given dispatcher", async () => {
  const { owner, fleet } = await stage()
  await driven(fleet.fetch('acme', '/acme'))
  const keys = [2, 1].map((generation) => Symbol.for(`undici.globalDispatcher.${generation}`))
  const key = keys.find((candidate) => candidate in globalThis) ?? ''
  const usual = Reflect.get(globalThis, key)
  // One millisecond stands for the default of 300 s.
  const dispatcher = new usual.constructor({ headersTimeout: 1, bodyTimeout: 1 })
  for (const name of keys.filter((candidate) => Reflect.get(globalThis, candidate) === usual)) {
    Reflect.set(globalThis, name, dispatcher)
    onTestFinished(() => void Reflect.set(globalThis, name, usual))
  }
  const slow = fleet.fetch('acme', '/acme')
  const { response } = await driven(nextRequest(owner))
  await expect(driven(fleet.fetch('acme', '/acme', { dispatcher }))).rejects.toThrow('Headers Timeout')
  response.write('la')
  const body = (await slow).text()
  await expect(driven(fetch(`${owner.address}/acme`))).rejects.toMatchObject({ cause: { name: 'HeadersTimeoutError' } })
  response.end('te')
  expect(await body).toBe('late')
})

test.each(['refusal', 'new AggregateError([refusal])'])('knows %s from outside a sandbox as unsent', async (cause) => {
  const { fleet } = await stage()
  const error: unknown = runInNewContext(`
    const refusal = Object.assign(new Error('refused'), { syscall: 'connect' })
    new TypeError('fetch failed', { cause: ${cause} })`)
  const spy = vi.spyOn(globalThis, 'fetch').mockRejectedValue(error)
  onTestFinished(() => spy.mockRestore())
  await expect(driven(fleet.fetch('acme', '/acme'))).rejects.toMatchObject(notSent)
})

test("works in a sandbox that hides the global dispatcher, as Jest's does", async () => {
  const { fleet } = await stage()
  const { get } = Reflect
  const isHidden = (key: PropertyKey): boolean => String(key).includes('undici.globalDispatcher')
  const spy = vi.spyOn(Reflect, 'get').mockImplementation((...args) => (isHidden(args[1]) ? undefined : get(...args)))
  onTestFinished(() => spy.mockRestore())
  expect(await (await driven(fleet.fetch('acme', '/acme'))).text()).toBe('owner:acme:')
})

test.each([
  { what: "undici's RetryAgent", connects: true, syscall: 'connect', isMockActive: false, wanted: notSent },
  { what: "undici's MockAgent", connects: false, syscall: 'read', isMockActive: true, wanted: unknown },
])('judges a failure by its cause behind a dispatcher like $what', async ({ connects, syscall, wanted, ...rest }) => {
  const { fleet } = await stage()
  function dispatch(_: object, handler: Record<string, ((...args: unknown[]) => void) | undefined>): boolean {
    const error = Object.assign(new Error('failed'), { syscall })
    const abort = (): undefined => undefined
    if (connects && handler.onRequestStart !== undefined) handler.onRequestStart({ abort })
    else if (connects) handler.onConnect?.(abort)
    if (handler.onResponseError === undefined) handler.onError?.(error)
    else handler.onResponseError(undefined, error)
    return true
  }
  const dispatcher = { dispatch, isMockActive: rest.isMockActive } as never
  await expect(driven(fleet.fetch('acme', '/acme', { dispatcher }))).rejects.toMatchObject(wanted)
})

test('fails as retriable while the owner accepts no connection, and gives vacant entities to others', async () => {
  const { owner, fleet } = await stage()
  stopListening(owner.server)
  await expect(driven(fleet.fetch('acme', '/acme'))).rejects.toMatchObject(notSent)
  await expect(driven(fleet.fetch('acme', '/acme', { redirect: 'follow' }))).rejects.toMatchObject(notSent)
  const stream = { method: 'POST', body: new Blob(['x']).stream(), duplex: 'half' } as const
  await expect(driven(fleet.fetch('acme', '/acme', stream))).rejects.toThrow('a stream cannot be resent')
  const bodies = tenants.map(async (name) =>
    (await fleet.fetch(name, `/${name}`, { method: 'POST', body: 'x' })).text(),
  )
  expect(await driven(Promise.all(bodies))).toEqual(tenants.map((name) => `other:${name}:x`))
})

test('names the address that refuses, be it the own one or that of the owner, for an owned or a vacant entity', async () => {
  const owner = await member('owner')
  await (await clock.settle(owner.fleet.open('acme'))).close()
  const gate = await gateway('gate')
  stopListening(owner.server)
  const refusal = `'owner' accepts no connection at ${owner.address}: connect ECONNREFUSED`
  for (const { fleet, warnings } of [owner, gate]) {
    for (const entity of ['acme', 'vacant']) {
      for (const init of [{}, { method: 'POST', body: new Blob(['x']).stream(), duplex: 'half' } as const]) {
        const error = await driven(fleet.fetch(entity, '/', init)).catch((thrown: unknown) => thrown)
        expect(error).toMatchObject({ ...notSent, cause: { code: 'ECONNREFUSED' } })
        expect(String(error)).toContain(refusal)
        expect(String(error)).not.toContain('handed over')
      }
    }
    expect(warnings).toEqual([expect.stringContaining(refusal)])
  }
})

test('names each refusal of a host with several addresses, and warns of each member', async () => {
  const { fleet, warnings } = await gateway('gate')
  for (const name of ['a', 'b']) await member(name)
  const errors = ['::1', '127.0.0.1'].map((ip) => Object.assign(new Error(`refused by ${ip}`), { syscall: 'connect' }))
  const spy = vi.spyOn(globalThis, 'fetch').mockRejectedValue(new TypeError('', { cause: new AggregateError(errors) }))
  onTestFinished(() => spy.mockRestore())
  const both = 'refused by ::1; refused by 127.0.0.1'
  await expect(driven(fleet.fetch('acme', '/'))).rejects.toThrow(both)
  expect(warnings).toEqual([expect.stringContaining(both), expect.stringContaining(both)])
})

test("does not take a failure behind the owner's redirect for a request that was never sent", async () => {
  const { owner, other, fleet } = await stage()
  stopListening(other.server)
  owner.serve = (_, response) => response.writeHead(303, { location: other.address }).end()
  expect((await driven(fleet.fetch('acme', '/acme'))).status).toBe(303)
  await expect(driven(fleet.fetch('acme', '/acme', { redirect: 'follow' }))).rejects.toMatchObject(unknown)
})

test('gives up a frozen owner with its lease, and sends it nothing more', async () => {
  const owner = await member('owner')
  const { fleet } = await gateway('gate')
  const stuck = fleet.fetch('acme', '/acme').catch((error: unknown) => error)
  await driven(nextRequest(owner))
  owner.link.cut()
  await clock.advance(leaseMs + 1_000)
  expect(await stuck).toMatchObject(unknown)
  await expect(fleet.fetch('acme', '/acme')).rejects.toMatchObject(notSent)
  expect(owner.seen).toHaveLength(1)
})

test('cuts off the response of an owner that freezes in the middle of it', async () => {
  const { owner, fleet } = await stage()
  owner.serve = (_, response) => response.write('half')
  const response = await driven(fleet.fetch('acme', '/acme'))
  const body = response.text().catch((error: unknown) => error)
  // The gateway sees a renewal, so the lease ends for it when it does for the members.
  await clock.advance(leaseMs)
  owner.link.cut()
  await clock.advance(leaseMs + 1_000)
  expect(await body).toBeInstanceOf(Error)
})

test.each(['GET', 'HEAD'])(
  "lets go of the caller's signal when the response to a %s is dropped unread",
  async (method) => {
    const { fleet } = await stage()
    const { signal } = new AbortController()
    await driven(fleet.fetch('acme', '/acme', { method, signal }).then(() => undefined))
    setFlagsFromString('--expose-gc')
    const isUnlinked = (): void => {
      runInNewContext('gc()')
      expect(getEventListeners(signal, 'abort')).toEqual([])
    }
    await vi.waitFor(isUnlinked, 60_000)
  },
)

test('refuses bad arguments before any request', async () => {
  const { owner, other, fleet } = await stage()
  await expect(fleet.fetch('acme', other.address)).rejects.toMatchObject({ code: 'CONFIG', option: 'path' })
  await expect(fleet.fetch('x'.repeat(300), '/')).rejects.toThrow('241')
  await expect(driven(fleet.fetch('acme', '/', { body: 'for a GET' }))).rejects.toThrow(TypeError)
  await expect(driven(fleet.fetch('acme', '/', { headers: { upgrade: 'x' } }))).rejects.toThrow(TypeError)
  expect([...owner.seen, ...other.seen]).toEqual([])
})
