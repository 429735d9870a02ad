/** The sockets of the `work` channel and dials ahead, as a broker counts them. */
import { connect, type Socket } from 'node:net'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { openKafkaConnection } from '../../../src/kafka/wire/connection.js'
import { ManualClock } from '../../../src/testing/clock.js'
import { startDevBroker } from '../../../src/testing/index.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { silentLogger } from '../../support/logger.js'
import { endTxnResponse, respondWithVersions, type ScriptedRequest, startScriptedBroker } from './scripted-broker.js'

const soon = { interval: 2, timeout: 20_000 }

async function setUp(options = {}) {
  const greeting = { next: 'answer' as 'answer' | 'refuse' | 'ignore' }
  const broker = await startScriptedBroker((request) => {
    if (request.api !== 'ApiVersions') return
    if (greeting.next === 'answer') respondWithVersions(request)
    if (greeting.next === 'refuse') request.socket.destroy()
  })
  const dialled: Socket[] = []
  const kafka = kafkaAt([`127.0.0.1:${broker.port}`], {
    socketFactory: ({ host, port, onConnect }) => {
      const socket = connect({ host, port }, onConnect)
      dialled.push(socket)
      return socket
    },
  })
  const clock = new ManualClock()
  const connection = openKafkaConnection({ kafka, runtime: clock, ...options })
  onTestFinished(async () => {
    connection.close()
    await broker.stop()
  })
  const node = { id: 1, host: '127.0.0.1', port: broker.port }
  const within = (ms: number) => ({ expiresAt: clock.monotonicNow() + ms })
  const held: { readonly request: ScriptedRequest; readonly outcome: Promise<unknown> }[] = []

  function commit(transactionalId: string, ms = 600_000): Promise<unknown> {
    const isRenewal = transactionalId.startsWith('idle')
    const request = { api: 'EndTxn', transactionalId, producerId: 1n, producerEpoch: 0, committed: true } as const
    return connection
      .request<'EndTxn'>(node, 'work', request, { ...within(ms), isRenewal })
      .catch((error: unknown) => error)
  }
  /** Sends a commit that the broker holds back, and gives the number of the socket on which it arrived. */
  async function hold(id: string, ms?: number): Promise<number> {
    const outcome = commit(id, ms)
    const request = await broker.taken('EndTxn')
    held.push({ request, outcome })
    return broker.sockets.indexOf(request.socket)
  }
  async function respondToAll(): Promise<void> {
    for (const { request } of held) request.respond(endTxnResponse(0))
    await Promise.all(held.splice(0).map(({ outcome }) => outcome))
  }
  async function round(roles: number): Promise<number[]> {
    const used = []
    for (let role = 0; role < roles; role++) used.push(await hold(`role-${role}`))
    await respondToAll()
    return used
  }
  const grow = (roles: number, sockets = roles) =>
    vi.waitFor(async () => expect(new Set(await round(roles)).size).toBe(sockets), soon)
  const open = () => dialled.filter((socket) => !socket.destroyed).length
  return {
    broker,
    clock,
    connection,
    node,
    greeting,
    dialled,
    held,
    within,
    commit,
    hold,
    respondToAll,
    round,
    grow,
    open,
  }
}

