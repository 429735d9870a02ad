/** The entities of a partition share the encoded term and token of their records. */
import { expect, test } from 'vitest'
import { clock, cluster, useCluster, withOrders } from '../../support/memory.js'
import { debit, joined, wallet } from '../durable/wallets.js'

useCluster(withOrders)

test("each record has its entity's name and term, also after a partition has moved away and back", async () => {
  const options = { fleet: { placement: 'partition' } } as const
  const owner = await joined('a', options)
  const expected: string[] = []
  const debitAll = async (): Promise<void> => {
    await clock.advance(10_000)
    for (const name of 'abcdefgh') {
      await using entity = await wallet(owner, name)
      await clock.settle(entity.update(debit(1)))
      expected.push(`wallets/${name} ${entity.term}`)
    }
  }
  await debitAll()
  const other = await joined('b', options)
  await clock.advance(30_000)
  await clock.settle(other.client.close())
  await debitAll()
  await clock.advance(50)
  expect(expected.slice(8)).not.toEqual(expected.slice(0, 8))
  const stamps = cluster
    .committed('orders')
    .map(({ headers }) => `${headers['mandate-role']} ${headers['mandate-term']}`)
  expect(stamps.toSorted()).toEqual(expected.toSorted())
})
