/** Error 45 from a partition that remembers the producer. */
import { expect, test } from 'vitest'
import { clock, cluster, failure, newClient, record, useCluster, withOrders, written } from '../support/memory.js'

useCluster(withOrders)

test('a retry with sequence 0 that the broker takes for a duplicate is not acknowledged', async () => {
  const leadership = await clock.settle(newClient().acquire('writer'))
  await clock.settle(leadership.send(record('first')))
  cluster.rule({ api: 'Produce', times: 1 }, { do: 'answer', errorCode: 45 })
  expect(await failure(leadership.send(record('second')))).toBeInstanceOf(Error)
  expect(await written()).toHaveLength(1)
})