describe('the sockets for transactions', () => {
  test('one role uses one socket, however many requests it has in flight', async () => {
    const { hold, dialled } = await setUp()
    for (let count = 0; count < 20; count++) expect(await hold('only')).toBe(0)
    expect(dialled).toHaveLength(1)
  })

  test('roles that write one after the other use one socket', async () => {
    const { hold, respondToAll, dialled } = await setUp()
    for (let role = 0; role < 40; role++) await hold(`role-${role}`).then(respondToAll)
    expect(dialled).toHaveLength(1)
  })

  test('12 busy roles get a socket each, and 48 share 16 evenly', async () => {
    const { grow, round, dialled } = await setUp()
    await grow(12)
    expect(dialled).toHaveLength(12)
    await grow(48, 16)
    const used = await round(48)
    for (const socket of used) expect(used.filter((other) => other === socket)).toHaveLength(3)
    expect(dialled).toHaveLength(16)
  })

  test.each([2, 4, 16])('32 renewals keep away from a write that has just begun, on %i sockets', async (sockets) => {
    const { grow, hold } = await setUp({ maxWriteConnections: sockets })
    await grow(sockets)
    const written = await hold('writer')
    for (let role = 0; role < 32; role++) expect(await hold(`idle-${role}`)).not.toBe(written)
  })

  test.each([
    ['writer', 'role'],
    ['idle-stalled', 'role'],
    ['idle-stalled', 'idle'],
  ])("requests keep away from a stalled one of '%s', if they are those of '%s'", async (stalled, others) => {
    const { grow, hold, clock } = await setUp()
    await grow(16)
    const socket = await hold(stalled)
    await clock.advance(100)
    for (let role = 0; role < 32; role++) expect(await hold(`${others}-${role}`)).not.toBe(socket)
  })

  test('renewals share the sockets of writes if most have one', async () => {
    const { grow, hold } = await setUp({ maxWriteConnections: 4 })
    await grow(4)
    for (const id of ['a', 'b', 'c']) await hold(id)
    const used = new Set<number>()
    for (let role = 0; role < 16; role++) used.add(await hold(`idle-${role}`))
    expect(used.size).toBe(4)
  })

  test('a renewal waits for a second socket if the only one has a write', async () => {
    const { hold } = await setUp()
    expect([await hold('writer'), await hold('idle')]).toEqual([0, 1])
  })

  test.each(['idle-earlier', 'other-writer'])(
    "a renewal still waits for that socket after the response to '%s', which was ahead of the write",
    async (earlier) => {
      const { hold, held, commit, greeting, broker, clock } = await setUp()
      await hold(earlier)
      await broker.taken('ApiVersions')
      greeting.next = 'ignore'
      expect(await hold('writer')).toBe(0)
      const dial = await broker.taken('ApiVersions')
      await clock.advance(1)
      void commit('idle')
      held[0]?.request.respond(endTxnResponse(0))
      await held[0]?.outcome
      await clock.advance(1)
      respondWithVersions(dial)
      expect(broker.sockets.indexOf((await broker.taken('EndTxn')).socket)).toBe(1)
    },
  )

  test('a renewal does not wait for that socket behind writes that came after it', async () => {
    const { hold, held, commit, greeting, broker, clock } = await setUp()
    await hold('writer')
    greeting.next = 'ignore'
    void commit('idle')
    await clock.advance(1)
    await hold('later-writer')
    held[0]?.request.respond(endTxnResponse(0))
    expect(broker.sockets.indexOf((await broker.taken('EndTxn')).socket)).toBe(0)
  })

  test('a write waits for a second socket if the only one has stalled, because its renewal is behind it', async () => {
    const { hold, clock } = await setUp()
    await hold('writer')
    await clock.advance(200)
    expect(await hold('other-writer')).toBe(1)
  })

  test.each(['refuse', 'ignore'] as const)(
    'a renewal goes on if the broker will %s that second socket',
    async (next) => {
      const { hold, respondToAll, commit, greeting, broker } = await setUp()
      await hold('writer')
      greeting.next = next
      const renewed = commit('idle')
      if (next === 'ignore') await respondToAll()
      const request = await broker.taken('EndTxn')
      expect(broker.sockets.indexOf(request.socket)).toBe(0)
      await respondToAll()
      request.respond(endTxnResponse(0))
      expect(await renewed).toMatchObject({ errorCode: 0 })
    },
  )

  test('a renewal that waits for a socket keeps its deadline', async () => {
    const { hold, commit, greeting, clock } = await setUp()
    await hold('writer')
    greeting.next = 'ignore'
    const renewed = commit('idle', 100)
    await clock.advance(100)
    expect(await renewed).toMatchObject({ kind: 'timeout', written: false })
  })

  test('a retry uses the same socket as the timed-out request that the broker still holds', async () => {
    const { grow, hold, held, clock } = await setUp()
    await grow(2)
    expect([await hold('a'), await hold('b'), await hold('late', 100)]).toEqual([0, 1, 0])
    await clock.advance(100)
    expect(await held[2]?.outcome).toMatchObject({ kind: 'timeout', written: true })
    held[1]?.request.respond(endTxnResponse(0))
    await held[1]?.outcome
    expect(await hold('late')).toBe(0)
  })

  test('a reset fails the requests of all sockets and forgets their ids', async () => {
    const { grow, hold, held, connection, node, open, round } = await setUp()
    await grow(3)
    for (const id of ['a', 'b', 'c']) await hold(id)
    connection.reset(node, 'work')
    for (const { outcome } of held.splice(0)) expect(await outcome).toMatchObject({ kind: 'closed', written: true })
    expect(open()).toBe(0)
    await round(1)
    await round(1)
    expect(open()).toBe(1)
    await grow(3)
    connection.close()
    expect(open()).toBe(0)
  })

  test('extra sockets close after an idle minute, while the first stays in use', async () => {
    const { grow, round, clock, open } = await setUp()
    await grow(3)
    await clock.advance(59_000)
    expect([await round(1), open()]).toEqual([[0], 3])
    await clock.advance(1_000)
    expect(open()).toBe(1)
    await grow(3)
  })

  test('the idle minute counts from the last response, and never ends during a request', async () => {
    const { grow, round, hold, respondToAll, clock, open } = await setUp()
    await grow(2)
    for (let count = 0; count < 3; count++) {
      await clock.advance(40_000)
      expect(await round(2)).toEqual([0, 1])
    }
    expect([await hold('a'), await hold('b')]).toEqual([0, 1])
    for (let count = 0; count < 3; count++) await clock.advance(40_000).then(() => hold('a'))
    await respondToAll()
    await clock.advance(59_999)
    expect(open()).toBe(2)
    await clock.advance(1)
    expect(open()).toBe(1)
  })

  test('an idle extra socket closes even if its last request timed out while throttled', async () => {
    const { grow, hold, held, commit, respondToAll, clock, open } = await setUp()
    await grow(2)
    expect([await hold('a'), await hold('b')]).toEqual([0, 1])
    const throttled = held.pop()
    throttled?.request.respond(endTxnResponse(0, 1_000))
    await throttled?.outcome
    const expiring = commit('b', 100)
    await clock.advance(100)
    expect(await expiring).toMatchObject({ kind: 'timeout', written: false })
    await respondToAll()
    await clock.advance(60_000)
    expect(open()).toBe(1)
  })

  test.each(['refuse', 'ignore'] as const)('roles share one socket if brokers %s extra connections', async (next) => {
    const { round, grow, greeting, dialled, clock } = await setUp()
    await round(1)
    greeting.next = next
    for (let count = 0; count < 10; count++) expect(await round(4)).toEqual([0, 0, 0, 0])
    expect(dialled).toHaveLength(2)
    await clock.advance(60_000)
    greeting.next = 'answer'
    await grow(4)
  })
})

