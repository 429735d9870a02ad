import { createHook } from 'node:async_hooks'
import { once } from 'node:events'
import { connect, Socket } from 'node:net'
import type { KafkaConfig } from 'kafkajs'
import { Kafka, logLevel } from 'kafkajs'
import { afterEach, describe, expect, test } from 'vitest'
import type { Runtime } from '../../../src/base/runtime.js'
import { systemRuntime } from '../../../src/base/runtime.js'
import { thrownText } from '../../../src/base/thrown.js'
import type { ApiRequest, ApiResponse, Node } from '../../../src/kafka/requests/api-table.js'
import type { ChannelName, ClusterConnection, RequestOptions } from '../../../src/kafka/requests/connection.js'
import { RequestFailure } from '../../../src/kafka/requests/connection.js'
import { openKafkaConnection } from '../../../src/kafka/wire/connection.js'
import { ManualClock } from '../../../src/testing/clock.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { WireWriter } from '../../support/wire.js'
import type { Ranges, Script, ScriptedBroker } from './scripted-broker.js'
import {
  endTxnResponse,
  respondWithVersions,
  startScriptedBroker,
  usualRanges,
  versionsResponse,
} from './scripted-broker.js'

const cleanUps: (() => Promise<void> | void)[] = []

afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp()
})

const endTxn: ApiRequest<'EndTxn'> = {
  api: 'EndTxn',
  transactionalId: 'role',
  producerId: 1n,
  producerEpoch: 0,
  committed: true,
}

/** One connection to one scripted broker. */
interface Setup {
  readonly broker: ScriptedBroker
  readonly node: Node
  readonly connection: ClusterConnection
  /** Lines at WARN or ERROR in the user's kafkajs log. */
  readonly complaints: string[]
  /** Sockets that the user's socket factory made. */
  readonly sockets: Socket[]
  send(channel?: ChannelName, options?: Partial<RequestOptions>): Promise<ApiResponse<'EndTxn'>>
}

async function setUp(
  options: { script?: Script; runtime?: Runtime; config?: Partial<KafkaConfig> } = {},
): Promise<Setup> {
  const broker = await startScriptedBroker(options.script)
  cleanUps.push(() => broker.stop())
  const complaints: string[] = []
  const sockets: Socket[] = []
  const kafka = new Kafka({
    brokers: [`127.0.0.1:${broker.port}`],
    logLevel: logLevel.WARN,
    logCreator: () => (entry) => complaints.push(entry.log.message),
    socketFactory: ({ host, port, onConnect }) => {
      const socket = connect({ host, port }, onConnect)
      sockets.push(socket)
      return socket
    },
    ...options.config,
  })
  const runtime = options.runtime ?? systemRuntime
  const connection = openKafkaConnection({ kafka, runtime })
  cleanUps.push(() => connection.close())
  const node = { id: 1, host: '127.0.0.1', port: broker.port }
  return {
    broker,
    node,
    connection,
    complaints,
    sockets,
    send: (channel = 'work', extra = {}) => {
      const response = connection.request(node, channel, endTxn, { expiresAt: runtime.monotonicNow() + 5000, ...extra })
      // A test judges a failure after it has moved the clock.
      response.catch(() => {})
      return response
    },
  }
}

/** The failure that `promise` rejects with; fails the test when it resolves. */
async function failureOf(promise: Promise<unknown>): Promise<RequestFailure> {
  const outcome: unknown = await promise.then(
    () => 'resolved',
    (error: unknown) => error,
  )
  expect(outcome).toBeInstanceOf(RequestFailure)
  return outcome as RequestFailure
}

/** What `promise` has rejected with by now, or after microtasks alone. */
async function rejectedByNow(promise: Promise<unknown>): Promise<RequestFailure | undefined> {
  let failure: RequestFailure | undefined
  promise.catch((error: RequestFailure) => {
    failure = error
  })
  for (let round = 0; round < 3; round += 1) await Promise.resolve()
  return failure
}

const responding: Script = (request) => {
  if (!respondWithVersions(request)) request.respond(endTxnResponse(0))
}

describe('the option kafka', () => {
  test.each([
    ['undefined', undefined, 'CONFIG', 'undefined'],
    ['a text', 'localhost:9092', 'CONFIG', 'localhost:9092'],
    [
      'a client of another package',
      { producer: () => {}, admin: () => {} },
      'UNSUPPORTED',
      '{ kafka: { brokers, ssl, sasl } }',
    ],
    [
      'a fork without a broker pool',
      { [Symbol('private:Kafka:createCluster')]: () => ({}) },
      'UNSUPPORTED',
      "'brokerPool'",
    ],
  ])('%s is refused by name', (_, kafka, code, named) => {
    let refusal: unknown
    try {
      openKafkaConnection({ kafka, runtime: systemRuntime })
    } catch (error) {
      refusal = error
    }
    expect(refusal).toMatchObject({ code, message: expect.stringContaining(named) })
    expect(refusal).toMatchObject({ message: expect.stringContaining('kafkajs') })
  })

  test('a subclass and a proxy of Kafka are accepted', () => {
    class Sub extends Kafka {}
    for (const kafka of [new Sub({ brokers: ['h:1'] }), new Proxy(new Kafka({ brokers: ['h:1'] }), {})]) {
      expect(typeof openKafkaConnection({ kafka, runtime: systemRuntime }).request).toBe('function')
    }
  })
})

