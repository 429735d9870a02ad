/** One attempt of a process that has just started, as a job that is started every so often makes it. */
import { expect, test } from 'vitest'
import { encodeKey } from '../../../src/format/key.js'
import { parseRole, rolePartition } from '../../../src/index.js'
import { termOf } from '../../../src/roles/term/leadership.js'
import { clock, cluster, failure, newClient, useCluster } from '../../support/memory.js'
import { killProcess, startProcess } from '../../support/memory-processes.js'
import { SimulatedProcess } from '../../support/simulated-process.js'

const role = 'nightly'

useCluster()

/** What a new process gets, and who waits when it is gone. */
async function attempt(): Promise<readonly [isLed: boolean, waiting: number]> {
  const client = newClient()
  const leadership = await clock.settle(client.tryAcquire(role))
  const { roster } = await clock.settle(client.describe(role))
  await clock.settle(client.close())
  return [leadership !== undefined, roster.length]
}

test('has the role of a holder that died, as soon as its lease has expired', async () => {
  const link = cluster.link()
  const holder = newClient({ kafka: link })
  await clock.settle(holder.acquire(role))
  link.cut()
  await clock.advance(29_000)
  expect(await attempt()).toEqual([false, 0])
  await clock.advance(1_500)
  expect(await attempt()).toEqual([true, 0])
  await clock.settle(holder.close())
})

test('leaves a holder alone whose clock is behind, and nothing of itself', async () => {
  const behind = new SimulatedProcess('behind', clock, { seed: 1, wallOffsetMs: -3_600_000 })
  const holder = newClient({ runtime: behind })
  const leadership = await clock.settle(holder.acquire(role))
  await clock.advance(60_000)
  expect(await attempt()).toEqual([false, 0])
  expect(leadership.signal.aborted).toBe(false)
  await clock.settle(holder.close())
})

const withoutResponse = ['FindCoordinator', 'DescribeTransactions', 'InitProducerId', 'AddPartitionsToTxn'] as const

test.each(withoutResponse.flatMap((api) => (['drop', 'dropAnswer'] as const).map((fault) => ({ api, fault }))))(
  'withdraws its registration if no $api gets through ($fault)',
  async ({ api, fault }) => {
    const client = newClient({ leaseMs: 3_000, renewIntervalMs: 1_000, requestTimeoutMs: 2_000 })
    cluster.rule({ api, times: Number.POSITIVE_INFINITY }, { do: fault })
    expect(await failure(client.tryAcquire(role))).toMatchObject({ code: 'TRANSPORT' })
    const [registration, ...later] = cluster.committed('__coordination_state')
    expect(registration?.value).toBeTruthy()
    expect(later).toMatchObject([{ key: registration?.key, value: null }])
  },
)

test.each([
  ['DescribeTransactions', 10_000],
  ['InitProducerId', 10_000],
  // An attempt to write the first lease lasts for a lease.
  ['AddPartitionsToTxn', 35_000],
] as const)('waits for a coordinator that is loading at %s, for less than %d ms', async (api, longestMs) => {
  const client = newClient()
  cluster.rule({ api, times: 3 }, { do: 'answer', errorCode: 14 })
  expect(await clock.settle(client.tryAcquire(role))).toMatchObject({ role })
  cluster.rule({ api, times: Number.POSITIVE_INFINITY }, { do: 'answer', errorCode: 14 })
  const startedAt = clock.monotonicNow()
  expect(await failure(client.tryAcquire('other'))).toMatchObject({ code: 'TRANSPORT' })
  expect(clock.monotonicNow() - startedAt).toBeLessThan(longestMs)
})

async function timedAttempt(): Promise<{ isLed: boolean; ms: number }> {
  const startedAt = clock.monotonicNow()
  const [isLed] = await attempt()
  return { isLed, ms: clock.monotonicNow() - startedAt }
}

/** As after the restart of a broker, the age of earlier records is no longer known. */
function changeLeaderEpoch(): void {
  for (let partition = 0; partition < 16; partition++) cluster.moveLeader('__coordination_state', partition, 1)
}

const interruptions = ['Produce', 'InitProducerId', 'AddPartitionsToTxn', 'EndTxn'] as const

test.each(interruptions.flatMap((api) => [0, 1_200_000].map((laterMs) => ({ api, laterMs }))))(
  'has the role $laterMs ms after a rival died at $api, also after a change of the partition leader',
  async ({ api, laterMs }) => {
    await attempt()
    const rival = startProcess('rival')
    const rule = cluster.rule({ api }, { do: api === 'EndTxn' ? 'drop' : 'dropAnswer' })
    void rival.client.tryAcquire(role).catch(() => undefined)
    await clock.settle(rule.hit())
    killProcess(rival)
    changeLeaderEpoch()
    await clock.advance(laterMs)
    // A winner removes a dead member from the queue only after more than a stagger, so its challenge must take time.
    cluster.rule({ api: 'InitProducerId' }, { do: 'delay', ms: 1 })
    const { isLed, ms } = await timedAttempt()
    expect(isLed).toBe(true)
    expect(ms).toBeLessThan(8_000)
    expect((await timedAttempt()).ms).toBeLessThan(500)
  },
)

test('has the role of a dead holder whose lease it cannot date, after watching it for a lease', async () => {
  const holder = startProcess('holder')
  await clock.settle(holder.client.acquire(role))
  killProcess(holder)
  await clock.advance(600_000)
  changeLeaderEpoch()
  const { isLed, ms } = await timedAttempt()
  expect(isLed).toBe(true)
  expect(ms).toBeLessThan(31_000)
})

