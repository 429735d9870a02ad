/** Errors of calls that the cluster refuses name the line of the program that called. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import type { CoordinationClient, Leadership } from '../../src/index.js'
import { clock, cluster, newClient, useCluster } from '../support/memory.js'

let client: CoordinationClient
let leadership: Leadership

useCluster({ topics: ['jobs'] })
beforeEach(async () => {
  client = newClient()
  leadership = await clock.settle(client.acquire('pump'))
})

afterEach(async () => {
  await clock.settle(client.close())
})

const program = {
  async send() {
    await leadership.send({ topic: 'missing', messages: [{ value: 'x' }] })
  },
  async transact() {
    await leadership.transact(async (transaction) => {
      void transaction.send({ topic: 'missing', messages: [{ value: 'x' }] })
    })
  },
  async renew() {
    cluster.rule({ api: 'AddPartitionsToTxn' }, { do: 'answer', errorCode: 48 })
    await leadership.renew()
  },
  async describe() {
    cluster.rule({ api: 'DescribeTransactions', times: 1_000 }, { do: 'drop' })
    await client.describe('valve', { timeoutMs: 100 })
  },
  async lead() {
    cluster.rule({ api: 'InitProducerId' }, { do: 'answer', errorCode: 53 })
    await client.lead('valve', async () => undefined)
  },
  async tryAcquire() {
    cluster.rule({ api: 'InitProducerId' }, { do: 'answer', errorCode: 53 })
    await client.tryAcquire('valve')
  },
}

test.each(Object.entries(program))('%s', async (name, call) => {
  const failed = call().then(
    () => undefined,
    (error: unknown) => error,
  )
  const error = await clock.settle(failed)
  expect(error).toMatchObject({ name: 'CoordinationError', code: expect.any(String) })
  expect((error as Error).stack).toMatch(
    new RegExp(`^CoordinationError: .*\\n[^]*at [^\\n]*${name} \\([^)]*caller-lines\\.test\\.ts`),
  )
})

test('an error that a work throws is rethrown as it is', async () => {
  const first = await clock.settle(program.send().catch((error: unknown) => error))
  await expect(clock.settle(leadership.transact(() => Promise.reject(first)))).rejects.toBe(first)
})

test('the end of a term has one error for all', async () => {
  const sends = [1, 2].map(() => leadership.send({ topic: 'jobs', messages: [{ value: 'x' }] }))
  await cluster.mint('pump')
  const outcomes = await clock.settle(Promise.allSettled(sends))
  expect(outcomes).toEqual(sends.map(() => ({ status: 'rejected', reason: leadership.signal.reason })))
  expect(outcomes.map((outcome) => 'reason' in outcome && outcome.reason === leadership.signal.reason)).toEqual([
    true,
    true,
  ])
})