describe('connections', () => {
  test('concurrent first requests share one connection, and get their responses in order', async () => {
    let code = 0
    const { broker, send } = await setUp({
      script: (request) => {
        if (!respondWithVersions(request)) request.respond(endTxnResponse(code++))
      },
    })
    const responses = await Promise.all(Array.from({ length: 20 }, () => send()))
    expect(responses.map(({ errorCode }) => errorCode)).toEqual(Array.from({ length: 20 }, (_, index) => index))
    expect(broker.sockets).toHaveLength(1)
  })

  test('each channel has its own socket, Fetch included, with TCP_NODELAY set', async () => {
    const emptyFetch = new WireWriter()
      .int32(0)
      .int16(0)
      .int32(0)
      .compactArray([], () => {})
      .tags()
      .toBuffer()
    const { broker, connection, node, sockets, send } = await setUp({
      script: (request) => {
        if (!respondWithVersions(request)) request.respond(request.api === 'Fetch' ? emptyFetch : endTxnResponse(0))
      },
      config: {
        socketFactory: ({ host, port, onConnect }) => {
          const socket = connect({ host, port }, onConnect)
          const { setNoDelay } = socket
          socket.setNoDelay = (noDelay) => {
            if (noDelay === true) sockets.push(socket)
            return setNoDelay.call(socket, noDelay)
          }
          return socket
        },
      },
    })
    const expiresAt = systemRuntime.monotonicNow() + 5000
    const limits = { maxWaitMs: 0, minBytes: 1, maxBytes: 100, partitionMaxBytes: 100 }
    const fetch: ApiRequest<'Fetch'> = { api: 'Fetch', ...limits, topic: 'a', partitions: [] }
    for (let round = 0; round < 3; round += 1) {
      await send('work')
      await send('mint')
      await connection.request(node, 'poll', fetch, { expiresAt })
    }
    expect(broker.sockets).toHaveLength(3)
    expect(sockets).toHaveLength(3)
  })

  test('the work channel allows several requests in flight', async () => {
    const { broker, send } = await setUp()
    const first = send()
    const second = send()
    const requests = [await broker.taken('EndTxn'), await broker.taken('EndTxn')]
    for (const [index, request] of requests.entries()) request.respond(endTxnResponse(index))
    expect([await first, await second]).toEqual([{ errorCode: 0 }, { errorCode: 1 }])
  })

  test('a refused connection fails as unreachable and unwritten, and the next request goes to the next seed', async () => {
    const gone = await startScriptedBroker()
    await gone.stop()
    const alive = await startScriptedBroker(responding)
    cleanUps.push(() => alive.stop())
    const complaints: string[] = []
    const connection = openKafkaConnection({
      kafka: new Kafka({
        brokers: [`127.0.0.1:${gone.port}`, `127.0.0.1:${alive.port}`],
        logLevel: logLevel.WARN,
        logCreator: () => (entry) => complaints.push(entry.log.message),
      }),
      runtime: systemRuntime,
    })
    cleanUps.push(() => connection.close())
    const options = { expiresAt: systemRuntime.monotonicNow() + 5000 }
    const failure = await failureOf(connection.request('seed', 'work', endTxn, options))
    expect(failure).toMatchObject({ kind: 'unreachable', written: false })
    expect(failure.message).toContain(`127.0.0.1:${gone.port}`)
    expect(await connection.request('seed', 'work', endTxn, options)).toEqual({ errorCode: 0 })
    expect(await connection.request('seed', 'work', endTxn, options)).toEqual({ errorCode: 0 })
    expect(alive.sockets).toHaveLength(1)
    expect(complaints).toEqual([])
  })

  test('a request fails as unreachable if the broker closes the connection during setup', async () => {
    const { send } = await setUp({ script: (request) => request.socket.destroy() })
    expect(await failureOf(send())).toMatchObject({ kind: 'unreachable', written: false })
  })

  test.each(['end', 'destroy', 'resetAndDestroy'] as const)(
    'a close by the broker (%s) fails the request in flight as written, and the next request reconnects',
    async (how) => {
      const { broker, send, complaints } = await setUp()
      const lost = send()
      const request = await broker.taken('EndTxn')
      request.socket[how]()
      expect(await failureOf(lost)).toMatchObject({ kind: 'closed', written: true })
      const next = send()
      const again = await broker.taken('EndTxn')
      again.respond(endTxnResponse(0))
      expect(await next).toEqual({ errorCode: 0 })
      expect(broker.sockets).toHaveLength(2)
      expect(complaints).toEqual([])
    },
  )

  test('an idle connection that the broker closes is reopened for the next request', async () => {
    const { broker, send, sockets } = await setUp({ script: responding })
    await send()
    const closed = new Promise<void>((resolve) => sockets[0]?.once('close', () => resolve()))
    broker.sockets[0]?.end()
    await closed
    expect(await send()).toEqual({ errorCode: 0 })
    expect(broker.sockets).toHaveLength(2)
  })

  test('the mint channel closes after 60 s idle, but the work channel stays open', async () => {
    const runtime = new ManualClock()
    const { broker, send } = await setUp({ script: responding, runtime })
    await send('mint')
    const [bump] = broker.sockets
    await send('work')
    await runtime.advance(59_000)
    await send('mint')
    await runtime.advance(59_999)
    expect(await send('mint', { onlyIfIdle: true })).toEqual({ errorCode: 0 })
    const closed = new Promise<void>((resolve) => bump?.once('close', () => resolve()))
    await runtime.advance(60_000)
    await closed
    expect(broker.sockets).toHaveLength(2)
    expect(await failureOf(send('mint', { onlyIfIdle: true }))).toMatchObject({ kind: 'not-idle' })
    expect(await send('work')).toEqual({ errorCode: 0 })
    expect(broker.sockets).toHaveLength(2)
  })

  test('a mint channel with a request in flight is not idle, however long it takes', async () => {
    const runtime = new ManualClock()
    const { broker, send } = await setUp({ runtime })
    const first = send('mint')
    const request = await broker.taken('EndTxn')
    request.respond(endTxnResponse(0))
    await first
    const slow = send('mint', { expiresAt: runtime.monotonicNow() + 200_000 })
    const late = await broker.taken('EndTxn')
    await runtime.advance(100_000)
    late.respond(endTxnResponse(1))
    expect(await slow).toEqual({ errorCode: 1 })
  })

  test('reset rejects in the same tick and leaves the other channels alone', async () => {
    const { broker, connection, node, send } = await setUp()
    const poll = send('poll')
    const work = send('work')
    const onPoll = await broker.taken('EndTxn')
    const onWork = await broker.taken('EndTxn')
    connection.reset(node, 'poll')
    expect(await rejectedByNow(poll)).toMatchObject({ kind: 'closed', written: true })
    for (const request of [onPoll, onWork]) request.respond(endTxnResponse(3))
    expect(await work).toEqual({ errorCode: 3 })
  })

  test('leaveSeed switches to the next seed, and closes the old connection after its last response', async () => {
    const [first, second] = [await startScriptedBroker(), await startScriptedBroker()]
    for (const broker of [first, second]) cleanUps.push(() => broker.stop())
    const brokers = [first, second].map(({ port }) => `127.0.0.1:${port}`)
    const kafka = kafkaAt(brokers)
    const connection = openKafkaConnection({ kafka, runtime: systemRuntime })
    cleanUps.push(() => connection.close())
    const ask = () => connection.request('seed', 'work', endTxn, { expiresAt: systemRuntime.monotonicNow() + 5_000 })
    const before = ask()
    const taken = await first.taken('EndTxn')
    connection.leaveSeed()
    const after = ask()
    ;(await second.taken('EndTxn')).respond(endTxnResponse(2))
    expect(await after).toEqual({ errorCode: 2 })
    const closed = once(taken.socket, 'close')
    taken.respond(endTxnResponse(1))
    expect(await before).toEqual({ errorCode: 1 })
    await closed
  })

  test('leaveSeed keeps a seed whose dial has only just begun', async () => {
    const { broker, connection } = await setUp({ script: () => {} })
    const ask = () => connection.request('seed', 'work', endTxn, { expiresAt: systemRuntime.monotonicNow() + 5_000 })
    const both = [ask()]
    const versions = await broker.taken('ApiVersions')
    connection.leaveSeed()
    both.push(ask())
    versions.respond(versionsResponse())
    for (const code of [1, 2]) (await broker.taken('EndTxn')).respond(endTxnResponse(code))
    expect(await Promise.all(both)).toEqual([{ errorCode: 1 }, { errorCode: 2 }])
    expect(broker.sockets).toHaveLength(1)
  })

  test('reset during the dial rejects in the same tick, and no socket stays', async () => {
    const { broker, connection, node, send, sockets } = await setUp({ script: () => {} })
    const request = send()
    await broker.taken('ApiVersions')
    connection.reset(node, 'work')
    expect(await rejectedByNow(request)).toMatchObject({ kind: 'closed', written: false })
    expect(sockets[0]?.destroyed).toBe(true)
    const early = send()
    connection.reset(node, 'work')
    expect(await rejectedByNow(early)).toMatchObject({ kind: 'closed', written: false })
    await broker.allClosed()
    expect(sockets.every(({ destroyed }) => destroyed)).toBe(true)
  })

  test('close rejects everything in flight and to come, and leaves no socket and no timer', async () => {
    const runtime = new ManualClock()
    const { broker, connection, send, complaints } = await setUp({ runtime })
    const pending = (['poll', 'work', 'mint'] as const).map((channel) => send(channel))
    for (const _ of pending) await broker.taken('EndTxn')
    connection.close()
    for (const promise of pending) expect(await rejectedByNow(promise)).toMatchObject({ kind: 'closed', written: true })
    expect(await rejectedByNow(send())).toMatchObject({ kind: 'closed', written: false })
    await broker.allClosed()
    expect(runtime.pendingTimers).toBe(0)
    expect(complaints).toEqual([])
  })

  test('kafkajs sets only the connection timer, and none once the connection is open', async () => {
    const { send } = await setUp({ script: responding })
    const timers = watchKafkajsTimers()
    for (let count = 0; count < 20; count += 1) await send()
    expect(timers.set).toHaveLength(1)
    expect(timers.set[0]).toContain('Connection')
    expect(await timers.left()).toEqual([])
  })

  test('a reset while the socket is connecting leaves no kafkajs timer running', async () => {
    const { connection, node, send } = await setUp({ config: { socketFactory: () => new Socket() } })
    const timers = watchKafkajsTimers()
    const waiting = send()
    while (timers.set.length === 0) await Promise.resolve()
    connection.reset(node, 'work')
    expect(await failureOf(waiting)).toMatchObject({ kind: 'closed', written: false })
    expect(await timers.left()).toEqual([])
  })

  test('a request fails as unreachable if its connection does not open within connectionTimeout', async () => {
    const runtime = new ManualClock()
    const { send } = await setUp({ runtime, config: { socketFactory: () => new Socket(), connectionTimeout: 700 } })
    const request = send()
    const timersOfRequestAndDial = 2
    while (runtime.pendingTimers < timersOfRequestAndDial) await Promise.resolve()
    await runtime.advance(699)
    expect(await rejectedByNow(request)).toBeUndefined()
    await runtime.advance(1)
    const failure = await rejectedByNow(request)
    expect(failure).toMatchObject({ kind: 'unreachable', written: false })
    expect(failure?.message).toContain('700 ms')
    expect(runtime.pendingTimers).toBe(0)
  })

  test('destroying a socket rejects its requests in flight', async () => {
    const { broker, send, sockets } = await setUp()
    const lost = send()
    await broker.taken('EndTxn')
    sockets[0]?.destroy()
    expect(await failureOf(lost)).toMatchObject({ kind: 'closed', written: true })
  })
})

