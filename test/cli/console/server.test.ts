/** The console over HTTP with a stand-in for its client: responses, access and the event stream. */

import { once } from 'node:events'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { request } from 'node:http'
import { connect } from 'node:net'
import { afterEach, describe, expect, test } from 'vitest'
import type { Runtime } from '../../../src/base/runtime.js'
import { nextLoopIteration, sleep } from '../../../src/base/runtime.js'
import { mayCall } from '../../../src/cli/console/host-check.js'
import { startConsole } from '../../../src/cli/console/server.js'
import { ManualClock } from '../../../src/testing/clock.js'
import { away, awayText, closed, FakeClient, pastTerm } from './fake-client.js'

const hostile = '<img src=x onerror=alert(1)>'

const undo: (() => Promise<unknown>)[] = []
afterEach(async () => {
  for (const step of undo.splice(0).reverse()) await step()
})

async function start(
  options: {
    readonly client?: FakeClient
    readonly host?: string
    readonly allowedHosts?: readonly string[]
    readonly runtime?: Runtime
  } = {},
) {
  const { client = new FakeClient(), host = '127.0.0.1', ...rest } = options
  const stop = new AbortController()
  const running = await startConsole({ client, host, port: 0, signal: stop.signal, ...rest })
  undo.push(async () => {
    stop.abort()
    await running.closed
  })
  return { ...running, client, stop }
}

interface Answer {
  readonly status: number | undefined
  readonly headers: IncomingHttpHeaders
  readonly text: string
}

/** Unlike `fetch`, it sends path and Host as they are. */
async function ask(
  url: string,
  path: string,
  options: { readonly method?: string; readonly host?: string } = {},
): Promise<Answer> {
  const { response } = await open(url, path, options)
  let text = ''
  for await (const chunk of response) text += chunk
  return { status: response.statusCode, headers: response.headers, text }
}

function open(url: string, path: string, { method = 'GET', host }: { method?: string; host?: string } = {}) {
  const { hostname, port } = new URL(url)
  return new Promise<{ response: IncomingMessage; drop(): void }>((resolve, reject) => {
    const headers = host === undefined ? {} : { host }
    const asked = request({ hostname: hostname.replace(/[[\]]/g, ''), port, path, method, headers }, (response) => {
      response.setEncoding('utf8')
      resolve({ response, drop: () => asked.destroy() })
    })
    asked.on('error', reject)
    asked.end()
  })
}

async function json(url: string, path: string): Promise<Readonly<Record<string, unknown>>> {
  return JSON.parse((await ask(url, path)).text)
}

interface StreamEvent {
  readonly event: string
  readonly data: Readonly<Record<string, unknown>>
}

/** The events of a stream. A test waits for the next one that it wants. */
class Events {
  readonly all: StreamEvent[] = []
  readonly ended: Promise<void>
  readonly drop: () => void
  #wake: () => void = () => undefined

  private constructor(response: IncomingMessage, drop: () => void) {
    this.drop = drop
    this.ended = this.#read(response)
  }

  static async open(url: string): Promise<Events> {
    const { response, drop } = await open(url, '/api/events')
    expect(response.headers['content-type']).toBe('text/event-stream')
    undo.push(async () => drop())
    return new Events(response, drop)
  }

  async next(fits: (event: StreamEvent) => boolean): Promise<StreamEvent> {
    for (;;) {
      const index = this.all.findIndex(fits)
      const found = this.all[index]
      if (found !== undefined) {
        this.all.splice(0, index + 1)
        return found
      }
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
  }

  named(event: string): Promise<StreamEvent> {
    return this.next((one) => one.event === event)
  }

  /** The next status of a role. */
  async role(role: string): Promise<Readonly<Record<string, unknown>>> {
    const { data } = await this.next(({ event, data: told }) => event === 'roles' && find(told, role) !== undefined)
    return find(data, role) ?? {}
  }

  async #read(response: IncomingMessage): Promise<void> {
    let rest = ''
    try {
      for await (const chunk of response) {
        const blocks = `${rest}${chunk}`.split('\n\n')
        rest = blocks.pop() ?? ''
        for (const block of blocks) {
          const parts = /^event: (.*)\ndata: (.*)$/.exec(block)
          if (parts !== null) this.all.push({ event: parts[1] ?? '', data: JSON.parse(parts[2] ?? '') })
        }
        this.#wake()
      }
    } catch {
      // The test has closed the connection.
    }
  }
}