test.each([
  { wallOffsetMs: 0, longestMs: 500 },
  { wallOffsetMs: -3_600_000, longestMs: 10_500 },
])('leaves a living holder alone whose lease it cannot date: %o', async ({ wallOffsetMs, longestMs }) => {
  const holder = startProcess('holder', { wallOffsetMs })
  const leadership = await clock.settle(holder.client.acquire(role))
  changeLeaderEpoch()
  const { isLed, ms } = await timedAttempt()
  expect([isLed, leadership.signal.aborted]).toEqual([false, false])
  expect(ms).toBeLessThan(longestMs)
  await clock.settle(holder.client.close())
})

test('of ten callers at once, one gets the role, and the others are told at once', async () => {
  await attempt()
  const clients = Array.from({ length: 10 }, () => newClient())
  const startedAt = clock.monotonicNow()
  const results = await clock.settle(Promise.all(clients.map((client) => client.tryAcquire(role))))
  expect(results.filter((leadership) => leadership?.signal.aborted === false)).toHaveLength(1)
  expect(clock.monotonicNow() - startedAt).toBeLessThan(500)
})

test.each([
  { api: 'AddPartitionsToTxn', fault: { do: 'answer', errorCode: 14 } },
  { api: 'AddPartitionsToTxn', fault: { do: 'answer', errorCode: 90 } },
  { api: 'EndTxn', fault: { do: 'delayAnswer', ms: 2_800 } },
] as const)('rejects, and does not call the role taken, if each $api meets $fault', async ({ api, fault }) => {
  await attempt()
  const client = newClient({ leaseMs: 3_000 })
  cluster.rule({ api, times: Number.POSITIVE_INFINITY }, fault)
  const startedAt = clock.monotonicNow()
  expect(await failure(client.tryAcquire(role))).toMatchObject({ code: 'TRANSPORT' })
  expect(clock.monotonicNow() - startedAt).toBeLessThan(15_000)
})

test.each([false, true])(
  'has the role of a dead holder whose clock was ahead; new partition leader: %s',
  async (isMoved) => {
    const holder = startProcess('holder', { wallOffsetMs: 3_600_000 })
    await clock.settle(holder.client.acquire(role))
    expect(await attempt()).toEqual([false, 0])
    killProcess(holder)
    await clock.advance(31_000)
    if (isMoved) changeLeaderEpoch()
    expect(await attempt()).toEqual([true, 0])
  },
)

test("leaves a living holder alone at once although the broker's clock is behind", async () => {
  cluster.setBrokerClock(1, -3_600_000)
  const holder = startProcess('holder')
  const leadership = await clock.settle(holder.client.acquire(role))
  const { isLed, ms } = await timedAttempt()
  expect([isLed, leadership.signal.aborted]).toEqual([false, false])
  expect(ms).toBeLessThan(500)
  await clock.settle(holder.client.close())
})

test('rejects, and does not call the role taken, if a loading coordinator has opened the transaction', async () => {
  await attempt()
  const client = newClient()
  // The open transaction times out. That bumps the epoch, which looks like the bump of a rival.
  cluster.rule({ api: 'AddPartitionsToTxn' }, { do: 'cutAnswer' })
  cluster.rule({ api: 'AddPartitionsToTxn', times: Number.POSITIVE_INFINITY }, { do: 'answer', errorCode: 14 })
  expect(await failure(client.tryAcquire(role))).toMatchObject({ code: 'TRANSPORT' })
})

test('leaves a fresh unreadable lease alone, and has the role once nobody has renewed it for a lease', async () => {
  const holder = startProcess('holder')
  const { producer } = termOf(await clock.settle(holder.client.acquire(role)))
  const records = [
    {
      key: encodeKey({ kind: 'lease', role: parseRole(role) }),
      value: Buffer.from([0xff]),
      headers: [],
      timestamp: 0n,
    },
  ]
  const target = { topic: '__coordination_state', partition: rolePartition(parseRole(role), 16), records }
  await clock.settle(producer.runTransaction((transaction, deadline) => transaction.send([target], deadline)))
  killProcess(holder)
  expect(await clock.settle(newClient().describe(role))).toMatchObject({ state: 'unreadable' })
  const early = await timedAttempt()
  expect([early.isLed, early.ms < 500]).toEqual([false, true])
  await clock.advance(600_000)
  const late = await timedAttempt()
  expect(late.isLed).toBe(true)
  expect(late.ms).toBeGreaterThanOrEqual(30_000)
  // The dead holder's registration is in the queue, and costs a stagger.
  expect(late.ms).toBeLessThan(36_000)
})

test.each([
  { isDated: true, results: [false, true] },
  { isDated: false, results: [true, true] },
])('lets a standby go first, but only once if it is dead: %o', async ({ isDated, results }) => {
  const leadership = await clock.settle(newClient().acquire(role))
  const standby = startProcess('standby')
  void standby.client.acquire(role).catch(() => undefined)
  await clock.advance(1_000)
  killProcess(standby)
  if (!isDated) changeLeaderEpoch()
  await clock.settle(leadership.resign())
  const [first] = await attempt()
  await clock.advance(6_000)
  const [second] = await attempt()
  expect([first, second]).toEqual(results)
})