/** The timers that kafkajs sets from now until the test ends, by their stacks, and those of them that are still set. */
function watchKafkajsTimers(): { readonly set: string[]; left(): Promise<string[]> } {
  const set: string[] = []
  const alive = new Map<number, string>()
  const hook = createHook({
    init: (id, type) => {
      const stack = type === 'Timeout' ? (new Error().stack ?? '') : ''
      if (!stack.includes('kafkajs') || stack.includes('src/runtime')) return
      set.push(stack)
      alive.set(id, stack)
    },
    destroy: (id) => {
      alive.delete(id)
    },
  }).enable()
  cleanUps.push(() => {
    hook.disable()
  })
  return {
    set,
    left: async () => {
      // The end of a timer is told in a later tick.
      for (let round = 0; round < 3; round += 1) await new Promise((resolve) => setImmediate(resolve))
      return [...alive.values()]
    },
  }
}

describe('deadlines', () => {
  test.each<[string, Partial<KafkaConfig>]>([
    ['by default', {}],
    ['with a requestTimeout of 0', { requestTimeout: 0 }],
    ['with a huge requestTimeout', { requestTimeout: 2 ** 31 - 1, connectionTimeout: 2 ** 31 - 1 }],
    ['with a requestTimeout that is not enforced', { enforceRequestTimeout: false }],
    ['with many retries', { retry: { retries: 1000, initialRetryTime: 1 } }],
  ])('%s, a request to a silent broker times out exactly at its deadline', async (_, config) => {
    const runtime = new ManualClock()
    const { broker, send, complaints } = await setUp({ script: () => {}, runtime, config })
    const first = send('work', { expiresAt: runtime.monotonicNow() + 200 })
    const second = send('work', { expiresAt: runtime.monotonicNow() + 900 })
    await broker.taken('ApiVersions')
    await runtime.advance(199)
    expect(await rejectedByNow(first)).toBeUndefined()
    await runtime.advance(1)
    expect(await rejectedByNow(first)).toMatchObject({ kind: 'timeout', written: false })
    expect(await rejectedByNow(second)).toMatchObject({ kind: 'closed', written: false })
    await broker.allClosed()
    expect(runtime.pendingTimers).toBe(0)
    expect(complaints).toEqual([])
  })

  test.each<[string, Partial<KafkaConfig>]>([
    ['by default', {}],
    ['with a requestTimeout of 0', { requestTimeout: 0 }],
    ['with a huge requestTimeout', { requestTimeout: 2 ** 31 - 1 }],
    ['with a requestTimeout that is not enforced', { enforceRequestTimeout: false }],
  ])(
    '%s, a request times out exactly at its deadline if only ApiVersions gets its response, and the next one reconnects',
    async (_, config) => {
      const runtime = new ManualClock()
      const { broker, send, complaints } = await setUp({ runtime, config })
      const silent = send('work', { expiresAt: runtime.monotonicNow() + 200 })
      await broker.taken('EndTxn')
      await runtime.advance(100)
      const other = send('work', { expiresAt: runtime.monotonicNow() + 200 })
      await broker.taken('EndTxn')
      await runtime.advance(100)
      expect(await rejectedByNow(silent)).toMatchObject({ kind: 'timeout', written: true })
      expect(await rejectedByNow(other)).toMatchObject({ kind: 'closed', written: true })
      await broker.allClosed()
      const next = send()
      const request = await broker.taken('EndTxn')
      request.respond(endTxnResponse(0))
      expect(await next).toEqual({ errorCode: 0 })
      expect(broker.sockets).toHaveLength(2)
      expect(complaints).toEqual([])
    },
  )

  test('a later request’s timeout neither fails an earlier request in flight nor resets the channel', async () => {
    const runtime = new ManualClock()
    const { broker, send } = await setUp({ runtime })
    const first = send('work', { expiresAt: runtime.monotonicNow() + 900 })
    const behind = send('work', { expiresAt: runtime.monotonicNow() + 200 })
    const [one, two] = [await broker.taken('EndTxn'), await broker.taken('EndTxn')]
    await runtime.advance(200)
    expect(await rejectedByNow(behind)).toMatchObject({ kind: 'timeout', written: true })
    const next = send('work', { expiresAt: runtime.monotonicNow() + 900 })
    const three = await broker.taken('EndTxn')
    one.respond(endTxnResponse(1))
    two.respond(endTxnResponse(2))
    three.respond(endTxnResponse(3))
    expect([await first, await next]).toEqual([{ errorCode: 1 }, { errorCode: 3 }])
    expect(broker.sockets).toHaveLength(1)
  })

  test('after the oldest request times out, the channel stays open until a request with a longer timeout expires', async () => {
    const runtime = new ManualClock()
    const { broker, send } = await setUp({ runtime })
    const within = (ms: number): Promise<unknown> => send('work', { expiresAt: runtime.monotonicNow() + ms })
    const question = within(200)
    await runtime.advance(100)
    const commit = within(500)
    for (const _ of [question, commit]) await broker.taken('EndTxn')
    await runtime.advance(100)
    expect(await rejectedByNow(question)).toMatchObject({ kind: 'timeout', written: true })
    await runtime.advance(200)
    const next = within(500)
    await broker.taken('EndTxn')
    expect(broker.sockets).toHaveLength(1)
    await runtime.advance(200)
    expect(await rejectedByNow(commit)).toMatchObject({ kind: 'timeout', written: true })
    expect(await rejectedByNow(next)).toMatchObject({ kind: 'closed', written: true })
    await broker.allClosed()
  })

  test('a request in flight still succeeds after the requests before and after it time out', async () => {
    const runtime = new ManualClock()
    const { broker, send } = await setUp({ runtime })
    const within = (ms: number): Promise<unknown> => send('work', { expiresAt: runtime.monotonicNow() + ms })
    const [first, givenUp, patient, question] = [within(900), within(100), within(900), within(300)]
    const requests = [await broker.taken('EndTxn'), await broker.taken('EndTxn'), await broker.taken('EndTxn')]
    await broker.taken('EndTxn')
    await runtime.advance(100)
    expect(await rejectedByNow(givenUp)).toMatchObject({ kind: 'timeout', written: true })
    requests[0]?.respond(endTxnResponse(1))
    await first
    await runtime.advance(200)
    expect(await rejectedByNow(question)).toMatchObject({ kind: 'timeout', written: true })
    requests[1]?.respond(endTxnResponse(2))
    requests[2]?.respond(endTxnResponse(3))
    expect(await patient).toEqual({ errorCode: 3 })
  })

  test('the channel is reset when the second request times out and then the first', async () => {
    const runtime = new ManualClock()
    const { broker, send } = await setUp({ runtime })
    const first = send('work', { expiresAt: runtime.monotonicNow() + 300 })
    const behind = send('work', { expiresAt: runtime.monotonicNow() + 200 })
    for (const _ of [first, behind]) await broker.taken('EndTxn')
    await runtime.advance(200)
    expect(await rejectedByNow(behind)).toMatchObject({ kind: 'timeout', written: true })
    const last = send('work', { expiresAt: runtime.monotonicNow() + 300 })
    await broker.taken('EndTxn')
    await runtime.advance(100)
    expect(await rejectedByNow(first)).toMatchObject({ kind: 'timeout', written: true })
    expect(await rejectedByNow(last)).toMatchObject({ kind: 'closed', written: true })
    await broker.allClosed()
  })

  test('a late response to a request that timed out changes nothing', async () => {
    const runtime = new ManualClock()
    const { broker, send, complaints } = await setUp({ runtime })
    const silent = send()
    const late = await broker.taken('EndTxn')
    await runtime.advance(5000)
    late.respond(endTxnResponse(7))
    expect(await failureOf(silent)).toMatchObject({ kind: 'timeout', written: true })
    const next = send()
    const request = await broker.taken('EndTxn')
    request.respond(endTxnResponse(0))
    expect(await next).toEqual({ errorCode: 0 })
    expect(complaints).toEqual([])
  })

  test('a request whose deadline has passed is not sent, and leaves the channel alone', async () => {
    const runtime = new ManualClock()
    const { broker, send } = await setUp({ runtime })
    const waiting = send()
    const request = await broker.taken('EndTxn')
    const past = send('work', { expiresAt: runtime.monotonicNow() })
    expect(await rejectedByNow(past)).toMatchObject({ kind: 'timeout', written: false })
    request.respond(endTxnResponse(0))
    expect(await waiting).toEqual({ errorCode: 0 })
  })

  test('a request that expired while the process was paused during the dial is not sent', async () => {
    const runtime = new ManualClock()
    const { broker, send } = await setUp({ script: () => {}, runtime })
    const overdue = send('work', { expiresAt: runtime.monotonicNow() + 100 })
    const versions = await broker.taken('ApiVersions')
    runtime.leap(60_000)
    versions.respond(versionsResponse())
    expect(await failureOf(overdue)).toMatchObject({ kind: 'timeout', written: false })
    expect(broker.requests.map(({ api }) => api)).toEqual(['ApiVersions'])
  })
})

