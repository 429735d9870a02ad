/** A new client tells a live lease from an expired one at once, by the clock of the transaction coordinator. */
import fc from 'fast-check'
import { describe, expect, test, vi } from 'vitest'
import type { CoordinationClient, LeadershipStatus } from '../../../src/index.js'
import type { ArrivedRequest, Fault } from '../../../src/testing/index.js'
import { clock, cluster, durationOf, freshCluster, pause, record } from '../../support/memory.js'
import { type ClientProcess, killProcess, startProcess, useProcesses } from '../../support/memory-processes.js'
import { SimulatedProcess } from '../../support/simulated-process.js'

const hourMs = 3_600_000
const leaseMs = 30_000
const requestTimeoutMs = 5_000
const setup = { brokers: 3, topics: ['orders'] }
useProcesses(setup)

async function leader(role = 'jobs', options = {}) {
  const process = startProcess(`leader-of-${role}`, options)
  return { ...process, leadership: await clock.settle(process.client.acquire(role)) }
}

const observer = (wallOffsetMs = 0): ClientProcess['client'] => startProcess('observer', { wallOffsetMs }).client
const look = (wallOffsetMs = 0): Promise<LeadershipStatus> => clock.settle(observer(wallOffsetMs).describe('jobs'))

const callNames = ['describe', 'roles', 'watch'] as const
const calls = {
  describe: (client: CoordinationClient) => client.describe('jobs'),
  roles: async (client: CoordinationClient) => (await client.roles())[0],
  watch: async (client: CoordinationClient) => (await client.watch('jobs').next()).value,
}

/** The requests that reach the brokers from now on, without the long polls. */
function requests(): readonly ArrivedRequest[] {
  const arrived: ArrivedRequest[] = []
  const note = (one: ArrivedRequest): boolean => {
    if (one.request.api !== 'Fetch') arrived.push(one)
    return false
  }
  cluster.rule({ when: note }, { do: 'drop' })
  return arrived
}

/** Every time is by one clock here, so the lease's own deadline is the truth. */
function expectTruth({ state, lease }: LeadershipStatus): void {
  const leftMs = Number(lease?.deadline) - clock.wallNow()
  if (leftMs > 0) expect(state).toBe('held')
  if (leftMs < -1_000) expect(state).toBe('expired')
  expect(Math.abs(Number(lease?.expiresInMs) - Math.max(0, leftMs))).toBeLessThan(1_000)
}

