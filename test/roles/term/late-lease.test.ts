/** A first lease whose commit takes most of its length, as after the crash of a broker. */
import { expect, test } from 'vitest'
import { clock, cluster, freshCluster, newClient } from '../../support/memory.js'

const leaseMs = 15_000

test.each([4_000, 8_000, 11_000, 11_600, 11_900])(
  'that takes %d ms is handed out in time to be renewed',
  async (ms) => {
    for (let seed = 1; seed <= 10; seed++) {
      freshCluster({ seed })
      const client = newClient({ leaseMs })
      const first = cluster.rule({ api: 'EndTxn' }, { do: 'delayAnswer', ms })
      const leadership = await clock.settle(client.acquire('pump'))
      expect(first.treated).toHaveLength(1)
      expect(clock.monotonicNow()).toBeGreaterThanOrEqual(ms)
      // The renewal takes nearly all of the time that is kept for it.
      cluster.rule({ api: 'EndTxn' }, { do: 'delayAnswer', ms: 3_300 })
      await clock.advance(60_000)
      expect(leadership.signal.reason).toBeUndefined()
      await clock.settle(client.close())
    }
  },
)