describe('onlyIfIdle', () => {
  test('rejects in the same tick, without connecting, if the channel is not connected', async () => {
    const { broker, send } = await setUp()
    const refused = send('mint', { onlyIfIdle: true })
    expect(await rejectedByNow(refused)).toMatchObject({ kind: 'not-idle', written: false })
    const dialling = send('mint')
    expect(await rejectedByNow(send('mint', { onlyIfIdle: true }))).toMatchObject({ kind: 'not-idle' })
    const request = await broker.taken('EndTxn')
    expect(await rejectedByNow(send('mint', { onlyIfIdle: true }))).toMatchObject({ kind: 'not-idle', written: false })
    request.respond(endTxnResponse(0))
    expect(await dialling).toEqual({ errorCode: 0 })
    expect(broker.sockets).toHaveLength(1)
    expect(broker.requests.filter(({ api }) => api === 'EndTxn')).toHaveLength(1)
  })

  test('sends synchronously, even right after the previous response', async () => {
    const { send, sockets } = await setUp({ script: responding })
    await send('mint')
    const [socket] = sockets
    const writtenBefore = socket?.bytesWritten ?? 0
    const sent = send('mint', { onlyIfIdle: true })
    expect(socket?.bytesWritten).toBeGreaterThan(writtenBefore)
    expect(await sent).toEqual({ errorCode: 0 })
    expect(await send('mint', { onlyIfIdle: true })).toEqual({ errorCode: 0 })
  })
})

