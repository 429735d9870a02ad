/** State records whose transaction has ended without a marker in their partition. */
import { expect, test } from 'vitest'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { loseMarkers } from '../../support/lost-markers.js'
import { clock, cluster, failure, useCluster, values, withOrders } from '../../support/memory.js'
import { leaveInDoubt } from '../members.js'
import { balanceAfter, debit, joined, type Pod, partitionOf, stateTopic, stored, wallet } from './wallets.js'

useCluster(withOrders)

const partition = partitionOf('acme')
const neighbour = ['a', 'b', 'c', 'd', 'e', 'f'].find((name) => partitionOf(name) === partition) ?? ''
const aborts = ({ warnings }: Pod): readonly string[] => warnings.filter((text) => text.includes('without a marker'))
const pay = async (pod: Pod, name: string, topic?: string): Promise<number> =>
  await clock.settle((await wallet(pod, name)).update(debit(1, topic)))

/** The stored balance is 99, and the acknowledged update to 98 has no marker. */
async function withLostCommit(): Promise<Pod> {
  const a = await joined('a')
  await pay(a, 'acme')
  await clock.advance(50)
  loseMarkers(cluster, stateTopic, partition)
  await pay(a, 'acme')
  await clock.advance(50)
  return a
}

async function expectAfterCleaning(last: Pod, balance: number): Promise<void> {
  expect((await stored()).get('acme')).toBe(`{"balance":${balance}}`)
  cluster.clean(stateTopic, partition)
  expect(await balanceAfter(last)).toBe(balance)
}

test('a commit that took older records along counts for them, as it does for the cleaner', async () => {
  const a = await withLostCommit()
  await clock.settle(a.client.close())
  // Without this response a member does not learn of the open transaction, and its commit takes that along.
  cluster.rule({ api: 'DescribeProducers', times: Number.POSITIVE_INFINITY }, { do: 'answer', errorCode: 29 })
  const again = await joined('a')
  await pay(again, neighbour)
  await expectAfterCleaning(again, 98)
})

test('a restarted member does not know their outcome, so it aborts them and says so', async () => {
  const a = await withLostCommit()
  await clock.settle(a.client.close())
  const again = await joined('a')
  expect(await pay(again, neighbour)).toBe(99)
  expect(aborts(again)).toEqual([expect.stringContaining(`of ${stateTopic}-${partition}`)])
  await expectAfterCleaning(again, 99)
})

test.each(['the same', 'a later'])('the member that acknowledged them commits them in %s term', async (term) => {
  const a = await withLostCommit()
  if (term === 'a later') await cluster.mint('wallets/a')
  await pay(a, neighbour)
  expect(aborts(a)).toEqual([])
  await expectAfterCleaning(a, 98)
})

test.each([1, 2])('an update that failed is not committed by the next one, with %i markers lost', async (count) => {
  cluster.createTopic('small', { configs: { 'max.message.bytes': '1' } })
  const a = await joined('a')
  await pay(a, 'acme')
  await clock.advance(50)
  loseMarkers(cluster, stateTopic, partition, count)
  expect(await failure((await wallet(a)).update(debit(50, 'small')))).toBeInstanceOf(Error)
  await pay(a, neighbour)
  await expectAfterCleaning(a, 99)
})

test("a later term's abort does not pass for the outcome of a commit without a response", async () => {
  const a = await joined('a')
  await pay(a, 'acme')
  const acme = await wallet(a)
  await clock.advance(50)
  const { producerId = -1n, producerEpoch = -1 } = cluster.transactionalId('wallets/a') ?? {}
  loseMarkers(cluster, stateTopic, partition, 1, { producerId, producerEpoch: producerEpoch + 2, control: 'abort' })
  const when = ({ request }: ArrivedRequest): boolean =>
    request.api === 'Fetch' && request.topics[0]?.topic === 'orders'
  cluster.rule({ when, times: Number.POSITIVE_INFINITY }, { do: 'answer', errorCode: 29 })
  leaveInDoubt('dropAnswer', 'a', 'wallets')
  expect(await failure(acme.update(debit(7)))).toMatchObject({ code: 'COMMIT_UNKNOWN' })
  await clock.advance(50)
  expect(values()).toEqual(['1', '7'])
})

test('only the first write of a term asks the partition', async () => {
  const a = await joined('a')
  let asked = 0
  const when = ({ request }: ArrivedRequest): boolean => request.api === 'DescribeProducers' && ++asked < 0
  cluster.rule({ when }, { do: 'drop' })
  for (let round = 0; round < 20; round++) await pay(a, round % 2 === 0 ? 'acme' : neighbour)
  expect(asked).toBe(1)
})

test('an update is aborted with a code if the leader of its partition cannot be found for the check', async () => {
  const a = await joined('a')
  const asked = cluster.rule({ api: 'DescribeProducers', times: Number.POSITIVE_INFINITY }, { do: 'cut' })
  const when = (): boolean => asked.treated.length > 0
  const outage = cluster.rule({ api: 'Metadata', when, times: Number.POSITIVE_INFINITY }, { do: 'cut' })
  expect(await failure((await wallet(a)).update(debit(1)))).toMatchObject({ code: 'TRANSACTION_ABORTED' })
  outage.remove()
})
