/** A cluster before Kafka 3.0 lacks DescribeTransactions. Each call that needs it says so at once. */
import { expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import type { CoordinationClient } from '../../../src/index.js'
import { LeaseStore } from '../../../src/leases/index.js'
import { clock, failure, useCluster, withOrders } from '../../support/memory.js'
import { connectTo } from './seam.js'

useCluster(withOrders)

const calls: Readonly<Record<string, (client: CoordinationClient) => Promise<unknown>>> = {
  acquire: (client) => client.acquire('role'),
  tryAcquire: (client) => client.tryAcquire('role'),
  lead: (client) => client.lead('role', async () => undefined),
  describe: (client) => client.describe('role'),
  history: (client) => client.history('role'),
  depose: (client) => client.depose('role'),
  checkToken: (client) => client.checkToken('role', '1:1'),
  'LeaseStore.acquire': (client) => new LeaseStore({ client }).acquire('group', 0, 'a', 10_000),
  'Fleet.join': (client) => new Fleet({ client, name: 'tenants', placement: 'here' }).join(),
}

test.each(Object.entries(calls))('%s ends with UNSUPPORTED within a second', async (_, call) => {
  const { client } = connectTo({ lacks: ['DescribeTransactions', 'ListTransactions'] })
  await clock.settle(client.prepareTopic())
  const startedAt = clock.monotonicNow()
  expect(await failure(call(client))).toMatchObject({
    code: 'UNSUPPORTED',
    message: expect.stringContaining('DescribeTransactions'),
  })
  expect(clock.monotonicNow() - startedAt).toBeLessThan(1_000)
})