describe('versions', () => {
  const rangesWith = (...changed: Ranges): Ranges => [
    ...usualRanges.filter(([key]) => key !== changed[0]?.[0]),
    ...changed,
  ]

  test('each connection uses the newest version that its broker supports without an epoch bump (I4, constant token)', async () => {
    const releases = [3, 5, 3, 4]
    const { broker, connection, node, send } = await setUp({
      script: (request) => {
        const newest = releases[broker.sockets.indexOf(request.socket)] ?? 0
        request.respond(
          request.api === 'ApiVersions' ? versionsResponse(rangesWith([26, 0, newest])) : endTxnResponse(0),
        )
      },
    })
    for (const _ of releases) {
      await send()
      connection.reset(node, 'work')
    }
    expect(broker.requests.filter(({ api }) => api === 'EndTxn').map(({ version }) => version)).toEqual([3, 4, 3, 4])
  })

  test('a broker that serves only versions that raise the epoch gets no request', async () => {
    const { broker, send } = await setUp({
      script: (request) => request.respond(versionsResponse(rangesWith([26, 5, 6]))),
    })
    expect(await failureOf(send())).toMatchObject({
      kind: 'unsupported',
      message: expect.stringContaining('upgrade mandate'),
    })
    expect(broker.requests.map(({ api }) => api)).toEqual(['ApiVersions'])
  })

  test.each([
    [3, ['a', 'b', 'c']],
    [2, ['a', 'b']],
    [0, 'closed'],
  ])(
    'FindCoordinator before v4 sends one request per key (the broker responds to at most %i)',
    async (responses, outcome) => {
      let asked = 0
      const { connection } = await setUp({
        script: (request) => {
          if (request.api === 'ApiVersions') return request.respond(versionsResponse(rangesWith([10, 0, 3])))
          asked += 1
          if (asked > responses) return void request.socket.end()
          const response = new WireWriter().int32(0).int16(0).compactString(null)
          request.respond(response.int32(asked).compactString('host').int32(9092).tags().toBuffer())
        },
      })
      const request = { api: 'FindCoordinators', keyType: 'transaction', keys: ['a', 'b', 'c'] } as const
      const found = connection.request('seed', 'work', request, { expiresAt: systemRuntime.monotonicNow() + 5000 })
      if (typeof outcome === 'string') return expect(await failureOf(found)).toMatchObject({ kind: outcome })
      expect((await found).coordinators.map(({ key, node }) => [key, node.id])).toEqual(
        outcome.map((key, index) => [key, index + 1]),
      )
    },
  )
})

