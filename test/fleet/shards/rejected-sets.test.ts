/** A program that only logs the rejection of `lead` or `feed` runs on without that set, and must not look healthy. */
import { expect, test } from 'vitest'
import { Fleet, type Shard } from '../../../src/fleet/index.js'
import { aborted } from '../../support/aborted.js'
import { createTopics } from '../../support/input-topic.js'
import { silentLogger } from '../../support/logger.js'
import { clock, cluster, failure, newClient, useCluster } from '../../support/memory.js'
import { copy } from './leaders.js'

useCluster()

const idle = (shard: Shard): Promise<void> => aborted(shard.signal).then(() => undefined)

function member() {
  createTopics(2)
  const client = newClient({ logger: silentLogger })
  return { client, fleet: new Fleet({ client, name: 'billing' }) }
}

test('a set is a problem from the rejection of lead until the next call for it', async () => {
  const { client, fleet } = member()
  expect(await failure(fleet.lead('in', 1, copy))).toMatchObject({ code: 'CONFIG' })
  void fleet.lead('other', 1, idle)
  await clock.advance(120_000)
  expect(client.health().isHealthy).toBe(false)
  expect(fleet.health().problem).toMatch(/^lead\(\) has rejected for 'in'.*has 2 partitions/)
  void fleet.lead('in', 2, copy)
  await clock.advance(5_000)
  expect(client.health().isHealthy).toBe(true)
})

test.each<[string, (fleet: Fleet) => Promise<void>]>([
  ['lead', (fleet) => fleet.lead('in', Number.NaN, copy)],
  ['feed', (fleet) => fleet.feed('in', 'no function' as never)],
])('a call of %s that is refused at once is a problem until the process leaves', async (method, call) => {
  const { fleet } = member()
  await clock.settle(fleet.join())
  await failure(call(fleet))
  expect(fleet.health().problem).toContain(`${method}() has rejected for 'in'`)
  await clock.settle(fleet.leave())
  expect(fleet.health().isHealthy).toBe(true)
})

test.each<[string, (fleet: Fleet) => Promise<void>]>([
  ['is refused', (fleet) => fleet.lead('in', 0, copy)],
  [
    'may not join',
    (fleet) => {
      cluster.rule({ api: 'InitProducerId', times: 1e6 }, { do: 'answer', errorCode: 53 })
      return fleet.lead('in', 2, copy)
    },
  ],
])('the client and the fleet of a process whose only call %s are unhealthy', async (_, call) => {
  const { client, fleet } = member()
  await failure(call(fleet))
  await clock.advance(60_000)
  expect([client.health().fleets, fleet.health().isHealthy]).toEqual([[{ fleet: 'billing', isHealthy: false }], false])
  await clock.settle(fleet.leave())
  expect(client.health().fleets).toBeUndefined()
})

test('a second call for a running set, and a set that its signal has ended, are no problem', async () => {
  const { fleet } = member()
  const stop = new AbortController()
  const led = fleet.lead('in', 2, copy, { signal: stop.signal })
  await clock.advance(5_000)
  expect(await failure(fleet.lead('in', 2, copy))).toMatchObject({ code: 'CONFIG' })
  await clock.advance(5_000)
  expect(fleet.health().isHealthy).toBe(true)
  stop.abort()
  await clock.settle(led)
  expect(fleet.health().isHealthy).toBe(true)
})