describe('under a limit on connections', () => {
  const question = { api: 'ApiVersions' } as const

  async function refusedBeside(sockets: number) {
    const world = await setUp()
    const { grow, greeting, connection, node, within } = world
    await grow(sockets)
    const refuse = async (to: typeof node | 'seed' = node) => {
      greeting.next = 'refuse'
      const refused = connection.request(to, to === node ? 'mint' : 'work', question, within(5_000))
      await expect(refused).rejects.toThrow(/max.connections.per.ip.*maxWriteConnections/)
      greeting.next = 'answer'
    }
    return { ...world, refuse }
  }

  test.each([1, 3])('maxWriteConnections of %i is the most that 12 busy roles get', async (maxWriteConnections) => {
    const { grow, round, dialled } = await setUp({ maxWriteConnections })
    await grow(12, maxWriteConnections)
    await round(12)
    expect(dialled).toHaveLength(maxWriteConnections)
  })

  test('a refused dial closes the further sockets for ten minutes', async () => {
    const { refuse, open, round, clock, grow } = await refusedBeside(5)
    await refuse()
    for (let count = 0; count < 12; count++) {
      expect([await round(3), open()]).toEqual([[0, 0, 0], 1])
      await clock.advance(50_000)
    }
    await grow(5)
  })

  test('a refused further socket makes room for a neighbour', async () => {
    const { greeting, open, round } = await refusedBeside(5)
    greeting.next = 'refuse'
    await round(6)
    await vi.waitFor(() => expect(open()).toBe(1), soon)
  })

  test('a dial that the broker leaves waiting makes room too', async () => {
    const { greeting, open, connection, node, within, clock } = await refusedBeside(5)
    greeting.next = 'ignore'
    const waiting = connection.request(node, 'mint', question, within(20_000)).catch(() => 'failed')
    await clock.advance(20_000)
    expect([await waiting, open()]).toEqual(['failed', 1])
  })

  test('an id keeps its socket until its last response, and loses no request', async () => {
    const { refuse, hold, held, respondToAll, open } = await refusedBeside(3)
    expect([await hold('a'), await hold('b')]).toEqual([0, 1])
    await refuse()
    expect([await hold('b'), await hold('c'), open()]).toEqual([1, 0, 2])
    const outcomes = held.map(({ outcome }) => outcome)
    await respondToAll()
    expect(await Promise.all(outcomes)).toMatchObject(Array(4).fill({ errorCode: 0 }))
    expect([open(), await hold('b')]).toEqual([1, 0])
  })

  test.each(['seed', 'another broker'])('a refusal by %s makes room for ten seconds', async (who) => {
    const { refuse, node, open, round, clock, grow } = await refusedBeside(3)
    await refuse(who === 'seed' ? who : { ...node, id: 2 })
    expect([await round(3), open()]).toEqual([[0, 0, 0], 1])
    await clock.advance(10_000)
    await grow(3)
  })

  test("renewals keep one socket beside a stalled write while another broker's dials fail", async () => {
    const { refuse, node, open, hold, held, respondToAll, clock } = await refusedBeside(3)
    const other = { ...node, id: 2 }
    await refuse(other)
    expect(await hold('writer')).toBe(0)
    const spare = await hold('idle-1')
    expect([spare > 0, await hold('idle-2'), await hold('second-writer')]).toEqual([true, spare, 0])
    for (const { request } of held.slice(1, 3)) request.respond(endTxnResponse(0))
    await Promise.all(held.splice(1, 2).map(({ outcome }) => outcome))
    await clock.advance(1_000)
    await refuse(other)
    expect([open(), await hold('idle-3')]).toEqual([2, spare])
    await respondToAll()
    await refuse(other)
    expect(open()).toBe(1)
  })

  test('renewals get no socket of their own from a broker that has refused a dial', async () => {
    const { refuse, hold, dialled } = await refusedBeside(3)
    await refuse()
    expect([await hold('writer'), await hold('idle'), dialled.length]).toEqual([0, 0, 4])
  })

  test('a broker that is down costs the other brokers no socket', async () => {
    const { connection, node, within, open } = await refusedBeside(3)
    const down = await startScriptedBroker()
    await down.stop()
    const refused = connection.request({ ...node, id: 2, port: down.port }, 'work', question, within(5_000))
    await expect(refused).rejects.toThrow('ECONNREFUSED')
    expect(open()).toBe(3)
  })

  test.each(['EHOSTUNREACH', 'ENETUNREACH', 'EHOSTDOWN'])('%s costs the other brokers no socket', async (code) => {
    const { connection, node, within, open, greeting, dialled } = await refusedBeside(3)
    greeting.next = 'ignore'
    const failed = connection.request({ ...node, id: 2 }, 'work', question, within(5_000))
    const socket = await vi.waitUntil(() => dialled[3], soon)
    socket.destroy(Object.assign(new Error(code), { code }))
    await expect(failed).rejects.toThrow(code)
    expect(open()).toBe(3)
  })

  async function failedBesideExit(fail: string) {
    const world = await refusedBeside(3)
    const { connection, node, within, greeting, dialled, clock } = world
    const ping = async () => {
      const request = {
        api: 'EndTxn',
        transactionalId: 'a',
        producerId: 1n,
        producerEpoch: 0,
        committed: true,
      } as const
      void world.broker.taken('EndTxn').then(({ respond }) => respond(endTxnResponse(0)))
      await connection.request(node, 'exit', request, within(5_000))
    }
    await ping()
    greeting.next = 'ignore'
    const failed = connection.request(node, 'mint', question, within(20_000)).catch(() => undefined)
    const socket = await vi.waitUntil(() => dialled[4], soon)
    await vi.waitUntil(() => !socket.connecting, soon)
    if (fail === 'a timeout') await clock.advance(20_000)
    else socket.destroy(Object.assign(new Error(fail), { code: fail }))
    await failed
    greeting.next = 'answer'
    return { ...world, ping }
  }

  test.each(['EAI_AGAIN', 'ENOTFOUND', 'ENETUNREACH'])('%s costs its own broker no socket', async (code) => {
    expect((await failedBesideExit(code)).open()).toBe(4)
  })

  test.each(['a timeout', 'ETIMEDOUT', 'ECONNREFUSED'])('after %s all sockets return within 10 s', async (fail) => {
    const { open, clock, ping, grow } = await failedBesideExit(fail)
    expect(open()).toBe(1)
    await clock.advance(5_000)
    await ping()
    await clock.advance(5_000)
    await grow(3)
  })

  test('a further socket whose own dial met EAI_AGAIN is dialled again after 10 s', async () => {
    const { round, greeting, dialled, clock, grow, open } = await refusedBeside(2)
    greeting.next = 'ignore'
    await round(3)
    const socket = await vi.waitUntil(() => dialled[2], soon)
    await new Promise((closed) => socket.destroy(Object.assign(new Error(), { code: 'EAI_AGAIN' })).on('close', closed))
    greeting.next = 'answer'
    expect(open()).toBe(2)
    await clock.advance(10_000)
    await grow(3)
  })

  test('a broker that refused dials while it stopped gets further sockets right after its restart', async () => {
    const { refuse, broker, open, grow } = await refusedBeside(3)
    await refuse()
    for (const socket of broker.sockets) socket.destroy()
    await vi.waitFor(() => expect(open()).toBe(0), soon)
    await refuse()
    await grow(3)
  })
})