describe('a new client', () => {
  test("is right about a lease of any age and length, whatever the reader's clock says", async () => {
    const cases = fc.record({
      length: fc.constantFrom(2_000, leaseMs, 900_000),
      age: fc.double({ min: 0, max: 3, noNaN: true }),
      wallOffsetMs: fc.oneof(fc.integer({ min: -2_000, max: 2_000 }), fc.integer({ min: -hourMs, max: hourMs })),
      call: fc.constantFrom(...callNames),
      probeMs: fc.integer({ min: 0, max: 5 }),
    })
    const property = fc.asyncProperty(cases, async ({ length, age, wallOffsetMs, call, probeMs }) => {
      freshCluster(setup)
      killProcess(await leader('jobs', { leaseMs: length }))
      await clock.advance(Math.round(age * length))
      if (probeMs > 0) cluster.rule({ api: 'ListTransactions', times: 1_000 }, { do: 'delayAnswer', ms: probeMs })
      const process = startProcess('observer', { wallOffsetMs })
      expectTruth(await clock.settle(calls[call](process.client)))
      killProcess(process)
    })
    await fc.assert(property, { numRuns: 100 })
  })

  test.each([0, hourMs, -hourMs])('sees that a leader died six days ago, with a clock off by %i ms', async (offMs) => {
    killProcess(await leader())
    await clock.advance(6 * 24 * hourMs)
    expect(await look(offMs)).toMatchObject({ state: 'expired', lease: { expiresInMs: 0 } })
  })

  test.each([hourMs, -hourMs])(
    'sees an expired lease if probes take time, with a clock off by %i ms',
    async (offMs) => {
      killProcess(await leader())
      await clock.advance(600_000)
      cluster.rule({ api: 'ListTransactions', times: 1_000 }, { do: 'delayAnswer', ms: 20 })
      expect(await look(offMs)).toMatchObject({ state: 'expired' })
      expect(await clock.settle(observer(offMs).roles())).toMatchObject([{ state: 'expired' }])
    },
  )

  test.each([0, hourMs, -hourMs])(
    'sees a leader that writes without pause, with a clock off by %i ms',
    async (offMs) => {
      freshCluster({ ...setup, timings: { stateWriteMs: 2, replicationMs: 1, markerMs: 3 } })
      const { leadership } = await leader()
      let isWriting = true
      const writing = (async () => {
        while (isWriting) await leadership.send(record('a'))
      })()
      for (let round = 0; round < 4; round++) {
        await clock.advance(1_700)
        const status = await look(offMs)
        expect(status.state).toBe('held')
        expectTruth(status)
      }
      isWriting = false
      await clock.settle(writing)
    },
  )

  test('counts a lease from its record, if that came at the end of a long transaction', async () => {
    const led = await leader()
    await clock.settle(
      led.leadership.transact(async (transaction) => {
        await transaction.send(record('a'))
        await pause(6_000)
      }),
    )
    killProcess(led)
    await clock.advance(1_000)
    const status = await look()
    expect(status.lease?.expiresInMs).toBeGreaterThan(28_000)
    expectTruth(status)
  })

  test('writes nothing, and needs one more round of requests if its clock is right', async () => {
    await leader()
    await clock.advance(4_000)
    const arrived = requests()
    await look()
    const apis = arrived.map(({ request }) => request.api)
    expect(apis.slice(apis.indexOf('DescribeTransactions') + 1)).toEqual([
      ...Array(3).fill('ListTransactions'),
      'DescribeTransactions',
    ])
  })

  test.each([0, hourMs, -hourMs].flatMap((offMs) => [leaseMs, 900_000].map((length) => [offMs, length] as const)))(
    'dates many roles by at most 40 requests, with a clock off by %i ms and leases of %i ms',
    async (offMs, length) => {
      const { client } = startProcess('leader', { leaseMs: length })
      await clock.settle(Promise.all(Array.from({ length: 60 }, (_, index) => client.acquire(`role-${index}`))))
      await clock.advance(2_000)
      const arrived = requests()
      const statuses = await clock.settle(observer(offMs).roles())
      expect(statuses.filter(({ state }) => state === 'held')).toHaveLength(60)
      const isProbe = ({ request }: ArrivedRequest): boolean =>
        request.api === 'ListTransactions' ||
        (request.api === 'DescribeTransactions' && request.transactionalIds.length === 1)
      // Each of the three new sockets also begins with an ApiVersions.
      expect(arrived.filter(isProbe).length + 3).toBeLessThanOrEqual(40)
    },
  )

  test('shares its probes among many calls of describe', async () => {
    const { client } = startProcess('leader')
    const roles = Array.from({ length: 60 }, (_, index) => `role-${index}`)
    await clock.settle(Promise.all(roles.map((role) => client.acquire(role))))
    await clock.advance(2_000)
    const arrived = requests()
    const asker = observer()
    const statuses = await clock.settle(Promise.all(roles.slice(0, 30).map((role) => asker.describe(role))))
    for (const role of roles.slice(30)) statuses.push(await clock.settle(asker.describe(role)))
    expect(new Set(statuses.map(({ state }) => state))).toEqual(new Set(['held']))
    expect(arrived.filter(({ request }) => request.api === 'ListTransactions').length).toBeLessThanOrEqual(18)
  })
})

test('describe sends no probe for a lease that the client has seen renewed', async () => {
  await leader()
  const client = observer()
  await clock.settle(client.describe('jobs'))
  await clock.advance(11_000)
  const arrived = requests()
  expect(await clock.settle(client.describe('jobs'))).toMatchObject({ state: 'held' })
  expect(arrived.map(({ request }) => request.api).sort()).toEqual([
    'ApiVersions',
    'DescribeTransactions',
    'ListOffsets',
  ])
})

