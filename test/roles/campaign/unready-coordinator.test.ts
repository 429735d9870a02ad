/** `tryAcquire`, and the calls that build on it, while the coordinator loads or moves. A request timeout is 5 s. */
import { expect, test } from 'vitest'
import type { Fault, RequestMatch } from '../../../src/testing/index.js'
import { clock, cluster, failure, freshCluster, newClient, useCluster } from '../../support/memory.js'
import { killProcess, startProcess } from '../../support/memory-processes.js'

const role = 'nightly'
const always = Number.POSITIVE_INFINITY
type Api = NonNullable<RequestMatch['api']>

useCluster({ brokers: 3 })

/** Responds to `api` with the code for `ms`, counted from the first such request. */
function refuse(api: Api, errorCode: number, ms: number) {
  let firstAt: number | undefined
  const when = (): boolean => {
    firstAt ??= clock.monotonicNow()
    return clock.monotonicNow() - firstAt < ms
  }
  return cluster.rule({ api, when, times: always }, { do: 'answer', errorCode })
}

async function expectRejection(call: Promise<unknown>, minMs: number, maxMs: number): Promise<void> {
  const startedAt = clock.monotonicNow()
  expect(await failure(call)).toMatchObject({
    code: 'TRANSPORT',
    retriable: true,
    message: expect.not.stringContaining('unlikely'),
  })
  expect(clock.monotonicNow() - startedAt).toBeGreaterThanOrEqual(minMs)
  expect(clock.monotonicNow() - startedAt).toBeLessThanOrEqual(maxMs)
}

/** Leaves a lease under a producer id that a new client must confirm by a lookup. */
async function leadOnce(): Promise<void> {
  const client = newClient()
  await clock.settle(client.acquire(role))
  await clock.settle(client.close())
}

const codes = [14, 15, 16]
const withCodes = (apis: readonly Api[]) => apis.flatMap((api) => codes.map((code) => ({ api, code })))
const steps = withCodes(['FindCoordinator', 'DescribeTransactions', 'InitProducerId', 'AddPartitionsToTxn', 'EndTxn'])

test.each(steps.flatMap((step) => [false, true].map((wasLed) => ({ ...step, wasLed }))))(
  'tryAcquire takes a free role after 4 s of error $code from $api; led before: $wasLed',
  async ({ api, code, wasLed }) => {
    if (wasLed) await leadOnce()
    const rule = refuse(api, code, 4_000)
    expect(await clock.settle(newClient().tryAcquire(role))).toMatchObject({ role })
    expect(rule.treated.length).toBeGreaterThan(1)
  },
)

test.each(withCodes(['AddPartitionsToTxn', 'Produce', 'EndTxn']))(
  'runOncePer runs once, and forget removes that run, after 2 s of error $code from $api',
  async ({ api, code }) => {
    const client = newClient()
    const leadership = await clock.settle(client.acquire(role))
    let runs = 0
    const first = refuse(api, code, 2_000)
    expect(await clock.settle(client.runOncePer(leadership, 60_000, async () => void runs++))).toBe(true)
    await clock.settle(leadership.resign())
    const second = refuse(api, code, 2_000)
    refuse('InitProducerId', code, 2_000)
    expect(await clock.settle(client.forget(role))).toBe('removed')
    expect([runs, first.treated.length > 0, second.treated.length > 0]).toEqual([1, true, true])
  },
)

test.each(withCodes(['DescribeTransactions', 'InitProducerId']))(
  'tryAcquire rejects as retriable after a request timeout of error $code from $api',
  async ({ api, code }) => {
    refuse(api, code, always)
    await expectRejection(newClient().tryAcquire(role), 5_000, 6_100)
  },
)

test.each(codes)('tryAcquire rejects if error %d keeps it from confirming a lease for 10 s', async (code) => {
  await leadOnce()
  refuse('DescribeTransactions', code, always)
  await expectRejection(newClient().tryAcquire(role), 5_000, 10_100)
})

test.each(withCodes(['FindCoordinator', 'DescribeTransactions']))(
  'tryAcquire takes a resigned role whose marker is late, after error $code from $api',
  async ({ api, code }) => {
    freshCluster({ timings: { markerMs: 200 } })
    const leadership = await clock.settle(newClient().acquire(role))
    await clock.advance(1_000)
    const commit = cluster.rule({ api: 'EndTxn' }, { do: 'delay', ms: 1 })
    const resigning = leadership.resign()
    await clock.settle(commit.hit())
    await clock.advance(10)
    const rule = refuse(api, code, 50)
    expect(await clock.settle(newClient().tryAcquire(role))).toMatchObject({ role })
    expect(rule.treated.length).toBeGreaterThan(0)
    await clock.settle(resigning)
  },
)