describe('a connection opened in advance', () => {
  test('serves the first request, and then stays open past its deadline', async () => {
    const { connection, node, within, broker, round, clock, dialled, open } = await setUp()
    connection.dialAhead?.(node, 'work', within(1_000))
    await broker.taken('ApiVersions')
    await round(1)
    await clock.advance(2_000)
    expect([dialled.length, open()]).toEqual([1, 1])
  })

  test.each(['answer', 'ignore'] as const)('closes at its deadline if unused (brokers %s it)', async (next) => {
    const { connection, node, within, broker, greeting, clock, open } = await setUp()
    greeting.next = next
    connection.dialAhead?.(node, 'work', within(1_000))
    await broker.taken('ApiVersions')
    await clock.advance(1_000)
    expect(open()).toBe(0)
  })

  test('closes with the client, and none is opened afterwards', async () => {
    const { connection, node, within, broker, greeting, clock, dialled, open } = await setUp()
    greeting.next = 'ignore'
    connection.dialAhead?.(node, 'work', within(1_000))
    await broker.taken('ApiVersions')
    connection.close()
    connection.dialAhead?.(node, 'mint', within(1_000))
    await clock.advance(0)
    expect([dialled.length, open()]).toEqual([1, 0])
  })

  test('may fail, and the first request’s error still mentions advertised.listeners', async () => {
    const { connection, node, within, broker, greeting, commit, open } = await setUp()
    greeting.next = 'refuse'
    connection.dialAhead?.(node, 'work', within(1_000))
    await broker.taken('ApiVersions')
    await vi.waitFor(() => expect(open()).toBe(0), soon)
    const hint = expect.stringContaining('advertised.listeners')
    expect(await commit('a')).toMatchObject({ kind: 'unreachable', written: false, message: hint })
  })
})

