/** Clusters that respond to every request, but slowly. The clients run their real dials in virtual time. */
import { describe, expect, test } from 'vitest'
import { defineEntity } from '../../../src/entities/index.js'
import type { ClientOptions, CoordinationClient } from '../../../src/index.js'
import { distantKafka } from '../../support/distant-kafka.js'
import {
  clock,
  cluster,
  durationOf,
  failure,
  freshCluster,
  newClient,
  record,
  until,
  watchedClient,
  withOrders,
  written,
} from '../../support/memory.js'
import { type Delay, type Dials, virtualKafka } from './virtual-sockets.js'

const settle = <T>(task: Promise<T>): Promise<T> => clock.settle(task, { withinMs: 300_000 })
const slow =
  /^Kafka's responses are slow: the quickest recent one took [\d.]+ s\..* raise leaseMs and requestTimeoutMs to (\d+)$/
const silent = /has (not )?answered|have not answered|has not responded/

const Counter = defineEntity({
  name: 'counters',
  initial: () => ({ count: 0 }),
  methods: { add: (state) => ++state.count },
})

interface Setup extends Dials {
  readonly ms: number
  readonly brokers?: number
  /** The requests that take no time. */
  readonly quick?: readonly string[]
}

function slowClient({ ms, brokers = 1, quick = [], ...dials }: Setup, options: Partial<ClientOptions> = {}) {
  freshCluster({ ...withOrders, brokers })
  const kafka = virtualKafka(({ api = '' }) => (quick.includes(api) ? 0 : ms), dials)
  return watchedClient({ kafka, ...options })
}

async function leadsAndWrites(client: CoordinationClient): Promise<void> {
  const leadership = await settle(client.acquire('role'))
  for (const value of ['a', 'b', 'c']) await settle(leadership.send(record(value)))
  await clock.advance(120_000)
  expect(leadership.signal.reason).toBeUndefined()
  expect((await written()).map(({ value }) => String(value))).toEqual(['a', 'b', 'c'])
}

describe.each<Setup>([
  { ms: 2_500 },
  { ms: 2_500, brokers: 3, quick: ['Fetch'] },
  { ms: 1_500, hasSasl: true },
  { ms: 1_500, brokers: 3, hasSasl: true },
  { ms: 1_500, brokers: 3, hasSasl: true, connectMs: 3_000 },
  // A broker's network threads serve a log-in, so it is quick even if the broker's request queue is long.
  { ms: 2_500, hasSasl: true, quick: ['ApiVersions', 'SaslHandshake', 'SaslAuthenticate'] },
])('with %j, a new client with defaults', (setup) => {
  test('leads, writes and keeps its term', async () => {
    const { client, warnings } = slowClient(setup)
    await leadsAndWrites(client)
    expect(warnings.filter((text) => silent.test(text))).toEqual([])
  })

  test('describes a role', async () => {
    const { client } = slowClient(setup)
    await clock.settle(newClient({ memberId: 'other' }).acquire('role'))
    // Whether a renewal proves the leader during the call is a matter of chance.
    expect(await settle(client.describe('role'))).toMatchObject({ holder: 'other', authority: 'current' })
  })

  test('reads a topic', async () => {
    const { client } = slowClient(setup)
    await clock.settle((await clock.settle(newClient().acquire('role'))).send(record('a')))
    const { value: batch } = await settle(client.read('orders', { from: 'earliest' }).next())
    expect(batch.messages.map(({ value }: { value: unknown }) => String(value))).toEqual(['a'])
  })
})

test.each<Setup>([
  { ms: 2_500, connectMs: 2_500 },
  { ms: 1_500, hasSasl: true, connectMs: 4_500 },
])('with %j, a new client reads, although its first request times out before any response', async (setup) => {
  const { client } = slowClient(setup)
  await clock.settle((await clock.settle(newClient().acquire('role'))).send(record('a')))
  const { value: batch } = await settle(client.read('orders', { from: 'earliest' }).next())
  expect(batch.messages).toHaveLength(1)
})

test('verify blames slow responses for a broker that it could not reach in time, and its advice works', async () => {
  const unreachable = async (options = {}) => {
    const { client } = slowClient({ ms: 1_500, hasSasl: true })
    await clock.settle(newClient().acquire('role'))
    return (await settle(client.verify(options))).filter(({ code }) => code === 'broker-unreachable')
  }
  expect(await unreachable()).toMatchObject([{ found: expect.stringMatching(/responses are slow.* timeout/) }])
  expect(await unreachable({ timeoutMs: 90_000 })).toEqual([])
})

