/** A standby whose bootstrap broker has become silent takes over all the same, and soon. */
import { expect, test } from 'vitest'
import { interposed } from '../../support/interposed.js'
import { clock, cluster, freshCluster, newClient } from '../../support/memory.js'

test('a broker of the list that became silent does not delay a take-over by a request timeout', async () => {
  freshCluster({ brokers: 3 })
  let isSilent = false
  const withSilentSeed = interposed(
    cluster,
    async ({ node }, pass) => (node === 'seed' && isSilent ? new Promise(() => undefined) : await pass()),
    () => {
      isSilent = false
    },
  )
  const leader = newClient()
  const standby = newClient({ kafka: withSilentSeed })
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
