/** A loop must not wait for things that go on beside it and have nothing to do with it. */
import { expect, test } from 'vitest'
import { createTopics, numbers, recordOf, write } from '../support/input-topic.js'
import { clock, cluster, useCluster, withOrders } from '../support/memory.js'
import { connect, follow, leader } from './readers.js'

useCluster(withOrders)

test('a transaction can await a table that was asked for before it', async () => {
  createTopics(1)
  write(0, numbers(3))
  const { leadership } = await leader()
  const table = leadership.table('in')
  expect(await clock.settle(leadership.transact(async () => (await table).size))).toBe(3)
})

test('a table ends behind a compacted tail although another topic of its broker is never quiet', async () => {
  createTopics(1)
  write(0, ['kept'])
  // Compaction drops a record without a key at once, whereas a marker would stay for a day.
  cluster.append('in', 0, { records: [recordOf('dropped', null)] })
  cluster.clean('in', 0)
  const { client } = connect()
  follow(client.read('out'))
  const keepBusy = async (ms: number) => {
    for (let passed = 0; passed < ms; passed++) {
      write(0, ['busy'], 'out')
      await clock.advance(1)
    }
  }
  await keepBusy(100)
  let size: number | undefined
  client.table('in').then(
    (table) => {
      size = table.size
    },
    () => undefined,
  )
  await keepBusy(500)
  expect(size).toBe(1)
})
