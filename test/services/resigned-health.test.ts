/** The health of a client during and after a resignation or a fence. */
import { Registry } from 'prom-client'
import { expect, test } from 'vitest'
import type { CoordinationClient, Leadership } from '../../src/index.js'
import { collectMetrics } from '../../src/metrics/index.js'
import { silentLogger } from '../support/logger.js'
import { clock, cluster, failure, newClient, pause, until, useCluster, withDelays } from '../support/memory.js'

useCluster(withDelays)

type Work = (leadership: Leadership) => Promise<void>
const calls = {
  lead: (client: CoordinationClient, work: Work) => client.lead('role', work),
  schedule: (client: CoordinationClient, work: Work) => client.schedule('role', '* * * * * *', work),
}
const endings = {
  depose: () => newClient().depose('role'),
  resign: (leadership: Leadership) => leadership.resign(),
  'await using': (leadership: Leadership) => leadership[Symbol.asyncDispose](),
  'a resignation that Kafka does not confirm': (leadership: Leadership) => {
    cluster.rule({ api: 'InitProducerId' }, { do: 'delay', ms: 600_000 })
    return leadership.resign()
  },
}
const member = (): CoordinationClient => newClient({ leaseMs: 10_000, logger: silentLogger })

test.each(
  Object.entries(calls).flatMap(([name, call]) =>
    Object.entries(endings).map(([how, end]) => ({ name, call, how, end })),
  ),
)('a function of $name that still runs a lease after $how is unhealthy', async ({ call, end }) => {
  const [client, registry] = [member(), new Registry()]
  collectMetrics({ client, registry })
  let signal: AbortSignal | undefined
  void call(client, async (leadership) => {
    signal = leadership.signal
    await end(leadership)
    await pause(600_000)
  })
  await until(() => signal?.aborted === true, 20_000)
  await clock.advance(9_900)
  expect(client.health()).toMatchObject({ isHealthy: true, roles: [{ activity: 'between-terms' }] })
  await clock.advance(200)
  const problem = expect.stringMatching(/^its term ended 10\d{3} ms ago, but its work still runs/)
  expect(client.health()).toMatchObject({ isHealthy: false, roles: [{ activity: 'between-terms', problem }] })
  expect(await registry.metrics()).toContain('mandate_healthy{role="role"} 0')
})

test('a function that resigns and returns late leaves no role behind', async () => {
  const client = member()
  await clock.settle(client.lead('role', (leadership) => leadership.resign().then(() => pause(20_000))))
  expect(client.health()).toEqual({ isHealthy: true, roles: [] })
})

test('a function that resigns and hangs counts no longer once it has timed out', async () => {
  const client = member()
  let calls = 0
  const work: Work = async (leadership) => {
    if (calls++ === 0) await leadership.resign().then(() => pause(600_000))
    for (; ; leadership.progress()) await pause(1_000)
  }
  void client.lead('role', work, { progressTimeoutMs: 20_000, onError: 'retry' })
  await clock.advance(15_000)
  expect(client.health().isHealthy).toBe(false)
  await clock.advance(10_000)
  expect(client.health()).toMatchObject({ isHealthy: true, roles: [{ activity: 'leading' }] })
})

test('a function that resigns and throws leaves the role stopped, with its error', async () => {
  const client = member()
  await failure(
    client.lead('role', (leadership) => leadership.resign().then(() => Promise.reject(new Error('broken')))),
  )
  expect(client.health().roles).toMatchObject([{ activity: 'stopped', lastError: { message: 'broken' } }])
})

test.each<[string, (client: CoordinationClient, work: Work) => Promise<unknown>]>([
  ['resign', (client, work) => client.acquire('role').then((held) => Promise.all([work(held), held.resign()]))],
  ['the return of a function', (client, work) => client.lead('role', (held) => work(held).then(() => true))],
  ['close', (client, work) => client.acquire('role').then((held) => Promise.all([work(held), client.close()]))],
])('the role has no problem at any moment of %s', async (_, run) => {
  const client = member()
  const problems = new Set<string>()
  const look = (): void => {
    for (const { problem } of client.health().roles) if (problem !== undefined) problems.add(problem)
  }
  let isOver = false
  void run(client, async ({ signal }) => {
    cluster.rule({ api: 'Produce' }, { do: 'delay', ms: 500 })
    signal.addEventListener('abort', look)
  }).then(() => {
    isOver = true
  })
  await until(() => {
    look()
    return isOver
  })
  expect([[...problems], client.health().roles]).toEqual([[], []])
})

test.each<[string, (leadership: Leadership) => Promise<unknown>]>([
  ['write', (leadership) => leadership.send([], { note: 'cursor' })],
  ['renewal', (leadership) => leadership.renew()],
  ['resignation', (leadership) => leadership.resign()],
])('a leader whose %s was fenced reports the refusal, and no expired lease', async (_, call) => {
  const client = member()
  const leadership = await clock.settle(client.acquire('role'))
  // The leader must learn of the new epoch from its own call, and then waits for the reason.
  cluster.rule({ api: 'Fetch' }, { do: 'delay', ms: 5_000 })
  cluster.rule({ api: 'DescribeTransactions' }, { do: 'delay', ms: 500 })
  await clock.advance(1_000)
  await clock.settle(newClient().depose('role'))
  void call(leadership).catch(() => {})
  const problems = new Set<string | undefined>()
  await until(() => {
    for (const { activity, problem } of client.health().roles) if (activity === 'leading') problems.add(problem)
    return leadership.signal.aborted
  })
  problems.delete(undefined)
  expect([...problems]).toEqual(['Kafka has fenced its token, so its term is ending'])
})
