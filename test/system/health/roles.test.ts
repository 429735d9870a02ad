/** Troubles of a leader that its renewals do not show, and the limits of what health remembers. */
import { once } from 'node:events'
import { beforeEach, expect, test } from 'vitest'
import { FailingCalls } from '../../../src/base/failing-calls.js'
import type { CoordinationClient, Leadership } from '../../../src/index.js'
import { silentLogger } from '../../support/logger.js'
import { clock, cluster, newClient, until, useCluster } from '../../support/memory.js'
import { startProcess } from '../../support/memory-processes.js'

const ignore = (): void => undefined
let client: CoordinationClient

useCluster({ topics: ['orders'] })
beforeEach(() => {
  client = newClient({ logger: silentLogger, leaseMs: 10_000 })
})

const problem = (): string | undefined => client.health().roles[0]?.problem

test("a leader's read that waits is a problem until it goes on", async () => {
  const leadership = await clock.settle(client.acquire('copier'))
  const batch = leadership.read('orders', { groupId: 'copier' })[Symbol.asyncIterator]().next()
  await clock.advance(20_000)
  expect(problem()).toBeUndefined()
  cluster.deleteTopic('orders')
  await clock.advance(20_000)
  expect(problem()).toMatch(/Reading has waited for \d+ ms, because .*orders/)
  cluster.createTopic('orders')
  await clock.settle(leadership.send({ topic: 'orders', messages: [{ value: 'a' }] }))
  await clock.settle(batch)
  expect(problem()).toBeUndefined()
})

test('one refused send is no problem, however long it waited for its topic', async () => {
  const leadership = await clock.settle(client.acquire('copier', { leaseMs: 3_000 }))
  const sent = leadership.send({ topic: 'missing', messages: [{ value: 'a' }] })
  await expect(clock.settle(sent)).rejects.toMatchObject({ code: 'REFUSED' })
  await clock.advance(4_000)
  expect(problem()).toBeUndefined()
})

test.each(['send', 'transact'])(
  'calls of %s that fail for one topic are a problem beside others that succeed',
  async (call) => {
    const leadership = await clock.settle(client.acquire('copier'))
    const record = { topic: 'missing', messages: [{ value: 'a' }] }
    const write = (): Promise<unknown> =>
      call === 'send' ? leadership.send(record) : leadership.transact((transaction) => transaction.send(record))
    for (const until = clock.monotonicNow() + 11_000; clock.monotonicNow() < until; await clock.advance(500)) {
      await expect(clock.settle(write())).rejects.toMatchObject({ code: 'REFUSED' })
      await clock.settle(leadership.send({ ...record, topic: 'orders' }))
    }
    expect(problem()).toMatch(/have failed for \d+ ms: .*missing/)
    cluster.createTopic('missing')
    await clock.settle(write())
    expect(problem()).toBeUndefined()
  },
)

test('failing sends count their time within a term, and their terms beyond it', async () => {
  cluster.createTopic('table', { configs: { 'cleanup.policy': 'compact' } })
  const seen: (string | undefined)[] = []
  const look = (): unknown => seen.push(problem()?.replace(/: .*/, ''))
  const terms: Leadership[] = []
  const work = (leadership: Leadership): Promise<unknown> => {
    terms.push(leadership)
    return once(leadership.signal, 'abort')
  }
  void client.lead('copier', work)
  for (let term = 0; term < 3; term++) {
    await until(() => terms.length > term, 30_000)
    const record = { topic: 'table', messages: [{ value: 'without a key' }] }
    const send = () => clock.settle(terms[term]?.send(record).catch(ignore) ?? Promise.resolve())
    look()
    await send()
    look()
    await clock.advance(6_000)
    await send()
    await clock.advance(5_000)
    look()
    await clock.settle(newClient().depose('copier'))
  }
  const [ofTerm, ofTerms] = [
    expect.stringMatching(/'table' have failed for 110\d\d ms$/),
    "All sends to 'table' have failed in 3 terms",
  ]
  expect(seen).toEqual([undefined, undefined, ofTerm, undefined, undefined, ofTerm, undefined, ofTerms, ofTerm])
})

test('a work that throws at each retry is a problem until it stops throwing', async () => {
  let isBroken = true
  const work = async (): Promise<void> => {
    if (isBroken) throw new Error('the database is away')
    await new Promise(ignore)
  }
  void client.lead('copier', work, { onError: 'retry' })
  await clock.advance(15_000)
  expect(problem()).toMatch(/its work have failed for \d+ ms: the database is away/)
  isBroken = false
  await clock.advance(11_000)
  expect(client.health().isHealthy).toBe(true)
})

test('a short run of failures is no problem, and a flood of subjects does not hide a long one', async () => {
  const calls = new FailingCalls(clock, 10_000)
  for (let second = 0; second < 25; second++) {
    if (second < 3) calls.failed('short calls', 'a blip')
    if (second >= 14) calls.failed('long calls', 'broken')
    if (second >= 14) for (let index = 0; index < 2_000; index++) calls.failed(`${second} ${index}`, 'unknown')
    calls.succeeded(() => 'other calls')
    expect(calls.problem).toBe(second < 24 ? undefined : 'All long calls have failed for 10000 ms: broken')
    await clock.advance(1_000)
  }
})

test.each([
  { sendsSucceed: true, healthy: [true, true, true] },
  { sendsSucceed: false, healthy: [true, false, false] },
])('a standby that was frozen as the leader is healthy, unless no term has a good send: %o', async (expected) => {
  const frozen = startProcess('frozen', { leaseMs: 10_000 })
  const record = { topic: 'orders', messages: [{ value: 'a' }] }
  const stop = new AbortController()
  const leading = frozen.client.lead(
    'copier',
    async (leadership) => {
      if (expected.sendsSucceed) await leadership.send(record)
      const sent = leadership.send(record)
      frozen.process.stop()
      await sent
    },
    { signal: stop.signal },
  )
  const healthy: boolean[] = []
  for (let term = 0; term < 3; term++) {
    await clock.advance(1_000)
    const successor = await clock.settle(client.acquire('copier'))
    await clock.advance(1_000)
    frozen.process.continue()
    await clock.advance(2_000)
    expect(frozen.client.health().roles).toMatchObject([{ activity: 'standing-by' }])
    healthy.push(frozen.client.health().isHealthy)
    if (term === 2) stop.abort()
    await clock.settle(successor.resign())
  }
  expect(healthy).toEqual(expected.healthy)
  await clock.settle(leading)
  await clock.settle(frozen.client.close())
})
