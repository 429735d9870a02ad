/** One attempt of a process that has just started, as a job that is started every so often makes it. */
import { expect, test } from 'vitest'
import { clock, cluster, failure, newClient, useCluster } from '../../support/memory.js'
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

const unanswered = ['FindCoordinator', 'DescribeTransactions', 'InitProducerId', 'AddPartitionsToTxn'] as const

test.each(unanswered.flatMap((api) => (['drop', 'dropAnswer'] as const).map((fault) => ({ api, fault }))))(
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
  // Each attempt to write the first lease lasts for a lease.
  ['AddPartitionsToTxn', 70_000],
] as const)('waits for a coordinator that is loading at %s, for less than %d ms', async (api, longestMs) => {
  const client = newClient()
  cluster.rule({ api, times: 3 }, { do: 'answer', errorCode: 14 })
  expect(await clock.settle(client.tryAcquire(role))).toMatchObject({ role })
  cluster.rule({ api, times: Number.POSITIVE_INFINITY }, { do: 'answer', errorCode: 14 })
  const startedAt = clock.monotonicNow()
  expect(await failure(client.tryAcquire('other'))).toMatchObject({ code: 'TRANSPORT' })
  expect(clock.monotonicNow() - startedAt).toBeLessThan(longestMs)
})