test('a lease without its marker does not lengthen the wait for a coordinator that stays away', async () => {
  await clock.settle(newClient().acquire(role))
  await clock.settle(refuse('EndTxn', 15, always).hit())
  refuse('DescribeTransactions', 15, always)
  await expectRejection(newClient().tryAcquire(role), 5_000, 10_100)
})

test.each([3_000, 8_000])(
  'the wait counts from the first error, also after %d ms without a coordinator',
  async (ms) => {
    refuse('FindCoordinator', 15, ms)
    refuse('InitProducerId', 14, 3_000)
    expect(await clock.settle(newClient().tryAcquire(role))).toMatchObject({ role })
  },
)

test('progress starts the wait anew', async () => {
  const loading = refuse('InitProducerId', 14, 3_000)
  const busy = cluster.rule({ api: 'InitProducerId' }, { do: 'answer', errorCode: 51 })
  const moved = refuse('InitProducerId', 16, 4_000)
  expect(await clock.settle(newClient().tryAcquire(role))).toMatchObject({ role })
  expect([loading, busy, moved].map(({ treated }) => treated.length > 0)).toEqual([true, true, true])
})

test('tryAcquire ends although errors and progress alternate', async () => {
  let bumps = 0
  cluster.rule({ api: 'InitProducerId', when: () => bumps++ % 4 > 0, times: always }, { do: 'answer', errorCode: 16 })
  cluster.rule({ api: 'InitProducerId', times: always }, { do: 'answer', errorCode: 51 })
  await expectRejection(newClient({ leaseMs: 3_000, requestTimeoutMs: 1_000 }).tryAcquire(role), 7_000, 7_500)
})

test.each<[Api, Fault, number]>([
  ['DescribeTransactions', { do: 'drop' }, 5_000],
  ['InitProducerId', { do: 'dropAnswer' }, 5_000],
  // These are repeated until the deadline of their step.
  ['FindCoordinator', { do: 'answer', errorCode: 15 }, 5_000],
  ['AddPartitionsToTxn', { do: 'answer', errorCode: 16 }, 3_000],
])('a timeout at %s rejects at once', async (api, fault, ms) => {
  cluster.rule({ api, times: always }, fault)
  await expectRejection(newClient({ leaseMs: 3_000 }).tryAcquire(role), ms, ms + 100)
})

test('tryAcquire outlasts one lost response to an epoch bump, and rejects after a request timeout of them', async () => {
  cluster.rule({ api: 'InitProducerId' }, { do: 'cutAnswer' })
  expect(await clock.settle(newClient().tryAcquire('other'))).toMatchObject({ role: 'other' })
  cluster.rule({ api: 'InitProducerId', times: always }, { do: 'cutAnswer' })
  await expectRejection(newClient().tryAcquire(role), 5_000, 7_000)
})

test('an error that no retry mends rejects at once', async () => {
  const rule = refuse('InitProducerId', 42, always)
  expect(await failure(newClient().tryAcquire(role))).toMatchObject({ code: 'TRANSPORT', retriable: false })
  expect(rule.treated).toHaveLength(1)
})

test.each(['has moved', 'was removed'])('an idle client takes the role after its coordinator %s', async (event) => {
  const client = newClient()
  cluster.moveCoordinator(role, 3)
  await clock.settle((await clock.settle(client.acquire(role))).resign())
  if (event === 'has moved') cluster.moveCoordinator(role, 2)
  else cluster.stopBroker(3)
  await clock.advance(60_000)
  expect(await clock.settle(client.tryAcquire(role))).toMatchObject({ role })
})

test('a race that is lost behind eight dead standbys gives undefined', async () => {
  const leadership = await clock.settle(newClient().acquire(role))
  const standbys = Array.from({ length: 8 }, (_, index) => startProcess(`standby-${index}`))
  for (const { client } of standbys) void client.acquire(role).catch(() => undefined)
  await clock.advance(1_000)
  for (const standby of standbys) killProcess(standby)
  // Under a new leader of the partition, the registrations look new. So both callers wait for a whole lease.
  for (let partition = 0; partition < 16; partition++) cluster.moveLeader('__coordination_state', partition, 1)
  await clock.settle(leadership.resign())
  cluster.rule({ api: 'InitProducerId', times: always }, { do: 'delay', ms: 5 })
  cluster.rule({ api: 'EndTxn', times: always }, { do: 'delay', ms: 50 })
  const startedAt = clock.monotonicNow()
  const results = await clock.settle(Promise.all([newClient().tryAcquire(role), newClient().tryAcquire(role)]))
  expect(results.map((result) => result?.role).sort()).toEqual([role, undefined])
  expect(clock.monotonicNow() - startedAt).toBeGreaterThanOrEqual(30_000)
})
