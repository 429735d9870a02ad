/** A client that starts after the coordination topic was given partitions: it must not take the roles of before for vacant. */
import { expect, test } from 'vitest'
import { parseRole, rolePartition } from '../../src/index.js'
import type { ConnectableCluster } from '../../src/kafka/requests/connection.js'
import { interposed } from '../support/interposed.js'
import { clock, cluster, freshCluster, newClient } from '../support/memory.js'

const topic = '__coordination_state'
const before = 10
const now = 12

/** The cluster as it was before the topic got its last partitions. */
const withFewerPartitions = (): ConnectableCluster =>
  interposed(cluster, async ({ request }, pass) => {
    const response = await pass()
    if (request.api !== 'Metadata' || !('topics' in response)) return response
    const topics = (response.topics as readonly { topic: string; partitions: readonly unknown[] }[]).map((one) =>
      one.topic === topic ? { ...one, partitions: one.partitions.slice(0, before) } : one,
    )
    return { ...response, topics } as typeof response
  })

test('the role of a live leader is not taken, and the error names the former count', async () => {
  freshCluster()
  const maker = newClient({ partitions: now })
  await clock.settle(maker.prepareTopic())
  const leader = newClient({ kafka: withFewerPartitions() })
  const roles = Array.from({ length: 200 }, (_, index) => parseRole(`role-${index}`))
  const moved = roles.filter((role) => rolePartition(role, before) !== rolePartition(role, now)).slice(0, 20)
  const leaderships = await clock.settle(Promise.all(moved.map((role) => leader.acquire(role))))
  const newcomer = newClient()
  for (const role of moved.slice(0, 5)) {
    await expect(clock.settle(newcomer.acquire(role))).rejects.toMatchObject({
      code: 'TOPIC',
      setting: 'partitions',
      found: String(now),
    })
  }
  const observer = newClient()
  await expect(clock.settle(observer.describe(moved[0] ?? ''))).rejects.toMatchObject({ code: 'TOPIC' })
  await clock.advance(20_000)
  expect(leaderships.every(({ signal }) => !signal.aborted)).toBe(true)
  await clock.settle(Promise.all([maker, leader, newcomer, observer].map((client) => client.close())))
})