describe('without evidence', () => {
  test.each<Fault>([
    { do: 'drop' },
    { do: 'cut' },
    { do: 'delayAnswer', ms: 60_000 },
    { do: 'answer', errorCode: 14 },
    { do: 'answer', errorCode: 15 },
  ])('the state is unproven within a second, and a call after the measurement probes again: %j', async (fault) => {
    await leader()
    await clock.advance(1_000)
    const client = observer()
    const rule = cluster.rule({ api: 'ListTransactions', times: 1_000 }, fault)
    const told = client.describe('jobs')
    expect(await durationOf(told)).toBeLessThan(1_000)
    expect(await told).toMatchObject({ state: 'unproven' })
    rule.remove()
    await clock.advance(fault.do === 'delayAnswer' ? requestTimeoutMs + 1 : 1)
    expect(await clock.settle(client.describe('jobs'))).toMatchObject({ state: 'held' })
  })

  test("a dead leader is not held after the brokers' clock was set back", async () => {
    let brokers: SimulatedProcess | undefined
    freshCluster({
      ...setup,
      runtimeOf: (base) => {
        brokers = new SimulatedProcess('brokers', base, { seed: 1, wallOffsetMs: hourMs })
        return brokers
      },
    })
    killProcess(await leader())
    await clock.advance(600_000)
    brokers?.stepWall(-hourMs)
    cluster.rule({ api: 'ListTransactions', times: 1_000 }, { do: 'delay', ms: 1 })
    cluster.rule({ api: 'DescribeTransactions', times: 1_000 }, { do: 'delay', ms: 1 })
    expect(await look()).toMatchObject({ state: 'unproven' })
  })

  test('a short timeoutMs still gives unproven, and no error', async () => {
    await leader()
    cluster.rule({ api: 'ListTransactions', times: 1_000 }, { do: 'drop' })
    expect(await clock.settle(observer().describe('jobs', { timeoutMs: 300 }))).toMatchObject({ state: 'unproven' })
  })

  test("a probe that hangs does not delay the client's own renewals", async () => {
    await leader()
    const { client, leadership } = await leader('mine', { leaseMs: 2_000 })
    cluster.rule({ api: 'ListTransactions', times: 1_000 }, { do: 'delay', ms: 60_000 })
    const told = client.roles()
    for (let write = 0; write < 20; write++) {
      expect(await durationOf(leadership.send(record('a')))).toBeLessThan(100)
      await clock.advance(100)
    }
    expect(await told).toMatchObject([{ state: expect.any(String) }, { state: expect.any(String) }])
    await clock.advance(60_000)
    expect(leadership.signal.aborted).toBe(false)
  })
})

