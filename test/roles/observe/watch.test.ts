/** A watch at each of its waits, on the cluster in memory: what it tells, how it ends, what it leaves behind. */

import { afterEach, describe, expect, test } from 'vitest'
import { nextLoopIteration } from '../../../src/base/runtime.js'
import type { LeadershipStatus } from '../../../src/election/status.js'
import { encodeKey } from '../../../src/format/key.js'
import { encodeLease } from '../../../src/format/lease.js'
import type { Role } from '../../../src/format/names.js'
import { parseMemberId, parseRole } from '../../../src/format/names.js'
import { FencingToken } from '../../../src/format/token.js'
import type { ClusterConnection } from '../../../src/kafka/requests/connection.js'
import { settingsOf } from '../../../src/options/settings.js'
import { Campaigns } from '../../../src/roles/campaign/campaigns.js'
import { Watch } from '../../../src/roles/observe/watch.js'
import type { Leadership } from '../../../src/roles/term/leadership.js'
import type { ClientServices } from '../../../src/services/services.js'
import { openServices } from '../../../src/services/services.js'
import { diagnosticsTo } from '../../../src/telemetry/diagnostics.js'
import { ManualClock } from '../../../src/testing/clock.js'
import type { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import type { CoordinationLog } from '../../../src/topics/coordination-log.js'
import { watched } from '../../kafka/requests/support.js'
import type { SeenRequest } from '../../support/scripted-connection.js'
import { ScriptedConnection } from '../../support/scripted-connection.js'
import { clusterWithStates, commitAsStranger, states } from '../../support/states-topic.js'

const role: Role = parseRole('orders')
const leaseMs = 9_000
const requestTimeoutMs = 1_000

interface World {
  readonly runtime: ManualClock
  readonly cluster: MemoryCluster
  /** The connection and the services are the watcher's. */
  readonly connection: ScriptedConnection
  readonly services: ClientServices
  watch(roles: readonly Role[] | undefined, signal?: AbortSignal): Watch
}

const closing = new Set<ClientServices>()
afterEach(() => {
  for (const services of closing) services.close()
  closing.clear()
})

function servicesOn(runtime: ManualClock, connection: ClusterConnection, memberId: string): ClientServices {
  const settings = settingsOf({ kafka: {}, runtime, memberId, leaseMs, requestTimeoutMs })
  const services = openServices(settings, connection, diagnosticsTo(undefined))
  closing.add(services)
  return services
}

function world(): World {
  const runtime = new ManualClock()
  const cluster = clusterWithStates({ runtime })
  const connection = new ScriptedConnection(runtime, cluster)
  const services = servicesOn(runtime, connection, 'watcher')
  return {
    runtime,
    cluster,
    connection,
    services,
    watch: (roles, signal) => new Watch(services, roles === undefined ? undefined : new Set(roles), [signal]),
  }
}

async function opened({ runtime, services }: World): Promise<CoordinationLog> {
  const log = watched(services.log({ expiresAt: Number.POSITIVE_INFINITY }))
  await runtime.advance(100)
  const { value, error } = log.now()
  if (value === undefined) throw error
  return value
}

async function lead({ runtime, cluster }: World, led: Role = role, memberId = 'leader'): Promise<Leadership> {
  const campaigns = new Campaigns(
    servicesOn(runtime, cluster.connectCluster(runtime), memberId),
    new AbortController().signal,
  )
  const acquiring = watched(campaigns.acquire(led, {}))
  await runtime.advanceUntil(() => acquiring.now().state !== 'pending', 60_000)
  const { value, error } = acquiring.now()
  if (value === undefined) throw error
  return value
}

/** The next status, with as much time passed as it takes. */
async function next({ runtime }: World, watch: Watch, maxMs = 30_000): Promise<LeadershipStatus> {
  const told = watched(watch.next())
  await runtime.advanceUntil(() => told.now().state !== 'pending', maxMs)
  const { value, error } = told.now()
  if (value?.value === undefined) throw error ?? new Error('the watch is done')
  return value.value
}

/** A lease that says it is of the producer id and epoch that wrote it, committed under a producer id that is not the role's. */
function forge({ cluster, runtime }: World): Promise<void> {
  return commitAsStranger(cluster, runtime, ({ producerId, producerEpoch }) => {
    const token = FencingToken.of(producerId, producerEpoch)
    const value = encodeLease({ member: parseMemberId('forger'), token, grantedAt: 0n, deadline: 60_000n })
    return { key: encodeKey({ kind: 'lease', role }), value }
  })
}

function lookups({ connection }: World): readonly SeenRequest<'DescribeTransactions'>[] {
  return connection.of('DescribeTransactions')
}

/** From now on the cluster responds with this code. */
function refuse({ cluster }: World, api: 'DescribeTransactions' | 'ListOffsets', errorCode: number): void {
  cluster.rule({ api, times: Number.POSITIVE_INFINITY }, { do: 'answer', errorCode })
}

/** The next polls of the leader and the watcher get OFFSET_OUT_OF_RANGE. */
function outOfRange({ cluster }: World): void {
  cluster.rule({ api: 'Fetch', times: 2 }, { do: 'answer', errorCode: 1 })
  // Something that ends the polls in flight.
  cluster.append(states, 0, { records: [{ key: Buffer.from('other'), value: null, headers: [], timestamp: 0n }] })
}

/** From now on only the watcher's looks get no response. */
function silenceLooks({ connection }: World): void {
  connection.always('DescribeTransactions', 'silent')
}

describe('a watch', () => {
  test('that nobody iterates leaves no timer behind once its signal aborts', async () => {
    const given = world()
    await lead(given)
    const stop = new AbortController()
    const watch = given.watch([role], stop.signal)
    expect((await next(given, watch)).holder).toBe('leader')
    const before = given.runtime.pendingTimers
    stop.abort(new Error('seen enough'))
    expect(given.runtime.pendingTimers).toBe(before - 1)
    await expect(watch.next()).rejects.toThrow('seen enough')
  })

  test('whose signal was aborted before asks the cluster for nothing', async () => {
    const given = world()
    const watch = given.watch([role], AbortSignal.abort(new Error('not at all')))
    await expect(watch.next()).rejects.toThrow('not at all')
    await given.runtime.advance(1)
    expect(given.connection.seen).toEqual([])
  })

  test.each([
    ['a look is refused', 'UNAUTHORIZED', 'DescribeTransactions', 53],
    ['its topic is', 'UNAUTHORIZED', 'ListOffsets', 29],
  ] as const)('whose first pass cannot ever succeed ends: %s', async (_, code, api, errorCode) => {
    const given = world()
    await lead(given)
    refuse(given, api, errorCode)
    const told = watched(given.watch([role]).next())
    await given.runtime.advance(5_000)
    expect(told.now().error).toMatchObject({ code })
  })

  test('that loses its rights later ends, and one that begins after the topic was made again does not begin', async () => {
    const given = world()
    await lead(given)
    const watch = given.watch([role])
    await next(given, watch)
    refuse(given, 'DescribeTransactions', 53)
    await forge(given)
    await nextLoopIteration()
    await expect(watch.next()).rejects.toMatchObject({ code: 'UNAUTHORIZED' })

    const other = world()
    await opened(other)
    const first = other.watch([role])
    await next(other, first)
    other.cluster.deleteTopic(states)
    await other.runtime.advance(15_000)
    await expect(first.next()).rejects.toMatchObject({ code: 'TOPIC' })
    const told = watched(other.watch([role]).next())
    await other.runtime.advance(1_000)
    expect(told.now().error).toMatchObject({ code: 'TOPIC' })
  })

  test('whose partition is read from the start again tells that it knows nothing, and then no lower term', async () => {
    const given = world()
    const leadership = await lead(given)
    const watch = given.watch([role])
    await next(given, watch)
    await leadership.renew()
    const held = await next(given, watch)
    expect(held).toMatchObject({ state: 'held', term: leadership.term })
    outOfRange(given)
    const told: LeadershipStatus[] = []
    while (told.at(-1)?.state !== 'held') {
      const waiting = watched(watch.next())
      await given.runtime.advanceUntil(() => waiting.now().state !== 'pending', 60_000)
      const value = waiting.now().value?.value
      if (value !== undefined) told.push(value)
    }
    expect(
      told.map(({ state }) => state),
      'reading a lease again makes its age no less known',
    ).toEqual(['unknown', 'held'])
    expect(told.every(({ term }) => term === undefined || term === held.term)).toBe(true)
    await watch.return()
  })

  test('tells that a lease expired, and that a role is vacant, while a lookup gets no response', async () => {
    const given = world()
    const leadership = await lead(given)
    const watch = given.watch([role])
    await next(given, watch)
    await leadership.renew()
    expect((await next(given, watch)).state).toBe('held')
    silenceLooks(given)
    await forge(given)
    await nextLoopIteration()
    const told = watched(watch.next())
    const resigned = watched(leadership.resign())
    await given.runtime.advanceUntil(() => resigned.now().state !== 'pending', 5_000)
    await nextLoopIteration()
    expect(told.now().value?.value?.state).toBe('vacant')
    await watch.return()
  })

  test('gives a look its whole time, for a request that times out takes down what others have in flight', async () => {
    const given = world()
    await lead(given)
    const watch = given.watch([role])
    await next(given, watch)
    const from = lookups(given).length
    // The first half of the round's time goes by before the coordinator is found.
    given.services.coordinators.forget({ keyType: 'transaction', key: role })
    given.cluster.rule({ api: 'FindCoordinators' }, { do: 'delay', ms: 900 })
    silenceLooks(given)
    await forge(given)
    await given.runtime.advance(950)
    const lookup = lookups(given)[from]
    expect((lookup?.options.expiresAt ?? 0) - (lookup?.at ?? 0)).toBe(requestTimeoutMs)
    await watch.return()
  })

  test('of a role under whose key somebody forges one lease after the other looks once for each at most, and one at a time', async () => {
    const given = world()
    await lead(given)
    const watch = given.watch([role])
    await next(given, watch)
    const from = lookups(given).length
    for (let forged = 0; forged < 200; forged++) {
      await forge(given)
      await given.runtime.advance(5)
    }
    expect(lookups(given).length - from).toBeLessThanOrEqual(200)
    // While one is in flight, what comes waits for the next.
    silenceLooks(given)
    for (let forged = 0; forged < 100; forged++) {
      await forge(given)
      await given.runtime.advance(5)
    }
    expect(lookups(given).length - from).toBeLessThanOrEqual(201)
    await watch.return()
  })

  test('that ends at any tick of its first pass leaves nothing to be called', async () => {
    let told = 0
    for (let ticks = 0; told < 3; ticks++) {
      const given = world()
      await lead(given)
      let listeners = 0
      const log = await opened(given)
      const listen = log.listenToAll.bind(log)
      log.listenToAll = (listener) => {
        listeners += 1
        const unlisten = listen(listener)
        return () => {
          listeners -= 1
          unlisten()
        }
      }
      const watch = given.watch([role])
      const first = watched(watch.next())
      for (let tick = 0; tick < ticks; tick++) await Promise.resolve()
      if (ticks % 7 === 6) await given.runtime.advance(1)
      await watch.return()
      await given.runtime.advance(1)
      if (first.now().value?.done === false) told += 1
      expect(listeners, `${ticks} ticks`).toBe(0)
    }
  })
})
