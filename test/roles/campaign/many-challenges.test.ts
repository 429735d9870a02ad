/** A process that takes many roles over one after the other: what each costs the next, in round trips. */
import { expect, test } from 'vitest'
import { distantKafka } from '../../support/distant-kafka.js'
import { clock, cluster, freshCluster, newClient } from '../../support/memory.js'

// At 150 ms what was read before the wait for the lock is nearly too old for it (I10, fresh knowledge).
test.each([20, 150])(
  'at %d ms a role holds the next one up for two round trips: a lookup and an epoch bump',
  async (roundTripMs) => {
    freshCluster()
    const client = newClient({ kafka: distantKafka(clock, cluster, roundTripMs) })
    const ledAt: number[] = []
    const roles = Array.from({ length: 50 }, (_, index) => `role-${index}`)
    await clock.settle(
      Promise.all(roles.map((role) => client.acquire(role).then(() => ledAt.push(clock.monotonicNow())))),
    )
    const eachMs = ((ledAt.at(-1) ?? 0) - (ledAt[0] ?? 0)) / (roles.length - 1)
    expect(eachMs / roundTripMs).toBeGreaterThan(1.9)
    expect(eachMs / roundTripMs).toBeLessThan(2.1)
    await clock.settle(client.close())
  },
)
