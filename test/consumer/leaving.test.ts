/** Streams and other wrappers end a loop by `return`, at any time and not only between two batches. */
import { getEventListeners } from 'node:events'
import { expect, test } from 'vitest'
import { createTopics, group, write } from '../support/input-topic.js'
import { clock, useCluster, withOrders } from '../support/memory.js'
import { connect, leader, valuesOf } from './readers.js'

useCluster(withOrders)

test('a loop that is left before its first batch lets go of its signal', async () => {
  createTopics(1)
  const { signal } = new AbortController()
  await connect().client.read('in', { signal }).return?.()
  expect(getEventListeners(signal, 'abort')).toEqual([])
})

test('a loop that is left while it waits ends at once, and frees its group', async () => {
  createTopics(1)
  const { leadership } = await leader()
  const loop = leadership.read('in', group)
  const waiting = loop.next()
  await clock.advance(1_000)
  void loop.return?.()
  write(0, ['new'])
  expect(await clock.settle(waiting)).toEqual({ done: true, value: undefined })
  expect(await valuesOf(leadership.read('in', { ...group, until: 'end' }))).toEqual(['new'])
})
