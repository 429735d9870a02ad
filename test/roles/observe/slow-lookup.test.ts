/** A lookup and the log's tail both take longer than a lease, so the observer's reading is older than the lease's end. */
import { describe, expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { rolePartition } from '../../../src/format/partition.js'
import type { CoordinationClient } from '../../../src/index.js'
import { interposed } from '../../support/interposed.js'
import { clock, cluster, newClient, useCluster } from '../../support/memory.js'

const role = 'pump'
const leaseMs = 3_000
const always = Number.POSITIVE_INFINITY

type Call = (client: CoordinationClient) => Promise<{ readonly state: string } | undefined>

const fleetOf = (client: CoordinationClient): Fleet => new Fleet({ client, name: 'tenants' })
const calls: Record<string, Call> = {
  describe: (client) => client.describe(role),
  roles: async (client) => (await client.roles())[0],
  watch: async (client) => (await client.watch(role).next()).value,
  members: async (client) => (await fleetOf(client).members())[0],
}

describe.each(Object.entries(calls))('%s', (name, call) => {
  useCluster()

  async function stateAfterSlowLookup(isLeaderAlive: boolean): Promise<string | undefined> {
    const link = cluster.link()
    const leader = newClient({ kafka: link, leaseMs })
    await clock.settle<unknown>(name === 'members' ? fleetOf(leader).join() : leader.acquire(role))
    if (!isLeaderAlive) link.cut()
    const slow = cluster.rule({ api: 'DescribeTransactions' }, { do: 'delayAnswer', ms: leaseMs + 2_000 })
    const lateTail = cluster.rule(
      { api: 'Fetch', when: () => slow.treated.length > 0, times: always },
      { do: 'delayAnswer', ms: 2 * leaseMs },
    )
    clock.setTimer(leaseMs, () => lateTail.remove())
    const status = await clock.settle(call(newClient({ requestTimeoutMs: 10_000 })))
    expect(slow.treated).toHaveLength(1)
    return status?.state
  }

  test('does not call a leader that renews expired', async () =>
    expect(await stateAfterSlowLookup(true)).toBe(name === 'members' ? 'live' : 'held'))
  test('calls a leader that is gone expired', async () => expect(await stateAfterSlowLookup(false)).toBe('expired'))
})

describe('the second reading of a dead role', () => {
  useCluster({ brokers: 3 })

  /** The log of `dead` lies on broker 1, and that of `live` on broker 2. The observer's lookup of `dead` is slow. */
  async function observerOfTwoRoles(liveLeaseMs: number) {
    const link = cluster.link()
    await clock.settle(newClient({ kafka: link, leaseMs }).acquire('dead'))
    await clock.settle(newClient({ leaseMs: liveLeaseMs }).acquire('live'))
    cluster.moveLeader('__coordination_state', rolePartition('dead', 16), 1)
    cluster.moveLeader('__coordination_state', rolePartition('live', 16), 2)
    cluster.moveCoordinator('dead', 3)
    cluster.moveCoordinator('live', 2)
    await clock.advance(10_000)
    link.cut()
    const sent = new WeakSet<object>()
    const kafka = interposed(cluster, ({ request }, pass) => {
      sent.add(request)
      return pass()
    })
    const slow = cluster.rule(
      { api: 'DescribeTransactions', when: ({ request, nodeId }) => sent.has(request) && nodeId === 3 },
      { do: 'delayAnswer', ms: 3_500 },
    )
    return { client: newClient({ kafka, requestTimeoutMs: 10_000 }), hasLookedUp: () => slow.treated.length > 0 }
  }

  const stateOfLive: Record<string, (client: CoordinationClient) => Promise<string | undefined>> = {
    roles: async (client) => (await client.roles()).find(({ role }) => role === 'live')?.state,
    async watch(client) {
      for await (const { role, state } of client.watch(['dead', 'live'])) if (role === 'live') return state
      return undefined
    },
  }

  test.each(Object.entries(stateOfLive))('does not let the lease of a live role expire in %s', async (_, call) => {
    const { client, hasLookedUp } = await observerOfTwoRoles(5_000)
    const when = ({ nodeId }: { nodeId: number }): boolean => hasLookedUp() && nodeId === 2
    cluster.rule({ api: 'Fetch', times: always, when }, { do: 'delayAnswer', ms: 9_000 })
    const reading = cluster.rule({ api: 'ListOffsets', when: hasLookedUp }, { do: 'delayAnswer', ms: 3_500 })
    expect(await clock.settle(call(client))).toBe('held')
    await clock.advance(100)
    expect(reading.treated).toHaveLength(1)
  })

  test.each(Object.entries(stateOfLive))('does not fail %s if its broker is silent', async (_, call) => {
    const { client, hasLookedUp } = await observerOfTwoRoles(leaseMs)
    cluster.rule({ times: always, when: ({ nodeId }) => hasLookedUp() && nodeId === 1 }, { do: 'drop' })
    expect(await clock.settle(call(client))).toBe('held')
  })

  test('leaves describe the status of its first reading if the broker is silent', async () => {
    const { client, hasLookedUp } = await observerOfTwoRoles(leaseMs)
    cluster.rule({ times: always, when: ({ nodeId }) => hasLookedUp() && nodeId === 1 }, { do: 'drop' })
    const calledAt = clock.wallNow()
    const { state, observedAt } = await clock.settle(client.describe('dead'))
    expect(state).not.toBe('expired')
    expect(observedAt - calledAt).toBeLessThan(100)
  })
})
