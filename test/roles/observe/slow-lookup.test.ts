/** A lookup and the log's tail both take longer than a lease, so the observer's reading is older than the lease's end. */
import { describe, expect, test } from 'vitest'
import type { CoordinationClient, LeadershipStatus } from '../../../src/index.js'
import { clock, cluster, newClient, useCluster } from '../../support/memory.js'

const role = 'pump'
const leaseMs = 3_000

const calls: Record<string, (client: CoordinationClient) => Promise<LeadershipStatus | undefined>> = {
  describe: (client) => client.describe(role),
  roles: async (client) => (await client.roles())[0],
  watch: async (client) => (await client.watch(role).next()).value,
}

useCluster()

describe.each(Object.entries(calls))('%s', (_, call) => {
  async function stateAfterSlowLookup(isLeaderAlive: boolean): Promise<string | undefined> {
    const link = cluster.link()
    await clock.settle(newClient({ kafka: link, leaseMs }).acquire(role))
    if (!isLeaderAlive) link.cut()
    const slow = cluster.rule({ api: 'DescribeTransactions' }, { do: 'delayAnswer', ms: leaseMs + 2_000 })
    const lateTail = cluster.rule(
      { api: 'Fetch', when: () => slow.treated.length > 0, times: Number.POSITIVE_INFINITY },
      { do: 'delayAnswer', ms: 2 * leaseMs },
    )
    clock.setTimer(leaseMs, () => lateTail.remove())
    const status = await clock.settle(call(newClient({ requestTimeoutMs: 10_000 })))
    expect(slow.treated).toHaveLength(1)
    return status?.state
  }

  test('calls a leader that renews held', async () => expect(await stateAfterSlowLookup(true)).toBe('held'))
  test('calls a leader that is gone expired', async () => expect(await stateAfterSlowLookup(false)).toBe('expired'))
})
