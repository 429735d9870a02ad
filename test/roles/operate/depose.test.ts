/** An operator's deposal at each of its steps, on the cluster in memory: what it waits for, and leaves to others. */

import { afterEach, describe, expect, test } from 'vitest'
import type { LeadershipStatus } from '../../../src/election/status.js'
import type { Role } from '../../../src/format/names.js'
import { parseRole } from '../../../src/format/names.js'
import type { ClusterConnection } from '../../../src/kafka/requests/connection.js'
import { settingsOf } from '../../../src/options/settings.js'
import { Campaigns } from '../../../src/roles/campaign/campaigns.js'
import { deposeHolder } from '../../../src/roles/operate/depose.js'
import type { Leadership } from '../../../src/roles/term/leadership.js'
import type { ClientServices } from '../../../src/services/services.js'
import { openServices } from '../../../src/services/services.js'
import { diagnosticsTo } from '../../../src/telemetry/diagnostics.js'
import { ManualClock } from '../../../src/testing/clock.js'
import type { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import { watched } from '../../kafka/requests/support.js'
import { ScriptedConnection } from '../../support/scripted-connection.js'
import { clusterWithStates, states } from '../../support/states-topic.js'

const role: Role = parseRole('orders')
/** Of virtual time. A stranger is waited for by a second and more. */
const floorMs = 200

interface World {
  readonly runtime: ManualClock
  readonly cluster: MemoryCluster
  /** Of the operator. */
  readonly connection: ScriptedConnection
}

type Watched<T> = ReturnType<typeof watched<T>>

const open = new Set<ClientServices>()
afterEach(() => {
  for (const services of open) services.close()
  open.clear()
})

function world(brokers = 1): World {
  const runtime = new ManualClock()
  const cluster = clusterWithStates({ runtime, brokers })
  return { runtime, cluster, connection: new ScriptedConnection(runtime, cluster) }
}

function servicesOf(
  { runtime, cluster }: World,
  memberId: string,
  connection: ClusterConnection = cluster.connectCluster(runtime),
): ClientServices {
  const settings = settingsOf({ kafka: {}, runtime, memberId, leaseMs: 9_000, requestTimeoutMs: 1_000 })
  const services = openServices(settings, connection, diagnosticsTo(undefined))
  open.add(services)
  return services
}

function acquire(
  given: World,
  memberId: string,
  services: ClientServices = servicesOf(given, memberId),
): Watched<Leadership> {
  const campaigns = new Campaigns(services, new AbortController().signal)
  return watched(campaigns.acquire(role, {}))
}

async function outcome<T>({ runtime }: World, of: Watched<T>, maxMs = 30_000): Promise<T> {
  await runtime.advanceUntil(() => of.now().state !== 'pending', maxMs)
  const { value, error } = of.now()
  if (value === undefined) throw error
  return value
}

function depose(
  given: World,
  services = servicesOf(given, 'operator', given.connection),
  signal?: AbortSignal,
): Watched<LeadershipStatus> {
  const expiresAt = given.runtime.monotonicNow() + 15_000
  const deadline = { expiresAt, responsesUntil: Number.POSITIVE_INFINITY }
  return watched(deposeHolder(services, role, signal === undefined ? deadline : { ...deadline, signal }))
}

/** Virtual time until a member that comes now leads. */
async function acquireMs(given: World): Promise<number> {
  const from = given.runtime.monotonicNow()
  await outcome(given, acquire(given, 'next'))
  return given.runtime.monotonicNow() - from
}

describe('depose', () => {
  test('of a role that nobody ever held bumps no epoch, and whoever comes next leads at once', async () => {
    const given = world()
    expect((await outcome(given, depose(given))).state).toBe('vacant')
    expect(given.connection.of('InitProducerId')).toEqual([])
    expect(await acquireMs(given)).toBeLessThan(floorMs)
  })

  test('of a role that was resigned bumps no epoch', async () => {
    const given = world()
    const leadership = await outcome(given, acquire(given, 'leader'))
    await outcome(given, watched(leadership.resign()))
    expect((await outcome(given, depose(given))).state).toBe('vacant')
    expect(given.connection.of('InitProducerId')).toEqual([])
    expect(await acquireMs(given)).toBeLessThan(floorMs)
  })

  test('by two operators at once, or of a role of which only an epoch bump is there, lets the next lead at once', async () => {
    for (const others of [2, 3, 4]) {
      const given = world()
      await outcome(given, acquire(given, 'leader'))
      const all = Array.from({ length: others }, (_, index) => depose(given, servicesOf(given, `operator-${index}`)))
      for (const one of all) await outcome(given, one)
      expect(await acquireMs(given)).toBeLessThan(floorMs)
    }
    const given = world()
    await given.cluster.mint(role)
    await outcome(given, depose(given))
    expect(await acquireMs(given)).toBeLessThan(floorMs)
  })

  test('looks again where a lookup or an epoch bump fails, and finds the coordinator again', async () => {
    const given = world(2)
    const { cluster, connection } = given
    await outcome(given, acquire(given, 'leader'))
    const first = cluster.coordinatorOf(role)
    const second = first === 1 ? 2 : 1
    const refusedLook = cluster.rule({ api: 'DescribeTransactions', skip: 1 }, { do: 'answer', errorCode: 16 })
    connection.next('InitProducerId', (_, pass) => {
      cluster.moveCoordinator(role, second)
      return pass()
    })
    const ended = await outcome(given, depose(given))
    expect(refusedLook.treated).toHaveLength(1)
    expect(connection.of('InitProducerId').slice(0, 2)).toMatchObject([
      { node: { id: first } },
      { node: { id: second } },
    ])
    expect(ended.holder).toBe('leader')
    expect(cluster.batches(states, 0).at(-2)?.records[0]?.value).toBeNull()
  })

  test('releases the lock while the coordinator finishes a transaction, and calls that WEDGED in its time only', async () => {
    const given = world()
    await outcome(given, acquire(given, 'leader'))
    const operator = servicesOf(given, 'operator', given.connection)
    // The leader renews its lease all the while, but a wedged transaction does not change.
    const wedged = { state: 'PrepareAbort', producerEpoch: 9, startTimeMs: 0n }
    given.connection.always('DescribeTransactions', async ({ request }, pass) => {
      const response = await pass()
      if (!request.transactionalIds.includes(role)) return response
      return { transactions: response.transactions.map((one) => ({ ...one, ...wedged })) }
    })
    const from = given.runtime.monotonicNow()
    const deposed = depose(given, operator)
    await given.runtime.advance(3_000)
    const other = watched(
      operator.epochBumps.describeTransaction('another', { expiresAt: given.runtime.monotonicNow() + 500 }),
    )
    await given.runtime.advance(500)
    expect(other.now()).toMatchObject({ state: 'fulfilled' })
    await expect(outcome(given, deposed)).rejects.toMatchObject({ code: 'WEDGED' })
    expect(given.runtime.monotonicNow() - from).toBeLessThan(7_000)
  })

  test('outwaits a coordinator that finishes one transaction after another', async () => {
    const given = world()
    await outcome(given, acquire(given, 'leader'))
    const from = given.runtime.monotonicNow()
    given.connection.always('DescribeTransactions', async (_, pass) => {
      const response = await pass()
      const seconds = Math.floor((given.runtime.monotonicNow() - from) / 1_000)
      if (seconds >= 7) return response
      const busy = { state: 'PrepareCommit', startTimeMs: BigInt(seconds) }
      return { transactions: response.transactions.map((one) => ({ ...one, ...busy })) }
    })
    expect(await outcome(given, depose(given))).toMatchObject({ holder: 'leader' })
    expect(given.runtime.monotonicNow() - from).toBeGreaterThanOrEqual(7_000)
  })

  test('that was aborted once it had bumped the epoch still lets the next lead at once', async () => {
    const given = world()
    await outcome(given, acquire(given, 'leader'))
    const stop = new AbortController()
    given.connection.next('InitProducerId', (_, pass) => {
      stop.abort(new Error('never mind'))
      return pass()
    })
    const deposed = depose(given, servicesOf(given, 'operator', given.connection), stop.signal)
    await given.runtime.advance(100)
    expect(deposed.now().state).not.toBe('pending')
    expect(await acquireMs(given)).toBeLessThan(floorMs)
  })
})
