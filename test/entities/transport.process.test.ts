/** Calls over real sockets: who may call, where a member listens, and what a caller believes. */
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { Socket } from 'node:net'
import { inspect } from 'node:util'
import compression from 'compression'
import express from 'express'
import fastify from 'fastify'
import { describe, expect, onTestFinished, test } from 'vitest'
import { deferred } from '../../src/base/deferred.js'
import { internalsOf } from '../../src/client/internals.js'
import { endpointOf } from '../../src/entities/owner/endpoint.js'
import { enterQueue, leaveQueue } from '../../src/entities/wire/connect-queue.js'
import { httpNetwork } from '../../src/entities/wire/http-network.js'
import { internalsOfFleet } from '../../src/fleet/internals.js'
import { signatureOf } from '../../src/format/fleet/call.js'
import { gracefulShutdown } from '../../src/index.js'
import { call, driven, listen, tenants } from '../fleet/routing/http-members.js'
import { clock, cluster, pause } from '../support/memory.js'
import { Account, defineAccount, leaseMs, processOf, script, useAccounts } from './accounts.js'
import { freeAddress, type HttpMember, httpCaller, httpMember, httpProcess, secret } from './http-accounts.js'

useAccounts()

const newSecret = 'the-second-secret-of-the-tests'
const refusalOf = (promise: Promise<unknown>): Promise<unknown> => driven(promise.catch((error: unknown) => error))
const tokenOf = ({ fleet }: HttpMember): string => internalsOfFleet(fleet).participation.callAccess?.token ?? ''

/** A member whose handler is mounted in a plain server. */
async function mounted(watched = httpProcess('a')) {
  const server = createServer((request, response) => member.handler(request, response))
  const member: HttpMember = await httpMember({ address: await listen(server), secret, listen: false }, watched)
  return { server, member }
}

describe('who may call', () => {
  test('without an address, a process of the same host needs no setting', async () => {
    const { address } = await httpMember({}, httpProcess('pod/é 1'))
    const [carol, large] = [httpCaller().get('carol'), 'é'.repeat(499_999)]
    expect(address).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/)
    expect(await driven(carol.deposit(5))).toBe(5)
    expect(await driven(carol.balance())).toBe(5)
    expect((await driven(carol.echo(large))) === large).toBe(true)
    expect(await refusalOf(carol.withdraw(6))).toMatchObject({ name: 'RangeError', code: 'POOR' })
  })

  test('a process of another host is told to set address, and connects to nothing', async () => {
    const address = await listen(createServer().on('connection', () => (connections += 1)))
    let connections = 0
    const { client } = httpProcess('a')
    endpointOf(internalsOf(client), {
      ...httpNetwork(internalsOf(client)),
      host: 'elsewhere',
      listen: async () => address,
    })
    await driven(Account.serve({ client }))
    const error = await refusalOf(httpCaller().get('carol').deposit(1))
    expect(error).toMatchObject({ code: 'CONFIG', option: 'address', message: expect.stringContaining("'elsewhere'") })
    expect(connections).toBe(0)
  })

  test.each([
    [{ address: 'http://127.0.0.1:1' }, 'secret'],
    [{ address: 'http://127.0.0.1:1', listen: false }, 'secret'],
    [{ secret, listen: false }, 'address'],
    [{ secret, address: 'https://127.0.0.1:1' }, 'address'],
    [{ secret: [] }, 'secret'],
    [{ secret: [secret, 'short'] }, 'secret'],
    [{ secrets: secret }, 'secrets'],
  ])('serve refuses %j', async (options, option) => {
    const error = await refusalOf(Account.serve({ client: processOf('a').client, ...options }))
    expect(error).toMatchObject({ code: 'CONFIG', option })
    expect(inspect(error)).not.toContain(secret)
  })

  test("a member accepts each of its secrets, and refuses any other and its row's token", async () => {
    const member = await httpMember({ address: await freeAddress(), secret: [secret, `${newSecret}\n`] })
    const deposit = (given?: string | string[]) => refusalOf(httpCaller({ secret: given }).get('carol').deposit(1))
    expect(await deposit()).toMatchObject({ code: 'CONFIG', option: 'secret' })
    expect(await deposit([`not-${secret}`, secret])).toMatchObject({ code: 'UNAUTHORIZED' })
    expect(await deposit(tokenOf(member))).toMatchObject({ code: 'UNAUTHORIZED' })
    expect([await deposit(secret), await deposit([newSecret, secret])]).toEqual([1, 2])
  })

  test('no key is sent, logged or listed, and no secret is stored', async () => {
    const seen: unknown[] = []
    const note = (...line: readonly unknown[]): void => void seen.push(line)
    const logger = { debug: note, info: note, warn: note, error: note }
    const { server, member } = await mounted(httpProcess('a', { logger }))
    server.on('request', (request) => note(request.on('data', (chunk) => note(String(chunk))).rawHeaders))
    const { client } = httpProcess('caller', { logger })
    for (const given of [secret, newSecret]) {
      const accounts = httpCaller({ client, secret: given })
      note(accounts, await refusalOf(accounts.get('carol').withdraw(1)), accounts.fleet.health())
    }
    const { fleet } = member
    note(member, await driven(Promise.all([fleet.members(), fleet.describe('carol'), fleet.entities()])))
    const shown = inspect(seen, { depth: 20, maxArrayLength: null })
    const stored = cluster
      .committed('__coordination_fleet')
      .map(({ value }) => String(value))
      .join()
    expect(shown).toContain('mandate-signature')
    expect([secret, newSecret, tokenOf(member)].filter((key) => shown.includes(key))).toEqual([])
    expect([secret, tokenOf(member)].filter((key) => stored.includes(key))).toEqual([tokenOf(member)])
  })
})

