/** A standby whose bootstrap broker has become silent takes over all the same, and soon. */
import { expect, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { ManualClock } from '../../../src/testing/clock.js'
import { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import { interposed } from '../../support/interposed.js'

test('a broker of the list that became silent does not delay a take-over by a request timeout', async () => {
  const clock = new ManualClock()
  const cluster = new MemoryCluster({ runtime: clock, brokers: 3 })
  let isSilent = false
  const withSilentSeed = interposed(
    cluster,
    async ({ node }, pass) => (node === 'seed' && isSilent ? new Promise(() => undefined) : await pass()),
    () => {
      isSilent = false
    },
  )
  const leader = new CoordinationClient({ kafka: cluster, runtime: clock })
  const standby = new CoordinationClient({ kafka: withSilentSeed, runtime: clock })
  const leadership = await clock.settle(leader.acquire('orders'))
  const next = standby.acquire('orders')
  await clock.advance(1_000)
  isSilent = true
  const resignedAt = clock.monotonicNow()
  await clock.settle(leadership.resign())
  await clock.settle(next)
  expect(clock.monotonicNow() - resignedAt).toBeLessThan(1_000)
  await clock.settle(Promise.all([leader.close(), standby.close()]))
})
