/** A server that responds to DescribeTransactions with -1 both for an unknown id and for a failure. */
import { expect, test } from 'vitest'
import { clock, cluster, failure, record, useCluster, withOrders } from '../../support/memory.js'
import { connectTo, redpanda } from './seam.js'

useCluster(withOrders)

const times = Number.POSITIVE_INFINITY
const failLookups = () => cluster.rule({ api: 'DescribeTransactions', times }, { do: 'answer', errorCode: -1 })

test('a role that was never used is described, acquired and listed', async () => {
  const { client } = connectTo(redpanda)
  expect(await clock.settle(client.describe('new'))).toMatchObject({ state: 'vacant' })
  await clock.settle(client.acquire('new'))
  expect(await clock.settle(client.roles())).toMatchObject([{ role: 'new', holder: 'a', authority: 'current' }])
})

test('a new role is acquired although three round trips take longer than a lookup stays fresh', async () => {
  const { client } = connectTo(redpanda)
  await cluster.mint('known')
  for (const api of ['DescribeTransactions', 'ListTransactions'] as const)
    cluster.rule({ api, times }, { do: 'delay', ms: 90 })
  await clock.settle(client.acquire('known'))
  expect((await clock.settle(client.acquire('new'))).role).toBe('new')
})

test('a role whose id has expired is listed, checked and acquired', async () => {
  const first = connectTo(redpanda).client
  await clock.settle(first.acquire('old'))
  await clock.advance(100)
  cluster.forgetTransactionalId('old')
  const { client } = connectTo(redpanda, 'b')
  const onKafka = await clock.settle(connectTo({}, 'c').client.roles())
  expect(onKafka).toHaveLength(1)
  expect(await clock.settle(client.roles())).toMatchObject(onKafka.map(({ role, state }) => ({ role, state })))
  expect((await clock.settle(client.verify())).filter(({ code }) => code === 'not-checked')).toEqual([])
  expect((await clock.settle(client.acquire('old'))).role).toBe('old')
})

test.each([
  ['lists the id', () => undefined, redpanda],
  ['fails to list', () => cluster.rule({ api: 'ListTransactions', times }, { do: 'answer', errorCode: 14 }), redpanda],
  ['cannot list', () => undefined, { ...redpanda, lacks: ['ListTransactions'] as const }],
])('a failure of a broker that %s leaves a led role undescribed', async (_, disturb, server) => {
  const leadership = await clock.settle(connectTo({}).client.acquire('led'))
  const { client } = connectTo(server, 'b')
  const failing = failLookups()
  disturb()
  expect(await failure(client.describe('led', { timeoutMs: 2_000 }))).toMatchObject({ code: 'TRANSPORT' })
  failing.remove()
  expect(await clock.settle(client.describe('led'))).toMatchObject({ holder: 'a', authority: 'current' })
  expect(leadership.signal.aborted).toBe(false)
})

test('a broker that fails, and then leaves out the id because it has lost it, is not believed', async () => {
  await clock.settle(connectTo({}).client.acquire('led'))
  const transactions = (listed: unknown) => (listed as object[]).filter((one) => 'errorCode' in one)
  const { client } = connectTo({ fields: { transactions } }, 'b')
  cluster.rule({ api: 'DescribeTransactions' }, { do: 'answer', errorCode: -1 })
  const moved = cluster.rule({ api: 'DescribeTransactions' }, { do: 'answer', errorCode: 16 })
  expect(await clock.settle(client.roles())).not.toMatchObject([{ state: 'vacant' }])
  expect(moved.treated).toHaveLength(1)
  expect(await clock.settle(client.describe('led'))).toMatchObject({ holder: 'a', authority: 'current' })
})

test.each(['AddPartitionsToTxn', 'Produce', 'AddOffsetsToTxn', 'TxnOffsetCommit', 'EndTxn'] as const)(
  '47 to %s ends a send and its term as 90 does',
  async (api) => {
    const outcomes: unknown[] = []
    for (const errorCode of [90, 47]) {
      const leadership = await clock.settle(connectTo({}).client.acquire(`role-${errorCode}`))
      cluster.rule({ api }, { do: 'answer', errorCode })
      const offsets = {
        consumerGroupId: 'g',
        topics: [{ topic: 'orders', partitions: [{ partition: 0, offset: '1' }] }],
      }
      const { code, reason } = Object(await failure(leadership.send(record('x'), { offsets })))
      outcomes.push({ code, reason, ended: leadership.signal.reason?.code })
    }
    expect(outcomes[1]).toEqual(outcomes[0])
    expect(outcomes[1]).toMatchObject({ code: 'FENCED', ended: 'FENCED' })
  },
)
