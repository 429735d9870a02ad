/** A busy coordinator splits a campaign's wait into quick steps. The client must still notice a removed broker. */
import { expect, test } from 'vitest'
import { clock, cluster, durationOf, newClient, useCluster } from '../../support/memory.js'

useCluster({ brokers: 3, timings: { sessionTimeoutMs: 2_000 } })

test('a campaign that waits for a busy coordinator gives up the requests to a frozen, removed broker', async () => {
  const client = newClient({ requestTimeoutMs: 20_000 })
  await clock.settle((await clock.settle(client.acquire('other'))).resign())
  for (let partition = 0; partition < 16; partition++) cluster.moveLeader('__coordination_state', partition, 1)
  cluster.moveCoordinator('busy', 1)
  cluster.moveCoordinator('other', 3)
  await clock.settle(client.describe('other'))
  // Each step takes a little time, as over a network.
  cluster.rule({ api: 'DescribeTransactions', times: Number.POSITIVE_INFINITY }, { do: 'delay', ms: 2 })
  const busy = cluster.rule({ api: 'InitProducerId', times: Number.POSITIVE_INFINITY }, { do: 'answer', errorCode: 51 })
  void client.acquire('busy').catch(() => undefined)
  await clock.settle(busy.hit())

  cluster.pauseBroker(3)
  const ms = await durationOf(client.describe('other'))
  expect(ms).toBeGreaterThanOrEqual(2_000)
  expect(ms).toBeLessThan(4_000)
})
