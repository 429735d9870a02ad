/** Writes for which the broker takes no request, as above its `socket.request.max.bytes`. */
import { describe, expect, test } from 'vitest'
import { batchBytesOf } from '../../../src/kafka/requests/batches.js'
import type { ArrivedRequest, Rule } from '../../../src/testing/index.js'
import { clock, cluster, durationOf, failure, useCluster, values, withOrders } from '../../support/memory.js'
import { note, receiving, sender } from '../messages/inboxes.js'
import { balanceOf, debit, joined, wallet } from './wallets.js'

const forEver = Number.MAX_SAFE_INTEGER
const huge = { topic: 'orders', messages: [{ value: Buffer.alloc(500_000) }] }
const notRetriable = { code: 'TRANSACTION_ABORTED', retriable: false }

function bytesOf({ request }: ArrivedRequest): number {
  if (request.api !== 'Produce') return 0
  const batches = request.topics.flatMap(({ partitions }) => partitions.map(({ batch }) => batch))
  return batches.reduce((sum, batch) => sum + batchBytesOf(batch), 0)
}

function limitRequests(how: 'cut' | 'drop'): Rule {
  return cluster.rule({ api: 'Produce', when: (arrived) => bytesOf(arrived) > 400_000, times: forEver }, { do: how })
}

describe.each([
  { how: 'cut', brokers: 1, withinMs: 2_000 },
  { how: 'cut', brokers: 3, withinMs: 2_000 },
  { how: 'drop', brokers: 1, withinMs: 60_000 },
] as const)('a limit on requests ($how, $brokers brokers)', ({ how, brokers, withinMs }) => {
  useCluster({ ...withOrders, brokers })

  test('rejects the update that exceeds it, and commits the others', async () => {
    const pod = await joined('a')
    const [bad, good] = [await wallet(pod, 'bad'), await wallet(pod, 'good')]
    limitRequests(how)
    const rejected = bad.update((state, turn) => {
      state.balance = 0
      turn.send(huge)
    })
    const both = Promise.all([rejected.catch((error: unknown) => error), good.update(debit(1))])
    expect(await durationOf(both)).toBeLessThan(withinMs)
    expect(await both).toMatchObject([{ ...notRetriable, message: /socket\.request\.max\.bytes/ }, 99])
    expect([await balanceOf(bad), bad.signal.aborted, good.signal.aborted]).toEqual([100, false, false])
    expect(values()).toEqual(['1'])
  })

  test('tells the other updates of the same write that they may be retried', async () => {
    const entity = await wallet(await joined('a'))
    limitRequests(how)
    const calls = [entity.update((_, turn) => turn.send(huge)), entity.update((state) => ++state.balance)]
    const [sender, other] = await clock.settle(Promise.all(calls.map((call) => call.catch((error: unknown) => error))))
    expect(sender).toMatchObject(notRetriable)
    expect(other).toMatchObject({ code: 'TRANSACTION_ABORTED', message: expect.stringContaining('retry it') })
    expect(other).not.toHaveProperty('retriable', false)
  })

  test.each([1, 8])('divides small records for %i partitions over several requests', async (partitions) => {
    cluster.createTopic('wide', { partitions })
    const entity = await wallet(await joined('a'))
    limitRequests(how)
    const messages = Array.from({ length: 8 }, (_, n) => ({ partition: n % partitions, value: Buffer.alloc(70_000) }))
    await clock.settle(entity.update((_, turn) => turn.send({ topic: 'wide', messages })))
    await clock.advance(50)
    expect(values('wide')).toHaveLength(8)
  })

  test('costs the other entities nothing when a receive is retried, and is forgotten when it is raised', async () => {
    const pod = await receiving('a', {
      receive: (state, body, turn) => (body === 'huge' ? turn.send(huge) : note(state, body, turn)),
    })
    const [leader, good] = [await sender(), await wallet(pod, 'good')]
    const limit = limitRequests(how)
    await clock.settle(leader.send([pod.fleet.message('bad', 'huge'), pod.fleet.message('bad', 'next')]))
    await clock.advance(withinMs)
    const before = limit.treated.length
    for (let second = 0; second < 200; second++) {
      expect(await durationOf(good.update((state) => void state.balance++))).toBeLessThan(100)
      await clock.advance(1_000)
    }
    const ofTransactions = limit.treated
      .slice(before)
      .filter(({ request }) => 'transactionalId' in request && request.transactionalId !== null)
    expect(ofTransactions).toHaveLength(0)
    limit.remove()
    await clock.advanceUntil(() => values().includes('bad:next'), 120_000)
  })
})

describe('an outage', () => {
  useCluster(withOrders)

  const toOrders = ({ request }: ArrivedRequest): boolean =>
    request.api === 'Produce' &&
    request.topics.some(({ topic, partitions }) => topic === 'orders' && partitions[0]?.partition === 0)

  test.each([
    ['cut', 'all partitions', () => true],
    ['drop', 'all partitions', () => true],
    ['cut', 'one partition', toOrders],
    ['drop', 'one partition', toOrders],
  ] as const)('(%s, %s) does not make a large update count as too large', async (how, _, when) => {
    const entity = await wallet(await joined('a'))
    const outage = cluster.rule({ api: 'Produce', when, times: forEver }, { do: how })
    const first = entity.update((_, turn) => turn.send(huge)).catch((error: unknown) => error)
    await clock.advance(when === toOrders ? 120_000 : 15_000)
    outage.remove()
    expect((await clock.settle(first)) ?? {}).not.toMatchObject(notRetriable)
    expect(await failure(entity.update((_, turn) => turn.send(huge)))).toBeUndefined()
  })
})
