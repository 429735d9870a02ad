/** The option `deleteRetentionMs`, and a retention that the cluster reports as -1. */
import { expect, test } from 'vitest'
import { limitOf } from '../../src/base/retention.js'
import { clock, cluster, newClient, useCluster, watchedClient, withOrders } from '../support/memory.js'

useCluster(withOrders)

const everything = { notes: true, durable: ['wallets'], statePartitions: 1 }
const dayMs = 86_400_000

test('all new topics get the chosen retention, and `verify` accepts it', async () => {
  await clock.settle(newClient({ deleteRetentionMs: dayMs }).prepareTopic(everything))
  const { client, warnings } = watchedClient({ deleteRetentionMs: 2 * dayMs })
  await clock.settle(client.prepareTopic(everything))
  expect(
    warnings.map((message) => /'(.*)' has delete.retention.ms = 86400000, but the option/.exec(message)?.[1]),
  ).toEqual(['__coordination_state', '__coordination_fleet', '__coordination_notes', '__coordination_fleet-wallets'])
  expect((await clock.settle(newClient().verify())).filter(({ code }) => code === 'topic-setting')).toEqual([])
})

test('a retention longer than deleteRetentionMs causes no warning', async () => {
  await clock.settle(newClient({ deleteRetentionMs: dayMs }).prepareTopic())
  const { client, warnings } = watchedClient({ deleteRetentionMs: dayMs / 2 })
  await clock.settle(client.prepareTopic())
  expect(warnings).toEqual([])
})

test.each([
  ['-1', Number.POSITIVE_INFINITY],
  ['0', 0],
  ['3600000', 3_600_000],
  ['', undefined],
  ['disabled', undefined],
  [null, undefined],
])('limitOf parses the config value %j as %s', (value, limit) => {
  expect(limitOf(new Map([['setting', value]]), 'setting')).toBe(limit)
})

test('a slow first read causes no warning if the retention is -1', async () => {
  const configs = { 'cleanup.policy': 'compact', 'delete.retention.ms': '-1' }
  cluster.createTopic('__coordination_state', { partitions: 1, configs })
  await clock.settle(newClient().acquire('role'))
  cluster.rule({ api: 'Fetch', times: Number.POSITIVE_INFINITY }, { do: 'delay', ms: 2_000 })
  const { client, warnings } = watchedClient()
  await clock.settle(client.describe('role'))
  expect(warnings.filter((message) => message.includes('retention'))).toEqual([])
})
