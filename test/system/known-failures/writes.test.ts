/** Failures of transactional producers: busy coordinators, mixed up timeouts, transactions that hang. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { Stage } from './stage.js'

const role = 'controller'
let stage: Stage

beforeEach(() => {
  stage = new Stage({ timings: { timeoutScanMs: 1_000 } })
  stage.cluster.createTopic('commands')
})
afterEach(async () => await stage.close())

test('a hundred writes in a row are committed in order, though the coordinator is busy before each', async () => {
  const leadership = await stage.settle(stage.member('leader').client.acquire(role))
  const values = Array.from({ length: 100 }, (_, index) => String(index))
  for (const [index, value] of values.entries()) {
    stage.cluster.rule({ api: 'AddPartitionsToTxn', times: 1 + (index % 5) }, { do: 'answer', errorCode: 51 })
    const write = leadership.send({ topic: 'commands', messages: [{ value }] })
    expect(await stage.msOf(write)).toBeLessThanOrEqual(20)
  }
  expect(stage.written()).toEqual(values)
})

test('a transaction may last longer than a request, and a leader may be idle for longer than a transaction', async () => {
  const { client } = stage.member('leader', { requestTimeoutMs: 1_000 })
  const leadership = await stage.settle(client.acquire(role))
  await stage.clock.advance(120_000)
  await stage.settle(
    leadership.transact(async (transaction) => {
      await transaction.send({ topic: 'commands', messages: [{ value: 'first' }] })
      await sleep(stage.clock, 8_000)
      await transaction.send({ topic: 'commands', messages: [{ value: 'second' }] })
    }),
  )
  expect(stage.written()).toEqual(['first', 'second'])
  expect(leadership.signal.aborted).toBe(false)
})

test('a transaction timeout above the limit of the brokers is refused with their setting', async () => {
  stage.cluster.rule({ api: 'InitProducerId' }, { do: 'answer', errorCode: 50 })
  const acquiring = stage.member('leader').client.acquire(role)
  await expect(stage.settle(acquiring)).rejects.toMatchObject({
    code: 'CONFIG',
    message: expect.stringContaining('transaction.max.timeout.ms'),
  })
})

test('a leader killed in a transaction holds up neither the other roles of its partition nor its successor', async () => {
  const { cluster } = stage
  const options = { partitions: 1, transactionTimeoutMs: 600_000 }
  const leader = stage.member('leader', options)
  const leadership = await stage.settle(leader.client.acquire(role))
  const produced = cluster.rule({ api: 'Produce' }, { do: 'delayAnswer', ms: 60_000 })
  leadership.renew().catch(() => {})
  await stage.settle(produced.hit())
  await stage.clock.advance(1)
  stage.kill(leader)
  const { lastStableOffset, endOffset } = cluster.position('__coordination_state', 0)
  expect(lastStableOffset).toBeLessThan(endOffset)

  const next = stage.member('next', options)
  expect(await stage.msOf(next.client.acquire('other'))).toBeLessThan(1_000)
  expect(await stage.settle(next.client.describe('other'))).toMatchObject({ holder: 'next' })
  expect(await stage.msOf(next.client.acquire(role))).toBeLessThanOrEqual(31_000)
  await stage.clock.advance(1)
  const after = cluster.position('__coordination_state', 0)
  expect(after.lastStableOffset).toBe(after.endOffset)
})

test('a transaction that a stopped process leaves open past its timeout is not reported as committed', async () => {
  const { client, process } = stage.member('leader')
  const leadership = await stage.settle(client.acquire(role))
  const write = leadership.transact(async (transaction) => {
    await transaction.send({ topic: 'commands', messages: [{ value: 'lost' }] })
    process.stop()
    await sleep(process, 1)
  })
  write.catch(() => {})
  await stage.clock.advance(60_000)
  process.continue()
  await expect(stage.settle(write)).rejects.toMatchObject({ code: 'LEASE_EXPIRED' })
  expect(stage.written()).toEqual([])
  await stage.send(await stage.settle(client.acquire(role)), 'kept')
  expect(stage.written()).toEqual(['kept'])
})
