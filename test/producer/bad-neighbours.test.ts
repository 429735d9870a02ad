/** A call that cannot be written changes neither the order of the others nor what they write. */
import { expect, test } from 'vitest'
import type { Leadership } from '../../src/index.js'
import { clock, cluster, failure, newClient, record, useCluster, values, withOrders } from '../support/memory.js'

useCluster(withOrders)

/** A leadership that has looked the topic up, so that its calls are encoded at once. */
async function acquire(): Promise<Leadership> {
  const leadership = await clock.settle(newClient().acquire('pump'))
  await clock.settle(leadership.send({ topic: 'orders', messages: [] }))
  return leadership
}

const detach = ({ buffer }: Uint8Array<ArrayBuffer>): unknown => structuredClone(buffer, { transfer: [buffer] })

test('a call that runs again stays in front of later calls that wait for a topic', async () => {
  const leadership = await acquire()
  const sends = Promise.allSettled([
    leadership.send(record('1')),
    leadership.send(record('x'.repeat(100_000))),
    leadership.send([record('2'), { topic: 'late', messages: [{ value: 'x' }] }]),
    leadership.send(record('3')),
  ])
  cluster.rule({ api: 'Produce' }, { do: 'answer', errorCode: 87 })
  await clock.advance(1_000)
  cluster.createTopic('late')
  await clock.settle(sends)
  await clock.settle(leadership.resign())
  expect(values().filter(({ length }) => length === 1)).toEqual([...'123'])
})

test.each([
  ['before the call', 'CONFIG'],
  ['by a getter of a later message', undefined],
])('nothing is written of a call whose bytes were transferred %s', async (_, code) => {
  const leadership = await acquire()
  const value = new Uint8Array(8)
  if (code !== undefined) detach(value)
  const detaching = {
    get value(): string {
      detach(value)
      return 'last'
    },
  }
  const error = await failure(leadership.send({ topic: 'orders', messages: [{ value: 'half' }, { value }, detaching] }))
  expect(error).toMatchObject(code === undefined ? { name: 'TypeError' } : { code })
  await clock.settle(leadership.send(record('next')))
  await clock.settle(leadership.resign())
  expect(values()).toEqual(['next'])
})
