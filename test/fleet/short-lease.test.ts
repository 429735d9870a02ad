/** The parts of the library under a lease of 2 s, on virtual time. */
import { expect, test } from 'vitest'
import { Fleet, type FleetOptions } from '../../src/fleet/index.js'
import { aborted } from '../support/aborted.js'
import { withCause } from '../support/logger.js'
import {
  clock,
  cluster,
  failure,
  pause,
  record,
  useCluster,
  watchedClient,
  withOrders,
  written,
} from '../support/memory.js'
import { lead } from './shards/leaders.js'

useCluster(withOrders)

const leaseMs = 2_000

function processOf(memberId: string, hooks: Pick<FleetOptions<undefined>, 'start' | 'finish'> = {}) {
  const { client, warnings } = watchedClient({ memberId, leaseMs }, withCause)
  const fleet = new Fleet({ client, name: 'tenants', address: `http://${memberId}:3000`, ...hooks })
  return { client, fleet, warnings }
}

type Watched = Pick<ReturnType<typeof processOf>, 'client' | 'warnings'> & { readonly fleet: Pick<Fleet, 'health'> }

/** Every warning of the processes, and every problem that their health names within the time. */
async function complaintsOf(processes: readonly Watched[], ms: number): Promise<string[]> {
  const problems = new Set<string | undefined>()
  for (let left = ms; left > 0; left -= 100) {
    await clock.advance(100)
    for (const { client, fleet } of processes) {
      for (const { problem } of [...client.health().roles, fleet.health()]) problems.add(problem)
    }
  }
  return [...problems, ...processes.flatMap(({ warnings }) => warnings)].filter((text) => text !== undefined)
}

test('an idle leader, standby, job, member, gateway and shard never complain', async () => {
  const [a, b, gateway] = [processOf('a'), processOf('b'), processOf('gateway')]
  let [terms, runs] = [0, 0]
  for (const { client, fleet } of [a, b]) {
    void client.lead('role', ({ signal }) => {
      terms += 1
      return aborted(signal)
    })
    void client.schedule('job', '* * * * *', async () => {
      await pause(3_000)
      runs += 1
    })
    await clock.settle(fleet.join())
  }
  await clock.settle(a.fleet.open('acme'))
  await clock.settle(gateway.fleet.describe('acme'))
  const shards = lead('shards', 2, ({ signal }) => aborted(signal), { leaseMs })
  expect(await complaintsOf([a, b, gateway, shards], 70_000)).toEqual([])
  expect([terms, shards.starts.length, runs > 0]).toEqual([1, 2, true])
})

test('a start and a finish of 3 s are waited for, and are healthy', async () => {
  const a = processOf('a', {
    start: () => pause(3_000).then(() => undefined),
    finish: (): Promise<string> => pause(3_000).then(() => 'saved'),
  })
  const notes: unknown[] = []
  const b = processOf('b', { start: (_, last) => void notes.push(last?.note) })
  await clock.settle(a.fleet.join())
  const opening = a.fleet.open('acme')
  expect(await complaintsOf([a], 4_000)).toEqual([])
  await (await opening).close()
  await clock.settle(b.fleet.join())
  const moving = b.fleet.move('acme', { to: 'b' })
  expect(await complaintsOf([a, b], 5_000)).toEqual([])
  await clock.settle(moving)
  await clock.settle(b.fleet.open('acme'))
  expect(notes).toEqual(['saved'])
})

test('a start that hangs is given up and reported after 10 s', async () => {
  const { fleet } = processOf('a', { start: () => new Promise(() => undefined) })
  await clock.settle(fleet.join())
  const calledAt = clock.monotonicNow()
  expect(await failure(fleet.open('acme'))).toMatchObject({ code: 'NOT_OWNER', reason: 'moving' })
  expect(clock.monotonicNow() - calledAt).toBeCloseTo(10_000, -2)
  await clock.advance(500)
  expect(fleet.health().problem).toContain("'acme' has waited")
})