describe('the listener', () => {
  test('serves all definitions of a client, and closes with the client', async () => {
    const [Savings, owner] = [defineAccount({ name: 'savings' }), httpProcess('a')]
    const { address } = await httpMember({ secret, address: await freeAddress() }, owner)
    const { client } = httpProcess('caller')
    expect(await refusalOf(Savings.serve({ client: owner.client }))).toMatchObject({ option: 'address' })
    await httpMember({ secret: newSecret, address }, owner, Savings)
    expect(await refusalOf(Account.serve({ client: owner.client, secret, address }))).toMatchObject({ option: 'name' })
    expect(await driven(Account.connect({ client, secret }).get('carol').deposit(1))).toBe(1)
    expect(await driven(Savings.connect({ client, secret: newSecret }).get('carol').deposit(7))).toBe(7)
    await driven(owner.client.close())
    expect(await refusalOf(call(address))).toMatchObject({ code: 'ECONNREFUSED' })
  })

  test('names a port that is in use, and may then take another', async () => {
    const [address, owner] = [await listen(createServer()), httpProcess('a')]
    const error = await refusalOf(Account.serve({ client: owner.client, address, secret }))
    expect(error).toMatchObject({ code: 'CONFIG', option: 'address', message: expect.stringContaining('EADDRINUSE') })
    await httpMember({}, owner)
    expect(await driven(httpCaller().get('carol').deposit(1))).toBe(1)
  })

  test('takes a burst of 3,000 calls, and applies each once', async () => {
    await httpMember()
    const carol = httpCaller().get('carol')
    const balances = await driven(Promise.all(Array.from({ length: 3_000 }, () => carol.deposit(1))))
    expect([new Set(balances).size, await driven(carol.balance())]).toEqual([3_000, 3_000])
  })

  test('responds to the calls in flight during gracefulShutdown, and no method runs twice', async () => {
    const { client } = await httpMember()
    await httpMember({}, httpProcess('b'))
    await clock.advance(3 * leaseMs)
    const [accounts, allBegun] = [httpCaller(), deferred<void>()]
    let runs = 0
    const slow = script(async (state) => {
      if (++runs === tenants.length) allBegun.resolve()
      await allBegun.promise.then(() => pause(300))
      return ++state.balance
    })
    const calls = Promise.all(tenants.map((name) => accounts.get(name).run(slow)))
    await driven(allBegun.promise)
    const stopped = gracefulShutdown({ client, signals: [] })()
    const later = Promise.all(tenants.map((name) => accounts.get(name).deposit(1)))
    const results = await driven(Promise.all([calls, later, stopped]), 5)
    expect(results).toEqual([tenants.map(() => 1), tenants.map(() => 2), { cutRequests: 0, isClean: true }])
    expect(runs).toBe(tenants.length)
  })
})

