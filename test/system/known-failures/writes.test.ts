/** Failures of transactional producers: busy coordinators, mixed up timeouts, transactions that hang. */
import { beforeEach, expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { clock, cluster, durationOf } from '../../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../../support/memory-processes.js'
import { commands, sendCommand } from './commands.js'

const role = 'controller'

useProcesses({ timings: { timeoutScanMs: 1_000 } })
beforeEach(() => {
  cluster.createTopic('commands')
})

test('a hundred writes in a row are committed in order, though the coordinator is busy before each', async () => {
  const leadership = await clock.settle(startProcess('leader').client.acquire(role))
  const values = Array.from({ length: 100 }, (_, index) => String(index))
  for (const [index, value] of values.entries()) {
    cluster.rule({ api: 'AddPartitionsToTxn', times: 1 + (index % 5) }, { do: 'answer', errorCode: 51 })
    const write = leadership.send({ topic: 'commands', messages: [{ value }] })
    expect(await durationOf(write)).toBeLessThanOrEqual(20)
  }
  expect(commands()).toEqual(values)
})

test('a transaction may last longer than a request, and a leader may be idle for longer than a transaction', async () => {
  const { client } = startProcess('leader', { requestTimeoutMs: 1_000 })
  const leadership = await clock.settle(client.acquire(role))
  await clock.advance(120_000)
  await clock.settle(
    leadership.transact(async (transaction) => {
      await transaction.send({ topic: 'commands', messages: [{ value: 'first' }] })
      await sleep(clock, 8_000)
      await transaction.send({ topic: 'commands', messages: [{ value: 'second' }] })
    }),
  )
  expect(commands()).toEqual(['first', 'second'])
  expect(leadership.signal.aborted).toBe(false)
})

test('a transaction timeout above the limit of the brokers is refused with their setting', async () => {
  cluster.rule({ api: 'InitProducerId' }, { do: 'answer', errorCode: 50 })
  const acquiring = startProcess('leader').client.acquire(role)
  await expect(clock.settle(acquiring)).rejects.toMatchObject({
    code: 'CONFIG',
    message: expect.stringContaining('transaction.max.timeout.ms'),
  })
})

test('a leader killed in a transaction holds up neither the other roles of its partition nor its successor', async () => {
  const options = { partitions: 1, transactionTimeoutMs: 600_000 }
  const leader = startProcess('leader', options)
  const leadership = await clock.settle(leader.client.acquire(role))
  const produced = cluster.rule({ api: 'Produce' }, { do: 'delayAnswer', ms: 60_000 })
  leadership.renew().catch(() => {})
  await clock.settle(produced.hit())
  await clock.advance(1)
  killProcess(leader)
  const { lastStableOffset, endOffset } = cluster.position('__coordination_state', 0)
  expect(lastStableOffset).toBeLessThan(endOffset)

  const next = startProcess('next', options)
  expect(await durationOf(next.client.acquire('other'))).toBeLessThan(1_000)
  expect(await clock.settle(next.client.describe('other'))).toMatchObject({ holder: 'next' })
  expect(await durationOf(next.client.acquire(role))).toBeLessThanOrEqual(31_000)
  await clock.advance(1)
  const after = cluster.position('__coordination_state', 0)
  expect(after.lastStableOffset).toBe(after.endOffset)
})

test('a transaction that a stopped process leaves open past its timeout is not reported as committed', async () => {
  const { client, process } = startProcess('leader')
  const leadership = await clock.settle(client.acquire(role))
  const write = leadership.transact(async (transaction) => {
    await transaction.send({ topic: 'commands', messages: [{ value: 'lost' }] })
    process.stop()
    await sleep(process, 1)
  })
  write.catch(() => {})
  await clock.advance(60_000)
  process.continue()
  await expect(clock.settle(write)).rejects.toMatchObject({ code: 'LEASE_EXPIRED' })
  expect(commands()).toEqual([])
  await sendCommand(await clock.settle(client.acquire(role)), 'kept')
  expect(commands()).toEqual(['kept'])
})