test.each([
  [3_000, 'stopped'],
  [11_000, undefined],
])('lead resolves, for a work that takes %i ms to stop, with %s', async (stopMs, value) => {
  const stop = new AbortController()
  const led = processOf('a').client.lead(
    'role',
    async () => {
      stop.abort()
      await pause(stopMs)
      return 'stopped'
    },
    { signal: stop.signal },
  )
  expect(await clock.settle(led)).toBe(value)
})

test('a transaction that is too slow is told how much time it had, and the term goes on', async () => {
  const leadership = await clock.settle(processOf('a').client.acquire('role'))
  for (let round = 0; round < 10; round++) {
    await clock.advance(70 * round)
    const error = await failure(leadership.transact((scope) => scope.send(record('late')).then(() => pause(3_000))))
    const limitMs = Number(/it timed out after (\d+) ms.*leaseMs/.exec(String(error))?.[1])
    expect(limitMs).toBeGreaterThan(850)
    expect(limitMs).toBeLessThan(1_560)
  }
  await clock.settle(leadership.transact((scope) => pause(800).then(() => scope.send(record('in time')))))
  expect(await written()).toHaveLength(1)
})

test('a write to a missing topic is refused, and the term goes on', async () => {
  const a = processOf('a')
  const leadership = await clock.settle(a.client.acquire('role'))
  const missing = { topic: 'missing', messages: [{ value: 'x' }] }
  expect(await failure(leadership.send(missing))).toMatchObject({ code: 'REFUSED', topic: 'missing' })
  const inTransaction = leadership.transact((scope) => scope.send({ ...missing, topic: 'other' }))
  expect(await failure(inTransaction)).toMatchObject({ code: 'REFUSED', topic: 'other' })
  await clock.settle(a.fleet.join())
  const entity = await clock.settle(a.fleet.open('acme'))
  expect(await failure(entity.send({ ...missing, topic: 'third' }))).toMatchObject({ code: 'REFUSED' })
  await clock.advance(2 * leaseMs)
  expect([leadership.signal.aborted, entity.signal.aborted]).toEqual([false, false])
})

test('a send that is too large for the lease is refused with advice, and the term goes on', async () => {
  const leadership = await clock.settle(processOf('a').client.acquire('role'))
  cluster.rule(
    {
      times: Number.POSITIVE_INFINITY,
      when: ({ request }) => request.api === 'Produce' && request.topics.some(({ topic }) => topic === 'orders'),
    },
    { do: 'delay', ms: 150 },
  )
  const value = Buffer.alloc(100_000)
  const sending = leadership.send({ topic: 'orders', messages: Array.from({ length: 200 }, () => ({ value })) })
  expect(await failure(sending)).toMatchObject({
    code: 'TRANSACTION_ABORTED',
    message: expect.stringMatching(/it had \d+ ms, so send less in one call, or raise leaseMs/),
  })
  await clock.advance(2 * leaseMs)
  await clock.settle(leadership.send(record('small')))
  expect(await written()).toHaveLength(1)
})

test.each([
  [1, 10],
  [1, 100_000],
  [20, 10],
])('a send of %i records of %i bytes in an outage points to the brokers', async (length, bytes) => {
  const leadership = await clock.settle(processOf('a').client.acquire('role'))
  await clock.settle(leadership.send({ topic: 'orders', messages: Array(2).fill({ value: Buffer.alloc(100_000) }) }))
  cluster.rule(
    {
      times: Number.POSITIVE_INFINITY,
      when: ({ request }) =>
        request.api === 'AddPartitionsToTxn' && request.topics.some(({ topic }) => topic === 'orders'),
    },
    { do: 'answer', errorCode: 15 },
  )
  const messages = Array.from({ length }, () => ({ value: Buffer.alloc(bytes) }))
  expect(String(await failure(leadership.send({ topic: 'orders', messages })))).toMatch(
    /it had \d+ ms, so check that the brokers/,
  )
})