function find(data: StreamEvent['data'], role: string): Readonly<Record<string, unknown>> | undefined {
  const roles = data.roles as readonly Readonly<Record<string, unknown>>[]
  return roles.find((one) => one.role === role)
}

describe('the console responds', () => {
  test('the roles as JSON, the schema version first and 64-bit numbers as text', async () => {
    const { url, client } = await start()
    client.setUntold('orders', { term: 2 ** 53, token: '9007199254740993:7' })
    client.setUntold('billing', { roster: [] })
    const { text, headers } = await ask(url, '/api/roles')
    expect(headers['content-type']).toBe('application/json; charset=utf-8')
    expect(text).toMatch(/^\{"schemaVersion":1,/)
    expect(JSON.parse(text)).toMatchObject({
      startedAt: expect.any(Number),
      cluster: { state: 'reachable', heardAt: expect.any(Number) },
      roles: [
        { role: 'billing', findings: [{ code: 'no-standby', severity: 'warning' }] },
        { role: 'orders', state: 'held', term: '9007199254740992', token: '9007199254740993:7', roster: [{ rank: 0 }] },
      ],
    })
  })

  test('one role with its past', async () => {
    const { url, client } = await start()
    client.setUntold('orders')
    client.histories.set('orders', [pastTerm({ holder: 'node-z', term: 3n, ending: 'vacated', endedAt: 4_000n })])
    const told = await json(url, '/api/roles/orders')
    expect(told).toMatchObject({
      schemaVersion: 1,
      role: 'orders',
      history: { terms: [{ holder: 'node-z', term: '3', beganAt: '1000', ending: 'vacated', endedAt: '4000' }] },
    })
  })

  test.each([hostile, '..', '.', 'a/b', 'a?b=c&d#e', '100%', 'größe', ' ', '"\'`'])(
    'for a role named %j',
    async (role) => {
      const { url, client } = await start()
      client.setUntold(role)
      const name = encodeURIComponent(role)
      for (const path of [`/api/roles/${name}`, `/api/roles?role=${name}`]) {
        expect(await json(url, path)).toMatchObject({ role, state: 'held' })
      }
    },
  )

  test('for a role with a question mark that was left as it is, and not for another one', async () => {
    const { url, client } = await start()
    client.setUntold('a')
    client.setUntold('a?b')
    expect(await json(url, '/api/roles?role=a?b')).toMatchObject({ role: 'a?b' })
  })

  test('that it knows no such role, and that a name is malformed', async () => {
    const { url } = await start()
    expect(await ask(url, '/api/roles/nobody')).toMatchObject({ status: 404 })
    expect(await ask(url, '/api/roles/%ff')).toMatchObject({ status: 400 })
    expect(await ask(url, '/api/roles?role=%')).toMatchObject({ status: 400 })
    expect(await ask(url, '/console.js')).toMatchObject({ status: 404 })
    expect(await ask(url, '/../server.ts')).toMatchObject({ status: 404 })
  })

  test('what it knows while the cluster is away, and since when', async () => {
    const runtime = new ManualClock()
    const { url, client } = await start({ runtime })
    client.setUntold('orders')
    const { cluster } = await json(url, '/api/roles')
    client.outage = away
    await runtime.advance(2_000)
    expect(await json(url, '/api/roles')).toMatchObject({
      cluster: { ...(cluster as object), state: 'away', problem: awayText },
      roles: [{ role: 'orders' }],
    })
    expect(await json(url, '/api/roles/orders')).toMatchObject({ history: { problem: awayText, terms: [{}] } })
    client.outage = undefined
    expect(await json(url, '/api/roles')).toMatchObject({ cluster: { state: 'reachable' } })
  })

  test('that nobody can say who holds a role whose lease expired while the cluster was away', async () => {
    const runtime = new ManualClock()
    const { url, client } = await start({ runtime })
    client.setUntold('orders', { expiresInMs: 25_000 })
    client.setUntold('free', { state: 'vacant', roster: [] })
    await json(url, '/api/roles')
    client.outage = away
    await runtime.advance(24_000)
    const states = async (): Promise<unknown> => {
      const { roles } = await json(url, '/api/roles')
      return (roles as readonly { readonly state: string }[]).map(({ state }) => state)
    }
    expect(await states(), 'a vacant role may be led by now').toEqual(['unknown', 'held'])
    expect(await json(url, '/api/roles/orders')).toMatchObject({ leader: 'node-a', lease: { expiresInMs: 1_000 } })
    await runtime.advance(1_000)
    expect(await states()).toEqual(['unknown', 'unknown'])
    const orders = await json(url, '/api/roles/orders')
    expect(orders).toMatchObject({ holder: 'node-a', authority: 'unknown', current: false, findings: [] })
    expect(orders).not.toHaveProperty('leader')
    expect(orders.lease).not.toHaveProperty('expiresInMs')
    client.outage = undefined
    expect(await states()).toEqual(['vacant', 'held'])
  })

  test('health by status and body', async () => {
    const { url, client } = await start()
    expect(await ask(url, '/healthz')).toMatchObject({ status: 200, text: expect.stringContaining('"isHealthy":true') })
    client.isHealthy = false
    expect(await ask(url, '/healthz')).toMatchObject({
      status: 503,
      text: expect.stringContaining('"isHealthy":false'),
    })
  })

  test('probes at once by what is known, and has the cluster asked for the next ones', async () => {
    const runtime = new ManualClock()
    const { url, client } = await start({ runtime })
    const probe = async (): Promise<unknown> => {
      const { cluster } = await json(url, '/healthz')
      await nextLoopIteration()
      return cluster
    }
    expect(await probe()).toMatchObject({ state: 'starting' })
    expect(await probe()).toMatchObject({ state: 'reachable' })
    const list = client.roles
    client.roles = async () => {
      client.listed += 1
      await sleep(runtime, 10_000)
      throw away
    }
    await runtime.advance(2_000)
    await Promise.all(Array.from({ length: 20 }, probe))
    expect(client.listed).toBe(2)
    await runtime.advance(4_000)
    expect(await probe()).toMatchObject({ state: 'away', problem: 'no answer for 4 s' })
    await runtime.advance(6_000)
    client.roles = list
    expect(await probe()).toMatchObject({ state: 'away', problem: awayText })
    expect(await probe()).toMatchObject({ state: 'reachable' })
    await runtime.advance(60_000)
    expect(client.listed, 'nothing is asked while nobody probes').toBe(3)
  })

  test('one role within 10 s while the cluster is silent', async () => {
    const runtime = new ManualClock()
    const { url, client } = await start({ runtime })
    client.set('orders')
    await json(url, '/api/roles')
    await runtime.advance(2_000)
    client.roles = async () => {
      await sleep(runtime, 10_000)
      throw away
    }
    client.read = 0
    client.history = async () => {
      client.read += 1
      await sleep(runtime, 30_000)
      throw away
    }
    const told = json(url, '/api/roles/orders')
    while (client.read === 0) await nextLoopIteration()
    await runtime.advance(10_000)
    expect(await told).toMatchObject({
      role: 'orders',
      cluster: { state: 'away' },
      history: { problem: expect.stringContaining('10 s'), terms: [{ holder: 'node-a' }] },
    })
  })

  test('a past that takes long to read to whoever asks again, by one reading', async () => {
    const runtime = new ManualClock()
    const { url, client } = await start({ runtime })
    client.setUntold('orders')
    client.read = 0
    client.history = async () => {
      client.read += 1
      await sleep(runtime, 29_000)
      return [pastTerm({ holder: 'node-z' })]
    }
    const early = json(url, '/api/roles/orders')
    while (client.read === 0) await nextLoopIteration()
    await runtime.advance(10_000)
    expect(await early).toMatchObject({ history: { problem: expect.stringContaining('try again') } })
    await runtime.advance(25_000)
    const { history } = await json(url, '/api/roles/orders')
    expect(history).toMatchObject({ terms: [{ holder: 'node-z' }] })
    expect(history).not.toHaveProperty('problem')
    expect(client.read).toBe(1)
  })

  test('programs that ask often from one list every two seconds', async () => {
    const runtime = new ManualClock()
    const { url, client } = await start({ runtime })
    await Promise.all(Array.from({ length: 20 }, () => json(url, '/api/roles')))
    await json(url, '/api/roles')
    expect(client.listed).toBe(1)
    await runtime.advance(2_000)
    await json(url, '/api/roles')
    expect(client.listed).toBe(2)
  })

  test('a past that was read lately without reading it again, and few at a time', async () => {
    const runtime = new ManualClock()
    const { url, client } = await start({ runtime })
    const roles = ['a', 'b', 'c']
    for (const role of roles) client.setUntold(role)
    await json(url, '/api/roles')
    let answer: () => void = () => undefined
    const held = new Promise<void>((resolve) => {
      answer = resolve
    })
    client.read = 0
    client.history = async () => {
      client.read += 1
      await held
      return []
    }
    const first = ['a', 'b', 'a'].map((role) => json(url, `/api/roles/${role}`))
    while (client.read < 2) await nextLoopIteration()
    expect(await json(url, '/api/roles/c')).toMatchObject({
      history: { problem: expect.stringContaining('try again') },
    })
    answer()
    await Promise.all(first)
    await json(url, '/api/roles/a')
    expect(client.read).toBe(2)
    await runtime.advance(30_000)
    await json(url, '/api/roles/a')
    expect(client.read).toBe(3)
  })
})

describe('the console keeps safe', () => {
  test('with 200 connections at most: one more is closed, and there is room again when one goes', async () => {
    const { url } = await start()
    const { hostname, port } = new URL(url)
    const sockets = Array.from({ length: 200 }, () => connect(Number(port), hostname))
    undo.push(async () => void sockets.map((socket) => socket.destroy()))
    await Promise.all(sockets.map((socket) => once(socket, 'connect')))
    await expect(ask(url, '/healthz')).rejects.toMatchObject({ code: 'ECONNRESET' })
    sockets[0]?.destroy()
    const status = (): Promise<unknown> => ask(url, '/healthz').then((response) => response.status, String)
    await expect.poll(status, { timeout: 120_000 }).toBe(200)
  })

  test('every response with a policy that lets no stranger in', async () => {
    const { url } = await start()
    const responses = await Promise.all([
      ask(url, '/'),
      ask(url, '/main.js'),
      ask(url, '/api/roles'),
      ask(url, '/nothing'),
      ask(url, '/', { method: 'POST' }),
      ask(url, '/', { host: 'evil.example' }),
    ])
    for (const { headers } of responses) {
      expect(headers['content-security-policy']).toContain("default-src 'self';")
      expect(headers['content-security-policy']).toContain("frame-ancestors 'none'")
      expect(headers['content-security-policy']).not.toContain('unsafe')
      expect(headers['x-content-type-options']).toBe('nosniff')
      expect(headers['cache-control']).toBe('no-store')
      expect(headers['access-control-allow-origin']).toBeUndefined()
    }
    expect(responses.map(({ status }) => status)).toEqual([200, 200, 200, 404, 405, 421])
  })

  test('only by reading', async () => {
    const { url } = await start()
    for (const method of ['POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS']) {
      expect(await ask(url, '/api/roles', { method })).toMatchObject({ status: 405, headers: { allow: 'GET, HEAD' } })
    }
    for (const path of ['/', '/api/roles', '/api/events', '/healthz']) {
      expect(await ask(url, path, { method: 'HEAD' })).toMatchObject({ status: 200, text: '' })
    }
  })

  test('a page without anything inline', async () => {
    const { url } = await start()
    const { text, headers } = await ask(url, '/?role=orders')
    expect(headers['content-type']).toBe('text/html; charset=utf-8')
    expect(text).not.toMatch(/<style|style=|<script(?![^>]*src=)|javascript:|\son\w+=/i)
  })

  test.each([
    ['127.0.0.1:9', true],
    ['localhost', true],
    ['LocalHost:80', true],
    ['[::1]:9', true],
    ['10.1.2.3:9', true],
    ['console.internal:9', true],
    ['console.Internal', true],
    ['console.internal.', true],
    // No browser leaves the host out, and DNS rebinding needs one.
    ['', true],
    [undefined, true],
    ['evil.example', false],
    ['localhost.evil.example', false],
    ['127.0.0.1.evil.example', false],
    ['127.0.0.1@evil.example', false],
    ['[::1', false],
  ])('called as %s: %s', (header, wanted) => {
    expect(mayCall(header, ['console.internal'])).toBe(wanted)
  })

  test('from names that it was not told of, and says how to allow one', async () => {
    const { url, client } = await start({ host: 'localhost', allowedHosts: ['Proxy.example:8443'] })
    expect(await ask(url, '/api/roles', { host: 'proxy.example' })).toMatchObject({ status: 200 })
    expect(await ask(url, '/api/roles', { host: 'Evil.example:80' })).toMatchObject({
      status: 421,
      text: expect.stringContaining(
        'does not accept requests for the host \\"evil.example\\"; allow it with --allow-host',
      ),
    })
    // Load balancers probe by the name of a service.
    const health = { status: 200, text: '{"schemaVersion":1,"isHealthy":true}\n' }
    expect(await ask(url, '/healthz', { host: 'console.default.svc' })).toMatchObject(health)
    client.isHealthy = false
    expect(await ask(url, '/healthz', { host: 'console.default.svc' })).toMatchObject({ status: 503 })
  })

  test('for a probe that speaks HTTP/1.0 and names no host', async () => {
    const { url } = await start()
    const socket = connect(Number(new URL(url).port), '127.0.0.1')
    undo.push(async () => socket.destroy())
    socket.write('GET /healthz HTTP/1.0\r\n\r\n')
    const [response]: Buffer[] = await once(socket, 'data')
    expect(String(response)).toMatch(/^HTTP\/1\.1 200 /)
  })
})

describe('a stream', () => {
  test('tells everything at first, then what changes', async () => {
    const { url, client } = await start()
    for (let index = 0; index < 600; index++) client.set(`role-${index}`)
    await nextLoopIteration()
    const events = await Events.open(url)
    await events.named('begin')
    const roles = new Set<unknown>()
    for (;;) {
      const { event, data } = await events.next(({ event: name }) => name === 'roles' || name === 'complete')
      if (event === 'complete') break
      const told = data.roles as readonly { readonly role: string }[]
      expect(told.length).toBeLessThanOrEqual(250)
      for (const { role } of told) roles.add(role)
    }
    expect(roles.size).toBe(600)
    client.set('role-7', { holder: 'node-b', token: '7:1', term: 11 })
    expect(await events.role('role-7')).toMatchObject({ holder: 'node-b', term: '11', changedAt: expect.any(Number) })
  })

  test('tells of renewals and of the queue, of which a watch says nothing', async () => {
    const runtime = new ManualClock()
    const { url, client } = await start({ runtime })
    client.set('orders', { expiresInMs: 10_000 })
    const events = await Events.open(url)
    await runtime.advance(0)
    client.setUntold('orders', { expiresInMs: 30_000, roster: ['node-b', 'node-c'] })
    const told = events.next(({ event, data }) => event === 'roles' && JSON.stringify(data).includes('node-c'))
    await runtime.advance(2_200)
    await told
  })

  test('asks for no list while nobody looks', async () => {
    const runtime = new ManualClock()
    const { url, client } = await start({ runtime })
    await runtime.advance(60_000)
    expect(client.listed).toBe(0)
    const events = await Events.open(url)
    await events.named('complete')
    await runtime.advance(10_000)
    expect(client.listed).toBe(6)
    events.drop()
    await events.ended
    await runtime.advance(2_000)
    const last = client.listed
    await runtime.advance(60_000)
    expect(client.listed).toBe(last)
  })

  test('has a heartbeat, and ends with the console', async () => {
    const runtime = new ManualClock()
    const { url, stop } = await start({ runtime })
    const events = await Events.open(url)
    await events.named('complete')
    await runtime.advance(10_000)
    await events.named('heartbeat')
    await runtime.advance(10_000)
    await events.named('heartbeat')
    stop.abort()
    await events.named('end')
    await events.ended
  })

  test('does not call the cluster reachable by a response that is old', async () => {
    const runtime = new ManualClock()
    const { url, client } = await start({ runtime })
    await json(url, '/api/roles')
    await runtime.advance(60_000)
    client.roles = async () => {
      client.listed += 1
      await sleep(runtime, 10_000)
      throw away
    }
    const events = await Events.open(url)
    expect((await events.named('cluster')).data).toMatchObject({ state: 'starting' })
    while (client.listed < 2) await nextLoopIteration()
    await runtime.advance(4_100)
    expect((await events.named('cluster')).data).toMatchObject({ state: 'away' })
  })

  test('says that the cluster is away and back, and that a response is overdue', async () => {
    const runtime = new ManualClock()
    const { url, client } = await start({ runtime })
    const events = await Events.open(url)
    const cluster = (state: string): Promise<StreamEvent> =>
      events.next(({ event, data }) => event === 'cluster' && data.state === state)
    await runtime.advance(100)
    await cluster('reachable')
    client.outage = away
    await runtime.advance(2_200)
    expect((await cluster('away')).data.problem).toBe(awayText)
    client.outage = undefined
    await runtime.advance(2_200)
    await cluster('reachable')
    client.roles = () => new Promise(() => undefined)
    await runtime.advance(6_200)
    expect((await cluster('away')).data.problem).toBe('no answer for 4 s')
  })

  test('is refused to the fifty-first page', async () => {
    const { url } = await start()
    const streams = await Promise.all(Array.from({ length: 50 }, () => Events.open(url)))
    expect(await ask(url, '/api/events')).toMatchObject({ status: 503 })
    streams[0]?.drop()
    await streams[0]?.ended
    let status: number | undefined
    while (status !== 200) {
      const { response, drop } = await open(url, '/api/events')
      status = response.statusCode
      drop()
      response.on('error', () => undefined)
    }
  })
})

describe('the console ends', () => {
  test('with its signal, and leaves no watch and no timer behind', async () => {
    const runtime = new ManualClock()
    const { url, client, stop, closed: end } = await start({ runtime })
    const events = await Events.open(url)
    await events.named('complete')
    stop.abort()
    await end
    await events.ended
    await nextLoopIteration()
    expect([client.watches, runtime.pendingTimers]).toEqual([0, 0])
    await expect(ask(url, '/')).rejects.toThrow(/ECONNREFUSED|socket hang up/)
  })

  test('when its client is closed', async () => {
    const { client, closed: end } = await start()
    await nextLoopIteration()
    client.break(closed)
    await end
  })

  test('not with a watch that fails: it says so and watches again', async () => {
    const runtime = new ManualClock()
    const { url, client } = await start({ runtime })
    await nextLoopIteration()
    client.break(new Error('the topic was made again'))
    await nextLoopIteration()
    expect(await json(url, '/api/roles')).toMatchObject({
      cluster: { state: 'away', problem: 'the topic was made again' },
    })
    await runtime.advance(5_000)
    client.set('orders')
    await runtime.advance(100)
    expect(await json(url, '/api/roles')).toMatchObject({
      cluster: { state: 'reachable' },
      roles: [{ role: 'orders' }],
    })
  })

  test('before it began: a port that is taken or none, a signal that has aborted', async () => {
    const { url, client } = await start()
    const port = Number(new URL(url).port)
    const { signal } = new AbortController()
    const wanted = { code: 'CONFIG', option: 'port' }
    await expect(startConsole({ client, host: '127.0.0.1', port, signal })).rejects.toMatchObject({
      ...wanted,
      message: expect.stringContaining(`127.0.0.1, port ${port}`),
    })
    await expect(startConsole({ client, host: '127.0.0.1', port: 65_536, signal })).rejects.toMatchObject(wanted)
    await expect(startConsole({ client, host: '', port: 0, signal })).rejects.toMatchObject({ option: 'host' })
    const reason = new Error('too late')
    const aborted = AbortSignal.abort(reason)
    await expect(startConsole({ client, host: '127.0.0.1', port: 0, signal: aborted })).rejects.toBe(reason)
  })
})

test('listens on an IPv6 address and says so in its URL', async () => {
  const { url } = await start({ host: '::1' })
  expect(url).toMatch(/^http:\/\/\[::1\]:\d+\/$/)
  expect(await ask(url, '/')).toMatchObject({ status: 200 })
})