describe('over a slow link', () => {
  /** TCP, TLS 1.2, ApiVersions and SCRAM take seven round trips. */
  function distantObserver(roundTripMs: number, { wallOffsetMs = 0, dialMs = 7 * roundTripMs } = {}) {
    const process = startProcess('observer', { wallOffsetMs })
    const { link } = process
    const dial = link.dial.bind(link)
    const dials = vi.spyOn(link, 'dial').mockImplementation((...given) => clock.setTimer(dialMs, () => dial(...given)))
    const carry = link.carry.bind(link)
    link.carry = (passage) => clock.setTimer(roundTripMs / 2, () => carry(passage))
    return { ...process, dials }
  }

  describe.each([140, 300])('with a round trip of %i ms', (roundTripMs) => {
    test.each([0, hourMs, -hourMs].flatMap((offMs) => callNames.map((call) => [call, offMs] as const)))(
      'the first %s sees a dead leader, with a clock off by %i ms',
      async (call, wallOffsetMs) => {
        killProcess(await leader())
        await clock.advance(60_000)
        const { client } = distantObserver(roundTripMs, { wallOffsetMs })
        expect(await clock.settle(calls[call](client))).toMatchObject({ state: 'expired' })
      },
    )

    test('the first describe sees a live lease, and a later one does not dial', async () => {
      killProcess(await leader('jobs', { leaseMs: 900_000 }))
      await clock.advance(60_000)
      const { client, dials } = distantObserver(roundTripMs)
      expect(await clock.settle(client.describe('jobs'))).toMatchObject({ state: 'held' })
      await clock.advance(10_000)
      dials.mockClear()
      expect(await clock.settle(client.describe('jobs'))).toMatchObject({ state: 'held' })
      expect(dials).not.toHaveBeenCalled()
    })
  })

  test('a dial that outlasts the call serves the next call', async () => {
    killProcess(await leader())
    await clock.advance(60_000)
    const { client, dials } = distantObserver(0, { dialMs: 2_000 })
    await clock.settle(client.describe('jobs', { waitMs: 1 }))
    expect(await clock.settle(client.describe('jobs', { timeoutMs: 500 }))).toMatchObject({ state: 'unproven' })
    dials.mockClear()
    await clock.advance(2_000)
    expect(await clock.settle(client.describe('jobs'))).toMatchObject({ state: 'expired' })
    expect(dials).not.toHaveBeenCalled()
  })

  test('a slow lookup lengthens the wait for probes by at most 3 s', async () => {
    killProcess(await leader())
    const dropped = cluster.rule({ api: 'ListTransactions', times: 1_000 }, { do: 'drop' })
    const told = distantObserver(1_000, { dialMs: 0 }).client.describe('jobs', { timeoutMs: 60_000 })
    await clock.settle(dropped.hit())
    // The probe took half a round trip to arrive.
    expect(await durationOf(told)).toBe(3_900 - 500)
  })

  test.each([100, 2_000])('close ends a measurement after %i ms at once, and leaves no timer', async (afterMs) => {
    killProcess(await leader())
    const dropped = cluster.rule({ api: 'ListTransactions', times: 1_000 }, { do: 'drop' })
    const { client, process } = startProcess('observer')
    const setTimer = process.setTimer.bind(process)
    const fired = vi.fn((callback: () => void) => callback())
    vi.spyOn(process, 'setTimer').mockImplementation((ms, callback) => setTimer(ms, () => fired(callback)))
    const told = Promise.allSettled([client.describe('jobs'), client.roles(), client.describe('jobs')])
    await clock.settle(dropped.hit())
    await clock.advance(afterMs)
    expect(await durationOf(Promise.all([client.close(), told]))).toBe(0)
    fired.mockClear()
    await clock.advance(60_000)
    expect(fired).not.toHaveBeenCalled()
  })
})

describe('a monitor that was frozen while its leader renewed', () => {
  async function thawedMonitor({ isAsleep = false, diesAfterMs = 21_000 } = {}): Promise<CoordinationClient> {
    const led = await leader()
    const { client, process } = startProcess('monitor')
    await clock.settle(client.roles())
    if (isAsleep) process.suspend()
    else process.stop()
    await clock.advance(diesAfterMs)
    killProcess(led)
    await clock.advance(120_000 - diesAfterMs)
    if (isAsleep) process.wake()
    else process.continue()
    await clock.advance(100)
    return client
  }

  test.each([false, true].flatMap((isAsleep) => callNames.map((call) => [call, isAsleep] as const)))(
    'sees by a new %s that the lease has expired (its monotonic clock stood still: %s)',
    async (call, isAsleep) => {
      const client = await thawedMonitor({ isAsleep })
      expect(await clock.settle(calls[call](client))).toMatchObject({ state: 'expired', lease: { expiresInMs: 0 } })
    },
  )

  test('sees a lease end on time that was still live at the thaw', async () => {
    const client = await thawedMonitor({ diesAfterMs: 105_000 })
    const { state, lease } = await clock.settle(client.describe('jobs'))
    expect(state).toBe('held')
    await clock.advance(Number(lease?.deadline) - clock.wallNow() + 1_000)
    expect(await clock.settle(client.describe('jobs'))).toMatchObject({ state: 'expired' })
  })

  test('counts from the receipt with waitMs', async () => {
    const client = await thawedMonitor()
    expect(await clock.settle(client.describe('jobs', { waitMs: 1 }))).toMatchObject({ state: 'held' })
  })
})