describe('responses', () => {
  test('an unsupported API version is named in the error, and later requests still work', async () => {
    const { connection, node, send } = await setUp({
      script: (request) => {
        if (request.api === 'ApiVersions') {
          request.respond(
            versionsResponse([
              [3, 0, 9],
              [26, 0, 2],
              [25, 0, 3],
            ]),
          )
        } else request.respond(endTxnResponse(0))
      },
    })
    const unsupported = await failureOf(send())
    expect(unsupported).toMatchObject({ kind: 'unsupported', written: false })
    expect(unsupported.message).toMatch(
      'supports EndTxn only in versions 0 to 2; mandate needs versions 3 to 4: run Kafka 3.0 or later',
    )
    const expiresAt = systemRuntime.monotonicNow() + 5000
    const lookup: ApiRequest<'DescribeTransactions'> = { api: 'DescribeTransactions', transactionalIds: [] }
    const absent = await failureOf(connection.request(node, 'work', lookup, { expiresAt }))
    expect(absent).toMatchObject({ kind: 'unsupported', message: expect.stringContaining('DescribeTransactions') })
    const add: ApiRequest<'AddOffsetsToTxn'> = { ...endTxn, api: 'AddOffsetsToTxn', groupId: 'g' }
    expect(await connection.request(node, 'work', add, { expiresAt })).toEqual({ errorCode: 0 })
  })

  test('connecting to a KRaft controller fails with an error that says it is a controller', async () => {
    const controllerRanges = usualRanges.filter(([key]) => key !== 3)
    const { send } = await setUp({ script: (request) => request.respond(versionsResponse(controllerRanges)) })
    const failure = await failureOf(send())
    expect(failure).toMatchObject({ kind: 'unsupported', written: false })
    expect(failure.message).toContain('KRaft controller')
  })

  test('an undecodable response fails as malformed, and closes its connection', async () => {
    const { broker, send, complaints } = await setUp()
    const unreadable = send()
    const request = await broker.taken('EndTxn')
    request.respond(Buffer.from('00', 'hex'))
    expect(await failureOf(unreadable)).toMatchObject({ kind: 'malformed', written: true })
    await broker.allClosed()
    expect(complaints).toEqual([])
  })

  test.each(['00000000', '000000020000', 'ffffffff', '80000000'])(
    'the invalid frame %s fails the request and closes its connection',
    async (hex) => {
      const { broker, send } = await setUp()
      const sent = send()
      const { socket } = await broker.taken('EndTxn')
      socket.write(Buffer.from(hex, 'hex'))
      const failure = await failureOf(sent)
      expect(failure).toMatchObject({ kind: 'closed', written: true })
      expect(failure.message).toContain('not a Kafka response')
      await broker.allClosed()
    },
  )

  test('a value that does not fit its field fails only its own request, with a RangeError', async () => {
    const { broker, connection, node, send } = await setUp()
    const other = send()
    const wrong = connection.request(
      node,
      'work',
      { ...endTxn, producerEpoch: 40_000 },
      { expiresAt: systemRuntime.monotonicNow() + 5000 },
    )
    await expect(wrong).rejects.toBeInstanceOf(RangeError)
    const request = await broker.taken('EndTxn')
    request.respond(endTxnResponse(0))
    expect(await other).toEqual({ errorCode: 0 })
  })

  test('throttling by the broker delays requests, and their deadlines still apply', async () => {
    const runtime = new ManualClock()
    const { broker, send } = await setUp({ runtime })
    const first = send('mint')
    const request = await broker.taken('EndTxn')
    request.respond(endTxnResponse(0, 300))
    await first
    expect(await rejectedByNow(send('mint', { onlyIfIdle: true }))).toMatchObject({ kind: 'not-idle' })
    const impatient = send('mint', { expiresAt: runtime.monotonicNow() + 100 })
    const patient = send('mint')
    await runtime.advance(100)
    expect(await rejectedByNow(impatient)).toMatchObject({ kind: 'timeout', written: false })
    expect(broker.requests.filter(({ api }) => api === 'EndTxn')).toHaveLength(1)
    await runtime.advance(200)
    const second = await broker.taken('EndTxn')
    second.respond(endTxnResponse(2))
    expect(await patient).toEqual({ errorCode: 2 })
    expect(broker.sockets).toHaveLength(1)
  })
})

