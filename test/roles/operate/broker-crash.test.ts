/** A transaction that waits for a crashed broker is not a wedged one. */
import { expect, onTestFinished, test } from 'vitest'
import { clock, cluster, freshCluster, newClient } from '../../support/memory.js'

/** A deposed leader's open transaction cannot get its marker, because the leader of its partition has just failed. */
async function afterCrash(fail: 'killBroker' | 'pauseBroker', replicationFactor = 3) {
  let markerMs = 0
  freshCluster({ brokers: 3, timings: { markerMs: () => markerMs } })
  const connect = (memberId: string) => {
    const client = newClient({ memberId, partitions: 1, replicationFactor: 1 })
    onTestFinished(() => clock.settle(client.close()))
    return client
  }
  const [leader, operator] = [connect('leader'), connect('operator')]
  await clock.settle(leader.prepareTopic())
  const spared = cluster.position('__coordination_state', 0).leaderId
  cluster.moveCoordinator('orders', spared)
  cluster.createTopic('out', { partitions: 3, replicationFactor })
  const partition = [0, 1, 2].find((one) => cluster.position('out', one).leaderId !== spared) ?? 0
  const leadership = await clock.settle(leader.acquire('orders'))
  await clock.settle(operator.describe('orders'))
  await clock.settle(
    new Promise((sent) => {
      const open = leadership.transact(async (transaction) => {
        sent(await transaction.send({ topic: 'out', messages: [{ partition, value: 'x' }] }))
        await new Promise((ended) => leadership.signal.addEventListener('abort', ended))
      })
      open.catch(() => undefined)
    }),
  )
  cluster[fail](cluster.position('out', partition).leaderId)
  // On Kafka the marker waits until the controller has noticed. The cluster in memory would append it at once.
  markerMs = 9_500
  clock.setTimer(9_000, () => {
    markerMs = 0
  })
  return { operator }
}

test.each(['killBroker', 'pauseBroker'] as const)('depose outlasts %s', async (fail) => {
  const { operator } = await afterCrash(fail)
  const from = clock.monotonicNow()
  expect(await clock.settle(operator.depose('orders'))).toMatchObject({ holder: 'leader' })
  expect(clock.monotonicNow() - from).toBeGreaterThan(5_000)
  expect(await clock.settle(operator.describe('orders'))).toMatchObject({ state: 'vacant' })
})

test.each(['killBroker', 'pauseBroker'] as const)('depose with less time says TRANSPORT after %s', async (fail) => {
  const { operator } = await afterCrash(fail)
  await expect(clock.settle(operator.depose('orders', { timeoutMs: 7_000 }))).rejects.toMatchObject({
    code: 'TRANSPORT',
  })
})

test('depose says WEDGED when the partition stays offline', async () => {
  const { operator } = await afterCrash('killBroker', 1)
  await expect(clock.settle(operator.depose('orders', { timeoutMs: 30_000 }))).rejects.toMatchObject({ code: 'WEDGED' })
})
