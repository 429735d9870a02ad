/** A `transact` beside an earlier send that waits for the lookup of a topic that exists. */
import { beforeEach, expect, test } from 'vitest'
import type { Leadership } from '../../src/index.js'
import { silentLogger } from '../support/logger.js'
import { clock, cluster, newClient, record, useCluster, withOrders, written } from '../support/memory.js'

useCluster(withOrders)

let leadership: Leadership

beforeEach(async () => {
  leadership = await clock.settle(newClient({ leaseMs: 3_000, logger: silentLogger }).acquire('pump'))
})

const waits: Record<string, () => unknown> = {
  'the notes topic': () => undefined,
  'a lookup that fails once': () => cluster.rule({ api: 'Metadata' }, { do: 'cut' }),
  'a coordinator that does not know the topic yet': () =>
    cluster.rule({ api: 'AddPartitionsToTxn', times: 3 }, { do: 'answer', errorCode: 3 }),
  'lookups that take longer than the lease': () =>
    cluster.rule({ api: 'Metadata', times: 2 }, { do: 'delay', ms: 4_000 }),
}

test.each(Object.entries(waits))('all commit in call order, if the first waits for %s', async (_, arrange) => {
  await clock.settle(leadership.send(record('0')))
  arrange()
  await clock.settle(
    Promise.all([
      leadership.send(record('1'), { note: '1' }),
      leadership.transact((transaction) => transaction.send(record('2'))),
      leadership.send(record('3'), { note: '3' }),
      leadership.transact((transaction) => transaction.send(record('4'), { note: '4' })),
    ]),
  )
  expect((await written()).map(({ value }) => String(value))).toEqual([...'01234'])
  expect(await clock.settle(leadership.lastNote())).toMatchObject({ text: '4' })
})

test('the end of the term rejects a transact that waits', async () => {
  cluster.rule({ api: 'Metadata', times: 1e6 }, { do: 'cut' })
  const calls = Promise.allSettled([leadership.send(record('1')), leadership.transact(async () => undefined)])
  await clock.advance(500)
  await clock.settle(cluster.mint('pump'))
  expect(await clock.settle(calls)).toMatchObject(Array(2).fill({ reason: { code: 'FENCED' } }))
})