test('a cold start sends requests and opens connections concurrently, and one role needs four sockets', async () => {
  const broker = await startDevBroker()
  const proxy = await startFrameProxy(broker.bootstrap)
  const settings = { logger: silentLogger, leaseMs: 600_000 }
  const before = new CoordinationClient({ kafka: { brokers: [...broker.bootstrap] }, ...settings })
  await before.acquire('other')
  await before.close()
  const ports = new Set<number | undefined>()
  const kafka = kafkaAt(proxy.bootstrap, {
    socketFactory: ({ host, port, onConnect }) => {
      const socket: Socket = connect({ host, port }, onConnect).once('connect', () => ports.add(socket.localPort))
      return socket
    },
  })
  const client = new CoordinationClient({ kafka, ...settings })
  onTestFinished(async () => {
    await client.close({ timeoutMs: 0 })
    await proxy.close()
    await broker.close()
  })
  const metadata = proxy.rule({ api: 'Metadata' }, { do: 'holdAnswer' })
  const configs = proxy.rule({ api: 'DescribeConfigs' }, { do: 'holdAnswer' })
  const offsets = proxy.rule({ api: 'ListOffsets', times: 2 }, { do: 'holdAnswer' })
  const acquiring = client.acquire('role')
  await Promise.all([metadata.hit(), configs.hit()])
  expect(ports.size).toBe(1)
  metadata.release()
  configs.release()
  await offsets.hit(2)
  await vi.waitFor(() => expect(ports.size).toBe(4), soon)
  offsets.release()
  await (await acquiring).renew()
  expect(ports.size).toBe(4)
})
