/** What `close` does with the registration of a term that was lost. */
import { expect, test } from 'vitest'
import { clock, cluster, newClient, useCluster } from '../../support/memory.js'

const role = 'controller'
const topic = 'coordination'

useCluster()

test.each([
  ['acquire', false],
  ['tryAcquire', false],
  ['acquire', true],
] as const)('%s, a fence and close remove only the own registration (newer process: %s)', async (call, isReplaced) => {
  const client = newClient({ memberId: 'pod-0', topic })
  const leadership = await clock.settle(client[call](role))
  if (leadership === undefined) throw new Error('the vacant role was not won')
  await cluster.mint(role)
  await expect(clock.settle(leadership.renew())).rejects.toMatchObject({ code: 'FENCED' })
  if (isReplaced) await clock.settle(newClient({ memberId: 'pod-0', topic }).acquire(role))
  const tombstones = () => cluster.committed(topic).filter(({ value }) => value === null)
  expect(tombstones()).toHaveLength(0)
  await clock.settle(client.close())
  await clock.advance(50)
  expect(tombstones()).toHaveLength(isReplaced ? 0 : 1)
})