test("a new client's read passes a silent bootstrap broker", async () => {
  freshCluster({ ...withOrders, brokers: 3 })
  await clock.settle((await clock.settle(newClient().acquire('role'))).send(record('a')))
  cluster.stopBroker(1)
  const kafka = virtualKafka(({ nodeId }) => (nodeId === 1 ? Number.POSITIVE_INFINITY : 0))
  const { value: batch } = await settle(newClient({ kafka }).read('orders', { from: 'earliest' }).next())
  expect(batch.messages).toHaveLength(1)
})

test('a client leads also if the time is spent in the network', async () => {
  freshCluster({ ...withOrders, brokers: 3 })
  await leadsAndWrites(watchedClient({ kafka: distantKafka(clock, cluster, 2_500) }).client)
})

test('a client whose requestTimeoutMs covers only two responses leads', async () => {
  const { client } = slowClient({ ms: 2_000, quick: ['Fetch'] }, { requestTimeoutMs: 5_000, leaseMs: 60_000 })
  await clock.settle(newClient().acquire('creates-the-topic'))
  await leadsAndWrites(client)
})

test.each<[Setup, Partial<ClientOptions>]>([
  [{ ms: 800 }, {}],
  [{ ms: 800 }, { requestTimeoutMs: 5_000 }],
  [{ ms: 1_500, brokers: 3, hasSasl: true }, {}],
  [{ ms: 2_000, brokers: 3 }, {}],
  [{ ms: 2_500 }, { leaseMs: 50_000 }],
])("with %j and %j, a fleet's first member serves", async (setup, options) => {
  const counters = await settle(Counter.serve({ client: slowClient(setup, options).client }))
  expect(await settle(counters.get('one').add())).toBe(1)
})

describe.each<Setup>([{ ms: 4_000, brokers: 3 }, { ms: 7_000 }, { ms: 6_000, brokers: 3, hasSasl: true }])(
  'with %j',
  (setup) => {
    test('the warnings say that responses are slow, and their advice works', async () => {
      const { client, warnings } = slowClient(setup)
      void client.acquire('role').catch(() => undefined)
      await clock.advance(200_000)
      expect(warnings.filter((text) => silent.test(text))).toEqual([])
      const advisedMs = Number(slow.exec(warnings[0] ?? '')?.[1])
      await leadsAndWrites(slowClient(setup, { leaseMs: advisedMs, requestTimeoutMs: advisedMs }).client)
    })

    test('a call that times out says so too', async () => {
      const error = await failure(slowClient(setup).client.describe('role', { timeoutMs: 9_000 }))
      expect(error).toMatchObject({
        code: 'TRANSPORT',
        message: expect.stringMatching(/responses are slow.* raise requestTimeoutMs/),
      })
    })
  },
)

test('a slow cluster that falls silent is reported as silent', async () => {
  freshCluster(withOrders)
  let ms = 2_500
  const { client, warnings } = watchedClient({ kafka: virtualKafka(() => ms) })
  await settle(client.acquire('role'))
  ms = Number.POSITIVE_INFINITY
  await until(() => warnings.some((text) => text.startsWith('No Kafka broker has answered')), 60_000)
})

describe('a request to a silent cluster still times out after 5 s', () => {
  /** Runs a client through `history`, and returns its request timeout, of which `describe` gets three. */
  async function timeoutAfter(
    history: (client: CoordinationClient, set: (delay: Delay) => void) => Promise<unknown>,
  ): Promise<number> {
    freshCluster({ ...withOrders, brokers: 3 })
    let delay: Delay = () => 0
    const { client } = watchedClient({ kafka: virtualKafka((request) => delay(request), { hasSasl: true }) })
    await history(client, (next) => {
      delay = next
    })
    delay = () => Number.POSITIVE_INFINITY
    return (await durationOf(failure(client.describe('other')))) / 3
  }

  test('unless the cluster was slow', async () => {
    const ms = await timeoutAfter(async (client, set) => {
      set(() => 1_500)
      await settle(client.acquire('role'))
    })
    expect(ms).toBeGreaterThan(5_000)
  })

  test.each([1, 2, 3])('after broker %i has been silent', async (silentId) => {
    const ms = await timeoutAfter(async (client, set) => {
      await settle(client.acquire('role'))
      set(({ nodeId }) => (nodeId === silentId ? Number.POSITIVE_INFINITY : 0))
      await clock.advance(40_000)
    })
    expect(ms).toBe(5_000)
  })

  test('after a slow cluster has recovered', async () => {
    const ms = await timeoutAfter(async (client, set) => {
      set(() => 1_500)
      const leadership = await settle(client.acquire('role'))
      set(() => 0)
      await settle(leadership.renew())
    })
    expect(ms).toBe(5_000)
  })
})
