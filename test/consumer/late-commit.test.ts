/** Offsets that the user commits long after their batch. */
import { expect, test } from 'vitest'
import type { GuardedOffsets } from '../../src/index.js'
import { createTopics, group, numbers, write } from '../support/input-topic.js'
import { clock, cluster, until, useCluster, withOrders } from '../support/memory.js'
import { follow, leader, valuesOf } from './readers.js'

useCluster(withOrders)

test('an offset of a deleted topic does not count for the new one that the loop has moved to', async () => {
  createTopics(1)
  write(0, numbers(3))
  const a = await leader()
  const kept: GuardedOffsets[] = []
  follow(a.leadership.read('in', { ...group, from: 'earliest' }), ({ offsets }) => kept.push(offsets))
  await until(() => kept.length > 0)
  cluster.deleteTopic('in')
  cluster.createTopic('in', { partitions: 1 })
  await until(() => a.warnings.join().includes('was recreated'), 20_000)
  await clock.advance(100)
  await clock.settle(a.leadership.send([], { offsets: kept[0] }))
  await clock.settle(a.client.close())
  write(0, numbers(5, 10))
  const { leadership } = await leader('b')
  expect(await valuesOf(leadership.read('in', { ...group, until: 'end' }))).toEqual(numbers(5, 10))
})