describe('throttling', () => {
  test('that the broker asks for in ApiVersions delays the first request', async () => {
    const runtime = new ManualClock()
    const script: Script = (request) => {
      request.respond(request.api === 'ApiVersions' ? versionsResponse(usualRanges, 300) : endTxnResponse(0))
    }
    const { broker, send } = await setUp({ runtime, script })
    const paused = send()
    await broker.taken('ApiVersions')
    const deadlineAndPause = 2
    while (runtime.pendingTimers < deadlineAndPause) await new Promise((resolve) => setImmediate(resolve))
    await runtime.advance(299)
    expect(broker.requests).toHaveLength(1)
    await runtime.advance(1)
    expect(await paused).toEqual({ errorCode: 0 })
  })

  test('ends with its connection', async () => {
    const runtime = new ManualClock()
    const { broker, connection, node, send } = await setUp({ runtime })
    const first = send()
    const request = await broker.taken('EndTxn')
    request.respond(endTxnResponse(0, 1_000_000))
    await first
    connection.reset(node, 'work')
    const next = send()
    const second = await broker.taken('EndTxn')
    second.respond(endTxnResponse(1))
    expect(await next).toEqual({ errorCode: 1 })
  })
})

describe('SASL', () => {
  const sasl = { mechanism: 'plain', username: 'u', password: 'p' } as const

  /** Responds as a broker that lets sessions live for `lifetimeMs`, or refuses with `errorCode`. */
  function saslScript(lifetimeMs: bigint, errorCode = 0): Script {
    return (request) => {
      if (respondWithVersions(request)) return
      if (request.api === 'SaslHandshake') {
        request.respond(
          new WireWriter()
            .int16(0)
            .array(['PLAIN'], (writer, name) => writer.string(name))
            .toBuffer(),
        )
      } else if (request.api === 'SaslAuthenticate') {
        const message = errorCode === 0 ? null : 'wrong password'
        request.respond(new WireWriter().int16(errorCode).string(message).int32(0).int64(lifetimeMs).toBuffer())
      } else request.respond(endTxnResponse(0))
    }
  }

  test('refused credentials are an authentication failure', async () => {
    const { send, broker } = await setUp({ script: saslScript(0n, 58), config: { sasl } })
    const failure = await failureOf(send())
    expect(failure).toMatchObject({ kind: 'authentication', written: false })
    expect(failure.message).toContain('wrong password')
    await broker.allClosed()
  })

  test('a mechanism that the broker does not offer is an authentication failure', async () => {
    const script: Script = (request) => {
      if (respondWithVersions(request)) return
      request.respond(
        new WireWriter()
          .int16(33)
          .array(['OTHER'], (writer, name) => writer.string(name))
          .toBuffer(),
      )
    }
    const { send } = await setUp({ script, config: { sasl } })
    expect(await failureOf(send())).toMatchObject({ kind: 'authentication', written: false })
  })

  test('a connection that breaks during authentication is unreachable, not refused', async () => {
    const script: Script = (request) => {
      if (!respondWithVersions(request)) request.socket.destroy()
    }
    const { send } = await setUp({ script, config: { sasl } })
    expect(await failureOf(send())).toMatchObject({ kind: 'unreachable', written: false })
  })

  test('a silent broker during authentication makes the request time out at its deadline', async () => {
    const runtime = new ManualClock()
    const { broker, send } = await setUp({ runtime, config: { sasl, requestTimeout: 0 } })
    const silent = send()
    await broker.taken('SaslHandshake')
    await runtime.advance(5000)
    expect(await rejectedByNow(silent)).toMatchObject({ kind: 'timeout', written: false })
    await broker.allClosed()
  })

  test.each([
    ['as kafkajs sets it', 10_000],
    ['far above', 1_000_000],
  ])('credentials are renewed before the next request once due, with a threshold %s', async (_, threshold) => {
    const runtime = new ManualClock()
    // kafkajs takes any session that is shorter than the threshold for one that is always due.
    const config = { sasl, reauthenticationThreshold: threshold }
    const { broker, send } = await setUp({ script: saslScript(1000n), runtime, config })
    await send('mint')
    expect(await send('mint', { onlyIfIdle: true })).toEqual({ errorCode: 0 })
    await runtime.advance(500)
    expect(await rejectedByNow(send('mint', { onlyIfIdle: true }))).toMatchObject({
      kind: 'not-idle',
      message: expect.stringContaining('SASL'),
    })
    const both = [send('mint'), send('mint')]
    expect(await rejectedByNow(send('mint', { onlyIfIdle: true }))).toMatchObject({ kind: 'not-idle' })
    expect(await Promise.all(both)).toEqual([{ errorCode: 0 }, { errorCode: 0 }])
    const dial = ['ApiVersions', 'SaslHandshake', 'SaslAuthenticate']
    const renewal = ['SaslHandshake', 'SaslAuthenticate']
    expect(broker.requests.map(({ api }) => api)).toEqual([...dial, 'EndTxn', 'EndTxn', ...renewal, 'EndTxn', 'EndTxn'])
    expect(await send('mint', { onlyIfIdle: true })).toEqual({ errorCode: 0 })
  })

  /** Sessions of 1 s, whose renewal is refused. `logsIn`: whether each log-in of a new connection is accepted. */
  function refusingScript(logsIn: readonly boolean[]): Script {
    const authenticated = new Set<unknown>()
    const ahead = [...logsIn]
    return (request) => {
      const isRenewal = authenticated.has(request.socket)
      if (request.api === 'SaslAuthenticate') authenticated.add(request.socket)
      const isRefused = isRenewal || (request.api === 'SaslAuthenticate' && ahead.shift() === false)
      saslScript(1000n, isRefused ? 58 : 0)(request)
    }
  }

  test('a refused reauthentication opens a new connection, and no request fails', async () => {
    const runtime = new ManualClock()
    const { broker, send } = await setUp({ script: refusingScript([true, true]), runtime, config: { sasl } })
    await send()
    await runtime.advance(500)
    expect(await Promise.all([send(), send()])).toEqual([{ errorCode: 0 }, { errorCode: 0 }])
    expect(broker.sockets).toHaveLength(2)
  })

  test('refused credentials are not a permanent failure after an earlier successful log-in', async () => {
    const runtime = new ManualClock()
    const { send } = await setUp({ script: refusingScript([true, false, true]), runtime, config: { sasl } })
    await send()
    await runtime.advance(500)
    const failure = await failureOf(send())
    expect(failure).toMatchObject({ kind: 'unreachable', written: false })
    expect(failure.message).toContain('wrong password')
    expect(await send()).toEqual({ errorCode: 0 })
  })

  test('an unreachable OAuth server fails the request, and the next request succeeds', async () => {
    let isAway = true
    const oauthBearerProvider = async () => {
      if (isAway) throw new TypeError('fetch failed', { cause: new Error('connect ECONNREFUSED') })
      return { value: 'eyJ.bearer-token' }
    }
    const script: Script = (request) => {
      if (request.api !== 'SaslHandshake') return saslScript(0n)(request)
      const mechanisms = new WireWriter().int16(0).array(['OAUTHBEARER'], (writer, name) => writer.string(name))
      request.respond(mechanisms.toBuffer())
    }
    const { send } = await setUp({ script, config: { sasl: { mechanism: 'oauthbearer', oauthBearerProvider } } })
    const failure = await failureOf(send())
    expect(failure).toMatchObject({ kind: 'unreachable', written: false })
    expect(failure.message).toContain('fetch failed (connect ECONNREFUSED)')
    expect(failure.cause).not.toMatchObject({ code: 'CONFIG' })
    isAway = false
    expect(await send()).toEqual({ errorCode: 0 })
    expect(thrownText('refused eyJ.bearer-token')).toBe('refused ***')
  })

  test('no later error text shows the password', async () => {
    const { send } = await setUp({ script: saslScript(0n), config: { sasl: { ...sasl, password: 'quoted-later' } } })
    await send()
    expect(thrownText('refused quoted-later')).toBe('refused ***')
  })

  test('a session without an expiry is never reauthenticated', async () => {
    const runtime = new ManualClock()
    const { broker, send } = await setUp({ script: saslScript(0n), runtime, config: { sasl } })
    await send()
    // In steps, because a long pause drops idle connections.
    for (let step = 0; step < 200; step++) {
      await runtime.advance(50_000)
      await send()
    }
    expect(broker.requests.filter(({ api }) => api === 'SaslAuthenticate')).toHaveLength(1)
  })
})
