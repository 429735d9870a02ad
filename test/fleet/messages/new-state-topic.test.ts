/** A sender that keeps running while the state topic of its recipients is deleted and created again. */
import { describe, expect, test } from 'vitest'
import type { Fleet } from '../../../src/fleet/index.js'
import type { Leadership } from '../../../src/index.js'
import { clock, cluster, failure, useCluster, withOrders } from '../../support/memory.js'
import { joined, type Pod, stateTopic, wallet } from '../durable/wallets.js'
import { notesAfter, receiving, sender } from './inboxes.js'

const names = Array.from({ length: 100 }, (_, index) => `e${index}`)
const hundred = (fleet: Pick<Fleet, 'message'>) => names.map((name) => fleet.message(name, 'new'))

async function replaceTopic(owner: Pod, partitions: number): Promise<void> {
  await clock.settle(owner.client.close())
  cluster.deleteTopic(stateTopic)
  await receiving('b', { partitions })
}

async function running(): Promise<{ owner: Pod; leader: Leadership }> {
  const [owner, leader] = [await receiving('a'), await sender()]
  await clock.settle(leader.send(names.map((name) => owner.fleet.message(name, 'old', { afterMs: 600_000 }))))
  return { owner, leader }
}

async function expectAllReceived(): Promise<void> {
  expect([...(await notesAfter(2_000))].sort()).toEqual(names.map((name) => `${name}:new`).sort())
}

describe.each([
  { brokers: 1, partitions: 7 },
  { brokers: 1, partitions: 3 },
  { brokers: 3, partitions: 8 },
])('a new state topic with $partitions partitions on $brokers brokers', ({ brokers, partitions }) => {
  useCluster({ ...withOrders, brokers })

  test('gets each message of a leader in the right partition', async () => {
    const { owner, leader } = await running()
    await replaceTopic(owner, partitions)
    await clock.settle(Promise.all(hundred(owner.fleet).map((message) => leader.send(message))))
    await expectAllReceived()
  })

  test('gets messages that were on their way when it was created', async () => {
    const { owner, leader } = await running()
    await clock.settle(owner.client.close())
    const held = cluster.rule({ api: 'AddPartitionsToTxn' }, { do: 'delay', ms: 4_000 })
    const sent = leader.send(hundred(owner.fleet))
    await clock.settle(held.hit())
    await replaceTopic(owner, partitions)
    await clock.settle(sent)
    await expectAllReceived()
  })

  test('aborts a transact, whose retry succeeds', async () => {
    const { owner, leader } = await running()
    await replaceTopic(owner, partitions)
    const transact = () => leader.transact((transaction) => transaction.send(hundred(owner.fleet)))
    expect(await failure(transact())).toMatchObject({ code: partitions > 4 ? 'TRANSACTION_ABORTED' : 'REFUSED' })
    await clock.settle(transact())
    await expectAllReceived()
  })

  test('gets each message of an entity of another fleet', async () => {
    const owner = await receiving('a')
    const entity = await wallet(await joined('other', { fleet: { name: 'others' } }))
    await clock.settle(entity.update((_, turn) => turn.send(owner.fleet.message('x', 'old', { afterMs: 600_000 }))))
    await replaceTopic(owner, partitions)
    await clock.settle(entity.update((_, turn) => turn.send(hundred(owner.fleet))))
    await expectAllReceived()
  })
})

describe('the check of the state topic', () => {
  useCluster(withOrders)

  test('costs a busy sender few requests, and other writes none', async () => {
    const { owner, leader } = await running()
    const lookups = cluster.rule({ api: 'Metadata', times: 1_000 }, { do: 'delay', ms: 0 })
    const send = async (record: Parameters<Leadership['send']>[0]): Promise<number> => {
      await clock.settle(leader.send(record))
      const before = lookups.treated.length
      for (let count = 0; count < 50; count++) await clock.settle(leader.send(record))
      return lookups.treated.length - before
    }
    expect(await send({ topic: 'orders', messages: [{ value: 'x' }] })).toBe(0)
    expect(await send(owner.fleet.message('x', 1, { afterMs: 600_000 }))).toBeLessThan(10)
  })
})