describe('a mounted handler', () => {
  async function expectBothServed(address: string): Promise<void> {
    const large = 'x'.repeat(500_000)
    expect((await driven(httpCaller({ secret }).get('carol').echo(large))) === large).toBe(true)
    expect((await call(`${address}/own`)).body).toBe('own')
  }

  test.each(['first', 'behind parsers and compression'])('works in Express, %s', async (place) => {
    const app = express()
    const { handler, address } = await httpMember({ address: await listen(createServer(app)), secret, listen: false })
    if (place !== 'first') app.use(compression({ filter: () => true }), express.json(), express.raw(), express.text())
    app.use(handler).get('/own', (_request, response) => void response.send('own'))
    await expectBothServed(address)
  })

  test('works in Fastify', async () => {
    const [app, address] = [fastify({ forceCloseConnections: true }), await freeAddress()]
    const { handler } = await httpMember({ address, secret, listen: false })
    app.addHook('onRequest', (request, reply, done) => void handler(request.raw, reply.raw, done))
    await app.get('/own', () => 'own').listen({ host: '127.0.0.1', port: Number(new URL(address).port) })
    onTestFinished(() => app.close())
    await expectBothServed(address)
  })

  test('says so if a parser has taken the body', async () => {
    const app = express().use(express.raw({ type: () => true }))
    const { handler, address } = await httpMember({ address: await listen(createServer(app)), secret, listen: false })
    app.use(handler)
    const response = await call(
      `${address}/_mandate/accounts/a`,
      { method: 'POST', headers: { 'mandate-signature': 'x' } },
      '{}',
    )
    expect(response).toMatchObject({ status: 500, body: expect.stringContaining('mount the handler before') })
  })
})

describe('a connection', () => {
  test('is opened beside at most 31 others, and one that is cancelled blocks no later one', async () => {
    const connected: number[] = []
    const connects = Array.from({ length: 34 }, (_, at) => () => void connected.push(at))
    for (const connect of connects) enterQueue('origin', connect)
    expect(connected).toHaveLength(32)
    for (const connect of connects.slice(31, 33).reverse()) leaveQueue('origin', connect)
    await clock.advance(0)
    expect(connected.slice(31)).toEqual([31, 33])
  })

  test('is closed by the signal of its call, and not by that of an earlier call', async () => {
    const { server } = await mounted()
    const [carol, earlier, own] = [httpCaller({ secret }).get('carol'), new AbortController(), new AbortController()]
    const closed: Promise<unknown>[] = []
    const sockets: Socket[] = []
    server.on('request', ({ socket }) => sockets.push(socket))
    server.on('request', ({ socket }) => closed.push(new Promise((resolve) => socket.once('close', resolve))))
    await driven(carol.deposit(1, { signal: earlier.signal }))
    await driven(carol.run(script(() => earlier.abort())))
    const before = closed.length
    expect(new Set(sockets).size).toBe(1)
    expect(
      await refusalOf(
        carol.run(
          script(() => own.abort('enough')),
          { signal: own.signal },
        ),
      ),
    ).toBe('enough')
    await closed[before]
  })

  test('that breaks before the response leads to a retry, and to one effect', async () => {
    const { server } = await mounted()
    const breaking = script((state) => {
      server.closeAllConnections()
      return ++state.balance
    })
    expect(await driven(httpCaller({ secret }).get('carol').run(breaking))).toBe(1)
  })
})

describe("a stranger on a dead member's port", () => {
  const forged = JSON.stringify({ version: 0, now: 1, callMs: 1, outcome: 'returned', result: 666 })
  const strangers: Record<string, RequestListener> = {
    'responds 200': (_, response) => response.end(forged),
    'signs with another key': ({ headers }, response) => {
      const signature = signatureOf(newSecret, String(headers['mandate-signature']), Buffer.from(forged))
      response.writeHead(200, { 'mandate-signature': signature }).end(forged)
    },
    'echoes the request': (request, response) => request.pipe(response.writeHead(200, request.headers)),
    'responds 401': (_, response) => response.writeHead(401).end(),
    'refuses the secret as a member does': (_, response) =>
      response.writeHead(401, { 'mandate-refusal': 'signature' }).end(),
    hangs: () => undefined,
    'hangs in its body': (_, response) => response.write('{'),
    'streams for ever': (_, response) => {
      const write = (): boolean => response.write(Buffer.alloc(128 * 1024))
      response.on('drain', write)
      write()
    },
    'speaks no HTTP': ({ socket }) => socket.end('hello\r\n'),
    'switches protocols': ({ socket }) => socket.write('HTTP/1.1 101 OK\r\nconnection: upgrade\r\nupgrade: x\r\n\r\n'),
  }

  test.each(Object.entries(strangers))('that %s is not taken for the owner', async (_, stranger) => {
    const link = cluster.link()
    const { server } = await mounted(httpProcess('a', { kafka: link }))
    const carol = httpCaller({ secret }).get('carol')
    await driven(carol.deposit(1))
    link.cut()
    server.removeAllListeners('request').on('request', stranger)
    const deposit = carol.deposit(2).catch((error: unknown) => error)
    await driven(once(server, 'request'))
    await httpMember({ secret }, httpProcess('b'))
    await clock.advance(leaseMs + 2_000)
    expect(await driven(deposit, 5)).toBe(3)
  })
})