test.each([
  { leaderOffMs: 0, readerOffMs: hourMs, probesFail: false },
  { leaderOffMs: -hourMs, readerOffMs: 0, probesFail: false },
  { leaderOffMs: 0, readerOffMs: hourMs, probesFail: true },
])('a renewed lease stays held if only a wrong clock puts its deadline in the past: %j', async (given) => {
  await leader('jobs', { wallOffsetMs: given.leaderOffMs })
  if (given.probesFail) cluster.rule({ api: 'ListTransactions', times: 1_000 }, { do: 'cut' })
  const client = observer(given.readerOffMs)
  await clock.settle(client.describe('jobs'))
  for (let renewal = 0; renewal < 4; renewal++) {
    await clock.advance(11_000)
    expect(await clock.settle(client.describe('jobs'))).toMatchObject({ state: 'held' })
  }
})

describe('with waitMs', () => {
  test('describe waits for a renewal, also after a plain call', async () => {
    killProcess(await leader())
    await clock.advance(5_000)
    const client = observer()
    expect(await clock.settle(client.describe('jobs'))).toMatchObject({ state: 'held' })
    expect(await clock.settle(client.describe('jobs', { waitMs: 1 }))).toMatchObject({ state: 'unproven' })
    const told = client.describe('jobs', { waitMs: 35_000 })
    expect(await durationOf(told)).toBeGreaterThan(29_000)
    expect(await told).toMatchObject({ state: 'expired' })
  })

  test('roles sends no probe', async () => {
    killProcess(await leader())
    await clock.advance(60_000)
    const arrived = requests()
    expect(await clock.settle(observer().roles({ waitMs: 1_000 }))).toMatchObject([{ state: 'unproven' }])
    expect(arrived.filter(({ request }) => request.api === 'ListTransactions')).toEqual([])
  })
})

describe('watch', () => {
  test('dates a renewal whose commit marker comes after the first status', async () => {
    freshCluster({ ...setup, timings: { markerMs: 200 } })
    const { leadership } = await leader()
    await clock.advance(1_000)
    const renewed = leadership.renew()
    await clock.advance(10)
    const states: string[] = []
    const watching = (async () => {
      for await (const { state } of observer().watch('jobs')) if (states.push(state) === 2) break
    })()
    await clock.settle(renewed)
    await clock.advance(1_000)
    await clock.settle(leadership.resign())
    await clock.settle(watching)
    expect(states).toEqual(['held', 'vacant'])
  })

  test('reports the expiry when the lease ends, and not a lease after its own start', async () => {
    killProcess(await leader())
    await clock.advance(20_000)
    const statuses = observer(hourMs).watch('jobs')
    expect((await clock.settle(statuses.next())).value).toMatchObject({ state: 'held' })
    const next = statuses.next()
    expect(Math.abs((await durationOf(next)) - 10_000)).toBeLessThan(1_000)
    expect((await next).value).toMatchObject({ state: 'expired' })
  })

  test('goes from held to expired, also if the leader wrote after its last renewal and the queue changes', async () => {
    const led = await leader()
    await clock.advance(4_000)
    await clock.settle(led.leadership.send(record('a')))
    killProcess(led)
    const states: string[] = []
    const watching = (async () => {
      for await (const { state } of observer().watch('jobs')) if (states.push(state) === 2) break
    })()
    await clock.advance(28_000)
    const standby = startProcess('standby')
    standby.client.acquire('jobs').catch(() => undefined)
    cluster.rule({ api: 'InitProducerId', times: 1_000 }, { do: 'drop' })
    await clock.settle(watching)
    expect(states).toEqual(['held', 'expired'])
    killProcess(standby)
  })
})
