/** A term from its acquire to every way it ends, on the cluster in memory and a manual clock. */

import { AsyncLocalStorage } from 'node:async_hooks'
import { afterEach, describe, expect, test } from 'vitest'
import { coordinationError } from '../../../src/base/errors.js'
import { encodeKey } from '../../../src/format/key.js'
import type { Role } from '../../../src/format/names.js'
import { parseMemberId, parseRole } from '../../../src/format/names.js'
import { rolePartition } from '../../../src/format/partition.js'
import { settingsOf } from '../../../src/options/settings.js'
import { Campaigns } from '../../../src/roles/campaign/campaigns.js'
import { type Leadership, termOf } from '../../../src/roles/term/leadership.js'
import type { ClientServices } from '../../../src/services/services.js'
import { openServices } from '../../../src/services/services.js'
import type { Diagnostics } from '../../../src/telemetry/diagnostics.js'
import { ManualClock } from '../../../src/testing/clock.js'
import type { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import { registrationRecord } from '../../../src/topics/coordination-records.js'
import { restMs } from '../../../src/topics/read/long-poll.js'
import { addResponse, watched } from '../../kafka/requests/support.js'
import { codeOf } from '../../support/code-of.js'
import { lost, ScriptedConnection, unreachable } from '../../support/scripted-connection.js'
import { clusterWithStates, commitAsStranger, states } from '../../support/states-topic.js'

const role: Role = parseRole('orders')
const job = (value: string) => ({ topic: 'jobs', messages: [{ value, partition: 0 }] })

interface World {
  readonly runtime: ManualClock
  readonly cluster: MemoryCluster
  readonly connection: ScriptedConnection
  readonly services: ClientServices
  readonly campaigns: Campaigns
  readonly closing: AbortController
  readonly told: { readonly name: string; readonly message: object }[]
  names(): string[]
}

const worlds: World[] = []

afterEach(() => {
  for (const { services } of worlds.splice(0)) services.close()
})

interface WorldOptions {
  readonly transactionVersion?: 0 | 2
  readonly requestTimeoutMs?: number
  readonly partitions?: number
  /** Default: the client's clock. */
  readonly brokerClock?: ManualClock
}

function world(options: WorldOptions = {}): World {
  const runtime = new ManualClock()
  const { brokerClock = runtime, transactionVersion, partitions } = options
  const cluster = clusterWithStates({ runtime: brokerClock, transactionVersion }, partitions)
  cluster.createTopic('jobs')
  const connection = new ScriptedConnection(runtime, cluster)
  const settings = settingsOf({
    kafka: {},
    runtime,
    memberId: 'm',
    leaseMs: 9_000,
    requestTimeoutMs: options.requestTimeoutMs ?? 1_000,
  })
  const told: World['told'] = []
  const diagnostics: Diagnostics = {
    observers: new Set(),
    emit: (name, message) => told.push({ name, message }),
    debug: () => undefined,
    warn: (message) => told.push({ name: 'warn', message }),
    info: () => undefined,
    alert: (message) => told.push({ name: 'alert', message }),
  }
  const services = openServices(settings, connection, diagnostics)
  const closing = new AbortController()
  const campaigns = new Campaigns(services, closing.signal)
  const made: World = {
    runtime,
    cluster,
    connection,
    services,
    campaigns,
    closing,
    told,
    names: () => told.map(({ name }) => name),
  }
  worlds.push(made)
  return made
}

async function lead(given: World = world()): Promise<World & { leadership: Leadership }> {
  const acquiring = watched(given.campaigns.acquire(role, {}))
  await given.runtime.advanceUntil(() => acquiring.now().state !== 'pending', 30_000)
  const { value: leadership, error } = acquiring.now()
  if (leadership === undefined) throw error
  return { ...given, leadership }
}

/** The APIs sent since `from` requests had been, without look-ups and the tailer's. */
function sentSince(connection: ScriptedConnection, from: number): string[] {
  const quiet = ['Metadata', 'DescribeConfigs', 'FindCoordinator', 'ApiVersions', 'Fetch', 'ListOffsets']
  return connection.seen
    .slice(from)
    .map(({ request }) => request.api)
    .filter((api) => !quiet.includes(api))
}

const committedJobs = (cluster: MemoryCluster): string[] => cluster.committed('jobs').map(({ value }) => String(value))

describe('acquiring', () => {
  test.each([2, 0] as const)(
    'on transaction version %d bumps twice for a role whose last leader is not known',
    async (version) => {
      const given = world({ transactionVersion: version })
      await commitAsStranger(given.cluster, given.runtime, () => ({ key: Buffer.from('other'), value: null }), role)
      const { leadership, connection } = await lead(given)
      const requests = connection.of('InitProducerId')
      expect(requests.map(({ request }) => request.producerEpoch)).toEqual([-1, 1])
      expect(leadership.token.toString()).toBe('0:2')
    },
  )

  test('registers while it looks, then bumps the epoch and commits a lease (I10, fresh knowledge)', async () => {
    const { connection, leadership } = await lead()
    const sent = sentSince(connection, 0)
    expect(sent.slice(0, 2).toSorted()).toEqual(['DescribeTransactions', 'Produce'])
    expect(sent.slice(2)).toEqual(['InitProducerId', 'AddPartitionsToTxn', 'Produce', 'EndTxn'])
    expect(leadership.token.toString()).toBe('0:0')
  })

  test('has its whole time once it has the lock', async () => {
    const given = world({ requestTimeoutMs: 9_000 })
    const { runtime, cluster, connection, campaigns, told } = given
    // Holds the lock until its request times out.
    connection.next('DescribeTransactions', 'silent')
    campaigns.acquire(parseRole('first'), {}).catch(() => undefined)
    await runtime.advanceUntil(() => connection.of('DescribeTransactions').length === 1, 2_000)
    const next = watched(campaigns.acquire(role, {}))
    await runtime.advance(10)
    // It stands in line by now, and will need longer than what is left then of the time that it began with.
    cluster.rule({ api: 'ListOffsets', times: Number.POSITIVE_INFINITY }, { do: 'delay', ms: 200 })
    await runtime.advanceUntil(() => next.now().state !== 'pending', 30_000)
    expect(next.now().state).toBe('fulfilled')
    expect(told.filter(({ message }) => 'outcome' in message && message.outcome === 'failed')).toMatchObject([
      { message: { role: 'first' } },
    ])
  })

  test('goes on after a registration that failed while the coordinator was still looked for', async () => {
    const { connection, runtime, campaigns } = world()
    connection.always('FindCoordinator', 'silent')
    connection.always('Produce', unreachable)
    // A rejection that nobody handles fails this run.
    const acquiring = watched(campaigns.acquire(role, {}))
    await runtime.advance(5_000)
    expect(acquiring.now().state).toBe('pending')
  })

  test('is told with its split', async () => {
    const { told, leadership } = await lead()
    const acquired = told.filter(({ name }) => name === 'acquired')
    expect(acquired).toHaveLength(1)
    expect(acquired[0]?.message).toMatchObject({
      role,
      member: 'm',
      token: leadership.token.toString(),
      term: leadership.term.toString(),
      mintMs: expect.any(Number),
    })
  })

  test('ends at once when aborted, and leaves no timer behind', async () => {
    const given = world()
    given.connection.always('Metadata', unreachable)
    const abort = new AbortController()
    const acquiring = watched(given.campaigns.acquire(role, { signal: abort.signal }))
    await given.runtime.advance(500)
    const reason = new Error('enough')
    abort.abort(reason)
    await given.runtime.advance(200)
    expect(acquiring.now().error).toBe(reason)
  })

  test('of a first lease whose commit got its response late leads nothing, and then leads anew', async () => {
    const given = world()
    given.cluster.rule({ api: 'EndTxn' }, { do: 'cutAnswer' })
    const { leadership, connection } = await lead(given)
    expect(leadership.token.toString()).toBe('0:1')
    expect(connection.of('EndTxn').map(({ request }) => request.producerEpoch)).toContain(0)
  })
})

describe('renewing', () => {
  test('keeps the token, and the deadline counts from before AddPartitionsToTxn was sent', async () => {
    const { runtime, leadership, connection } = await lead()
    const renewed = watched(leadership.renew())
    await runtime.advanceUntil(() => renewed.now().state !== 'pending', 100)
    const sentAt = connection.of('AddPartitionsToTxn').at(-1)?.at ?? 0
    expect(leadership.remainingMs()).toBe(sentAt + 9_000 - runtime.monotonicNow())
    await runtime.advance(60_000)
    expect(leadership.signal.aborted).toBe(false)
    expect(new Set(connection.of('EndTxn').map(({ request }) => request.producerEpoch))).toEqual(
      new Set([leadership.token.producerEpoch]),
    )
  })

  test('that fails for good tells `renew` in the words of the library, and the term goes on while it lasts', async () => {
    const { runtime, leadership, connection } = await lead()
    connection.next('AddPartitionsToTxn', addResponse(29))
    const renewed = watched(leadership.renew())
    await runtime.advanceUntil(() => renewed.now().state !== 'pending', 100)
    expect(renewed.now().error).toMatchObject({ code: 'REFUSED', topic: states, kafkaCode: 29 })
    expect(leadership.signal.aborted).toBe(false)
  })

  test('that fails is tried again on a back-off, also after the clock was set', async () => {
    const { runtime, leadership, connection } = await lead()
    connection.always('AddPartitionsToTxn', addResponse(29))
    runtime.stepWall(3_600_000)
    const before = connection.of('AddPartitionsToTxn').length
    await runtime.advance(4_000)
    expect(connection.of('AddPartitionsToTxn').length - before).toBeGreaterThan(2)
    expect(connection.of('AddPartitionsToTxn').length - before).toBeLessThan(20)
    expect(leadership.remainingMs()).toBe(0)
    expect(leadership.signal.aborted).toBe(false)
  })

  test('comes at once after the clocks moved apart, and until then nothing remains', async () => {
    const { runtime, leadership } = await lead()
    runtime.stepWall(3_600_000)
    expect(leadership.remainingMs()).toBe(0)
    await runtime.advance(10)
    expect(leadership.remainingMs()).toBeGreaterThan(8_000)
  })

  test('that never succeeds ends the term at its deadline: LEASE_EXPIRED, once', async () => {
    const { runtime, leadership, connection, told } = await lead()
    connection.always('AddPartitionsToTxn', unreachable)
    let aborts = 0
    leadership.signal.addEventListener('abort', () => {
      aborts += 1
    })
    await runtime.advance(20_000)
    expect(leadership.signal.reason).toMatchObject({ code: 'LEASE_EXPIRED', role, member: 'm' })
    expect(aborts).toBe(1)
    expect(told.filter(({ name }) => name === 'lost')).toHaveLength(1)
    expect(told.filter(({ name }) => name === 'renewal-late').length).toBeGreaterThan(0)
    await expect(leadership.send(job('x'))).rejects.toBe(leadership.signal.reason)
    await expect(leadership.renew()).rejects.toBe(leadership.signal.reason)
    expect(await leadership.resign()).toBe('already-ended')
  })

  test('that was slept through is noticed by the next call, whatever the timers did', async () => {
    const { runtime, leadership, connection } = await lead()
    runtime.leap(60_000)
    const before = connection.seen.length
    expect(leadership.remainingMs()).toBe(0)
    await expect(leadership.send(job('x'))).rejects.toMatchObject({ code: 'LEASE_EXPIRED' })
    expect(leadership.signal.aborted).toBe(true)
    expect(connection.seen.slice(before).some(({ request }) => request.api === 'Produce')).toBe(false)
  })
})

test('a broker that left one request without a response is looked for again by all', async () => {
  const { runtime, leadership, connection } = await lead()
  await runtime.advance(0)
  await leadership.send(job('a')).catch((error: unknown) => error)
  const metadata = (): number => connection.of('Metadata').length
  const coordinator = (): number => connection.of('FindCoordinator').length
  const before = { metadata: metadata(), coordinator: coordinator() }
  const known = watched(leadership.send(job('b')))
  await runtime.advance(50)
  expect(known.now().state).toBe('fulfilled')
  expect({ metadata: metadata(), coordinator: coordinator() }).toEqual(before)

  connection.next('AddPartitionsToTxn', { fails: 'timeout', written: true })
  const sent = watched(leadership.send(job('c')))
  await runtime.advance(3_000)
  expect(sent.now().state).toBe('fulfilled')
  expect(coordinator()).toBeGreaterThan(before.coordinator)
  expect(metadata()).toBeGreaterThan(before.metadata)
})

describe('a coordinator that cannot finish the last transaction', () => {
  const unfinished = {
    errorCode: 0,
    transactionalId: role,
    state: 'PrepareCommit',
    timeoutMs: 0,
    startTimeMs: 0n,
    producerId: 0n,
    producerEpoch: 1,
    topics: [{ topic: 'jobs', partitions: [3] }],
  }
  const wedged = { code: 'WEDGED', role, partitions: ['jobs-3'] }

  test('is the cause of the end of the term, named while it lasts and told once', async () => {
    const { runtime, leadership, connection, told } = await lead()
    await runtime.advanceUntil(() => told.some(({ name }) => name === 'renewed'), 4_000)
    connection.always('AddPartitionsToTxn', addResponse(51))
    connection.always('DescribeTransactions', { transactions: [unfinished] })
    const sent = watched(leadership.send(job('a')))
    await runtime.advanceUntil(() => leadership.signal.aborted, 9_500)
    expect(leadership.signal.reason).toMatchObject({ code: 'LEASE_EXPIRED', cause: wedged })
    expect(sent.now().error).toMatchObject({ cause: wedged })
    expect(told.filter(({ message }) => 'err' in message && codeOf(message.err) === 'WEDGED')).toHaveLength(1)
  })

  test('is the cause of a resignation that could not seal', async () => {
    const { runtime, leadership, connection } = await lead()
    connection.always('InitProducerId', { errorCode: 51, producerId: -1n, producerEpoch: -1 })
    connection.always('DescribeTransactions', { transactions: [unfinished] })
    const resigned = watched(leadership.resign())
    await runtime.advanceUntil(() => resigned.now().state !== 'pending', 9_500)
    expect(resigned.now().value).toBe('already-ended')
    expect(leadership.signal.reason).toMatchObject({ code: 'LEASE_EXPIRED', cause: wedged })
  })

  test('is not named where a lookup shows nothing unfinished, nor after it has passed', async () => {
    const { runtime, leadership, connection, told } = await lead()
    connection.always('AddPartitionsToTxn', addResponse(51))
    await runtime.advanceUntil(() => leadership.signal.aborted, 9_500)
    expect(leadership.signal.reason).toMatchObject({ code: 'LEASE_EXPIRED' })
    expect(codeOf(leadership.signal.reason.cause)).not.toBe('WEDGED')
    expect(told.filter(({ name }) => name === 'warn')).toEqual([])

    const second = await lead()
    second.connection.next('AddPartitionsToTxn', ...Array.from({ length: 250 }, () => addResponse(51)))
    second.connection.next('DescribeTransactions', { transactions: [unfinished] })
    const sent = watched(second.leadership.send(job('a')))
    await second.runtime.advanceUntil(() => sent.now().state !== 'pending', 9_000)
    expect(sent.now().state).toBe('fulfilled')
    expect(second.told.filter(({ name }) => name === 'warn')).toHaveLength(1)
    second.connection.always('AddPartitionsToTxn', unreachable)
    await second.runtime.advanceUntil(() => second.leadership.signal.aborted, 20_000)
    expect(codeOf(second.leadership.signal.reason.cause)).not.toBe('WEDGED')
  })
})

describe('a guarded write', () => {
  test('is done after its EndTxn, never before', async () => {
    const { runtime, leadership, cluster } = await lead()
    cluster.rule({ api: 'EndTxn' }, { do: 'delay', ms: 501 })
    const sent = watched(leadership.send(job('a')))
    await runtime.advance(500)
    expect(sent.now().state).toBe('pending')
    await runtime.advance(1)
    expect(sent.now().value).toMatchObject([{ topic: 'jobs', partition: 0, offset: 0n }])
    expect(committedJobs(cluster)).toEqual(['a'])
  })

  test('whose commit gets its response at the second asking is done, and the term ends: TERM_ENDED', async () => {
    const { runtime, leadership, cluster } = await lead()
    cluster.rule({ api: 'EndTxn' }, { do: 'cutAnswer' })
    const sent = watched(leadership.send(job('a')))
    await runtime.advance(500)
    expect(sent.now().state).toBe('fulfilled')
    expect(leadership.signal.reason).toMatchObject({ code: 'TERM_ENDED' })
    expect(committedJobs(cluster)).toEqual(['a'])
  })

  test('whose commit gets no certain response is COMMIT_UNKNOWN, and the term ends', async () => {
    const { runtime, leadership, cluster } = await lead()
    cluster.rule({ api: 'EndTxn' }, { do: 'cutAnswer' })
    cluster.rule({ api: 'EndTxn' }, { do: 'answer', errorCode: 90 })
    const sent = watched(leadership.send(job('a')))
    await runtime.advance(2_000)
    expect(sent.now().error).toMatchObject({ code: 'COMMIT_UNKNOWN', role })
    expect(leadership.signal.reason).toMatchObject({ code: 'TERM_ENDED' })
  })

  test('whose Produce never gets a response is no success, and the epoch begins nothing more', async () => {
    const { runtime, leadership, cluster, connection } = await lead()
    connection.always('Produce', lost)
    const sent = watched(leadership.send(job('a')))
    await runtime.advance(20_000)
    expect(sent.now().state).toBe('rejected')
    expect(['TERM_ENDED', 'LEASE_EXPIRED']).toContain((leadership.signal.reason as { code: string }).code)
    expect(committedJobs(cluster)).toEqual([])
  })

  test('whose addition stays without a response until late in the lease costs its transaction and not the term', async () => {
    const { runtime, leadership, connection, told } = await lead(world({ requestTimeoutMs: 9_000 }))
    await runtime.advanceUntil(() => told.some(({ name }) => name === 'renewed'), 4_000)
    connection.next('AddPartitionsToTxn', 'silent')
    const sent = watched(leadership.send(job('a')))
    await runtime.advance(9_000)
    expect(sent.now().error).toMatchObject({ code: 'TRANSACTION_ABORTED' })
    expect(leadership.signal.aborted).toBe(false)
  })

  test('of a deposed leader is FENCED, with the reason, and nothing more is sent under the token', async () => {
    const { runtime, leadership, cluster, connection } = await lead()
    await cluster.mint(role)
    const from = connection.seen.length
    const sent = watched(leadership.send(job('a')))
    const next = watched(leadership.send(job('b')))
    await runtime.advance(2_000)
    expect(sent.now().error).toMatchObject({ code: 'FENCED', reason: 'external-mint' })
    expect(next.now().error).toMatchObject({ code: 'FENCED' })
    expect(leadership.signal.reason).toMatchObject({ code: 'FENCED' })
    expect(sentSince(connection, from)).toEqual(['AddPartitionsToTxn', 'DescribeTransactions'])
  })

  test.each([
    ['external-mint', 0],
    // The lease of the first renewal that nobody confirmed would have run out by then; only the clocks of brokers come sooner.
    ['transaction-timeout', 60_000],
  ])(
    'over whose open transaction the coordinator shows an abort one epoch up: %s, %d ms after a renewal',
    async (reason, ms) => {
      const { runtime, leadership, connection } = await lead()
      connection.next('AddPartitionsToTxn', async ({ request }) => {
        runtime.leap(ms)
        return {
          topics: request.topics.map((one) => ({
            topic: one.topic,
            partitions: one.partitions.map((partition) => ({ partition, errorCode: 47 })),
          })),
        }
      })
      connection.next('DescribeTransactions', ({ request }) => ({
        transactions: request.transactionalIds.map((transactionalId) => ({
          errorCode: 0,
          transactionalId,
          state: 'CompleteAbort',
          timeoutMs: 60_000,
          startTimeMs: -1n,
          producerId: leadership.token.producerId,
          producerEpoch: leadership.token.producerEpoch + 1,
          topics: [],
        })),
      }))
      const sent = watched(leadership.send(job('a')))
      await runtime.advance(500)
      expect(sent.now().error).toMatchObject({ code: 'FENCED', reason })
    },
  )

  test('that is fenced while nobody tells why ends within a second all the same', async () => {
    const { runtime, leadership, cluster, connection } = await lead(world({ requestTimeoutMs: 5_000 }))
    await cluster.mint(role)
    connection.always('ListOffsets', 'silent')
    const sent = watched(leadership.send(job('a')))
    await runtime.advance(1_100)
    expect(sent.now().error).toMatchObject({ code: 'FENCED', reason: 'unknown' })
  })

  test('that is refused together with the riding lease is told, not repeated for ever', async () => {
    const { runtime, leadership, connection } = await lead()
    await runtime.advance(2_000)
    connection.always('AddPartitionsToTxn', ({ request }) => ({
      topics: request.topics.map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.map((partition) => ({ partition, errorCode: topic === states ? 29 : 55 })),
      })),
    }))
    const before = connection.of('AddPartitionsToTxn').length
    const sent = watched(leadership.send(job('a')))
    await runtime.advance(100)
    expect(sent.now().state).toBe('rejected')
    expect(connection.of('AddPartitionsToTxn').length - before).toBeLessThan(6)
  })
})

describe('transact', () => {
  test('without a send carries the lease, so that success means that the broker checked the token (I2, confirmed commit)', async () => {
    const { runtime, leadership, cluster, connection } = await lead()
    const from = connection.seen.length
    const done = watched(leadership.transact(async () => 'nothing'))
    await runtime.advance(10)
    expect(done.now().value).toBe('nothing')
    expect(sentSince(connection, from)).toEqual(['AddPartitionsToTxn', 'Produce', 'EndTxn'])
    await cluster.mint(role)
    const stale = watched(leadership.transact(async () => 'nothing'))
    await runtime.advance(2_000)
    expect(stale.now().error).toMatchObject({ code: 'FENCED' })
  })

  test('whose callback throws before any send ends without a request, with the callback’s error', async () => {
    const { runtime, leadership, connection } = await lead()
    const from = connection.seen.length
    const error = new Error('mine')
    const done = watched(leadership.transact(() => Promise.reject(error)))
    await runtime.advance(10)
    expect(done.now().error).toBe(error)
    expect(sentSince(connection, from)).toEqual([])
  })

  test('whose callback throws after a send is aborted, with the callback’s error', async () => {
    const { runtime, leadership, cluster, connection } = await lead()
    const error = new Error('mine')
    const done = watched(
      leadership.transact(async (tx) => {
        await tx.send(job('a'))
        throw error
      }),
    )
    await runtime.advance(10)
    expect(done.now().error).toBe(error)
    expect(connection.of('EndTxn').at(-1)?.request.committed).toBe(false)
    expect(committedJobs(cluster)).toEqual([])
    expect(leadership.signal.aborted).toBe(false)
  })

  test('whose time is up is TRANSACTION_ABORTED; a Produce in flight is waited for, and the term goes on', async () => {
    const { runtime, leadership, cluster, connection } = await lead()
    const seenBefore = connection.of('Produce').length
    cluster.rule({ api: 'Produce' }, { do: 'delayAnswer', ms: 205 })
    const done = watched(
      leadership.transact(
        async (tx) => {
          for (;;) await tx.send(job('a'))
        },
        { timeoutMs: 50 },
      ),
    )
    await runtime.advance(200)
    expect(connection.of('Produce')).toHaveLength(seenBefore + 1)
    await runtime.advance(10)
    expect(done.now().error).toMatchObject({ code: 'TRANSACTION_ABORTED' })
    expect(connection.of('EndTxn').at(-1)?.request.committed).toBe(false)
    await runtime.advance(10_000)
    expect(leadership.signal.aborted).toBe(false)
  })

  test('whose callback hangs ends with the term, and sends nothing after it', async () => {
    const { runtime, leadership, connection } = await lead()
    let wakeUp: () => void = () => undefined
    let late: ReturnType<typeof watched<unknown>> | undefined
    const done = watched(
      leadership.transact(async (tx) => {
        await new Promise<void>((resolve) => {
          wakeUp = resolve
        })
        late = watched(tx.send(job('late')))
      }),
    )
    await runtime.advance(10)
    const error = coordinationError('CLOSED', 'closed', {})
    termOf(leadership).abandon(error)
    await runtime.advance(10)
    expect(done.now().error).toBe(error)
    const from = connection.seen.length
    wakeUp()
    await runtime.advance(10)
    expect(late?.now().error).toBe(error)
    expect(connection.seen.length).toBe(from)
  })

  test('with a send that was refused before it was sent commits nothing, awaited or not', async () => {
    const { runtime, leadership, cluster } = await lead()
    const bad = { topic: 'jobs', messages: [{ value: 'b', partition: 9 }] }
    const done = watched(
      leadership.transact(async (tx) => {
        void tx.send(job('a'))
        void tx.send(bad)
      }),
    )
    await runtime.advance(50)
    expect(done.now().error).toMatchObject({ code: 'REFUSED' })
    expect(committedJobs(cluster)).toEqual([])
  })

  test('refuses calls of the leadership inside it, and only there', async () => {
    const { runtime, leadership } = await lead()
    let later: () => Promise<unknown> = () => Promise.resolve()
    const done = watched(
      leadership.transact(async () => {
        const inContext = new AsyncLocalStorageProbe()
        later = inContext.bind(() => leadership.send(job('later')))
        const calls = [leadership.send(job('x')), leadership.renew(), leadership.transact(async () => 1)]
        const outcomes = await Promise.allSettled([...calls, leadership.resign()])
        return outcomes.map((outcome) => (outcome.status === 'rejected' ? outcome.reason.code : 'done'))
      }),
    )
    await runtime.advance(50)
    expect(done.now().value).toEqual(Array.from({ length: 4 }, () => 'TRANSACTION_ABORTED'))
    // What the callback started may call after its transaction has ended.
    const sent = watched(later())
    await runtime.advance(50)
    expect(sent.now().state).toBe('fulfilled')
  })

  test('runs its callback in the async context of its caller, not of whoever woke the lane', async () => {
    const { runtime, leadership } = await lead()
    const request = new AsyncLocalStorage<string>()
    const seen: (string | undefined)[] = []
    const calls = ['a', 'b'].map((name) =>
      watched(
        request.run(name, () =>
          leadership.transact(async () => {
            seen.push(request.getStore())
          }),
        ),
      ),
    )
    await runtime.advance(100)
    expect(calls.map((call) => call.now().state)).toEqual(['fulfilled', 'fulfilled'])
    expect(seen).toEqual(['a', 'b'])
  })
})

/** Keeps the async context in which it was made. */
class AsyncLocalStorageProbe {
  readonly #run: <T>(work: () => T) => T = AsyncLocalStorage.snapshot()

  bind<T>(work: () => T): () => T {
    return () => this.#run(work)
  }
}

describe('a loss that the log shows', () => {
  test('before any response does: a lookup is made for each writer that nobody has named', async () => {
    const { runtime, cluster, connection } = await lead()
    const key = encodeKey({ kind: 'lease', role })
    const candidate = (): Promise<void> => commitAsStranger(cluster, runtime, () => ({ key, value: null }))
    const lookups = (): number => connection.of('DescribeTransactions').length
    const before = lookups()
    // The response comes after the second candidate has been read.
    cluster.rule({ api: 'DescribeTransactions' }, { do: 'delay', ms: 2 * (restMs + 10) + 1 })
    await candidate()
    await runtime.advance(restMs + 10)
    expect(lookups() - before).toBe(1)
    await candidate()
    await runtime.advance(restMs + 10)
    await runtime.advance(restMs + 10)
    expect(lookups() - before).toBe(2)
  })
})

describe('resigning', () => {
  test('finishes what waits, seals with the own epoch, and buries lease and registration in one transaction', async () => {
    const { runtime, leadership, connection } = await lead()
    const from = connection.seen.length
    const sent = watched(leadership.send(job('a')))
    await runtime.advance(0)
    const resigned = watched(leadership.resign())
    await expect(leadership.send(job('b'))).rejects.toMatchObject({ code: 'RESIGNED' })
    await runtime.advance(50)
    expect(sent.now().state).toBe('fulfilled')
    expect(resigned.now().value).toBe('resigned')
    expect(sentSince(connection, from)).toEqual([
      'AddPartitionsToTxn',
      'Produce',
      'EndTxn',
      'InitProducerId',
      'AddPartitionsToTxn',
      'Produce',
      'EndTxn',
    ])
    expect(connection.of('InitProducerId').at(-1)?.request).toMatchObject(leadership.token)
    const batch = connection.of('Produce').at(-1)?.request.topics[0]?.partitions[0]?.batch
    expect(batch?.records.map(({ value }) => value)).toEqual([null, null])
    expect(batch?.producerEpoch).toBe(leadership.token.producerEpoch + 1)
    expect(leadership.signal.reason).toMatchObject({ code: 'RESIGNED' })
  })

  test('after somebody else bumped the epoch writes no tombstone', async () => {
    const { runtime, leadership, cluster, connection, services } = await lead()
    await cluster.mint(role)
    const before = connection.of('Produce').length
    const resigned = watched(leadership.resign())
    await runtime.advance(2_000)
    expect(resigned.now().value).toBe('already-ended')
    expect(services.health.health(true).roles, 'its end was asked for').toEqual([])
    expect(leadership.signal.reason).toMatchObject({ code: 'FENCED' })
    expect(connection.of('Produce')).toHaveLength(before)
  })

  test('with a seal that gets no response is already-ended at the deadline, with LEASE_EXPIRED', async () => {
    const { runtime, leadership, connection, services } = await lead()
    connection.always('InitProducerId', lost)
    const resigned = watched(leadership.resign())
    await runtime.advance(10_000)
    expect(resigned.now().value).toBe('already-ended')
    expect(services.health.health(true).roles, 'its end was asked for').toEqual([])
    expect(leadership.signal.reason).toMatchObject({ code: 'LEASE_EXPIRED' })
  })

  test('with a tombstone that gets no response is resigned: the token is dead', async () => {
    const { runtime, leadership, connection } = await lead()
    connection.always('AddPartitionsToTxn', lost)
    const resigned = watched(leadership.resign())
    await runtime.advance(10_000)
    expect(resigned.now().value).toBe('resigned')
    expect(leadership.signal.reason).toMatchObject({ code: 'RESIGNED' })
  })

  test('does not wait behind a challenger whose partition cannot be read', async () => {
    const led = await lead(world({ partitions: 2 }))
    const { runtime, cluster, connection, campaigns, leadership } = led
    const own = rolePartition(role, 2)
    const other = parseRole(['a', 'b', 'c', 'd', 'e'].find((one) => rolePartition(one, 2) !== own) ?? '')
    // Behind a dead member, so that the challenge comes later than its registration.
    const incarnation = { id: new Uint8Array(16), birth: 0n, registeredAt: 0n }
    const record = registrationRecord({ role: other, memberId: parseMemberId('dead'), incarnation }, runtime)
    cluster.append(states, 1 - own, { records: [record] })
    // Once the challenger is registered, the partition names an end that nobody ever reaches.
    connection.always('ListOffsets', async (_, pass) => {
      const { partitions } = await pass()
      const isRegistered = cluster.batches(states, 1 - own).length > 1
      return {
        partitions: partitions.map((one) => (isRegistered && one.partition !== own ? { ...one, offset: 1_000n } : one)),
      }
    })
    const acquiring = watched(campaigns.acquire(other, {}))
    await runtime.advance(3_500)
    const resignedAt = runtime.monotonicNow()
    const resigned = watched(leadership.resign())
    await runtime.advanceUntil(() => resigned.now().state !== 'pending', 9_000)
    expect(resigned.now().value).toBe('resigned')
    expect(runtime.monotonicNow() - resignedAt).toBeLessThan(1_100)
    expect(acquiring.now().state).toBe('pending')
  })

  test('lets the role be acquired again, with a greater term', async () => {
    const led = await lead()
    const resigned = watched(led.leadership.resign())
    await led.runtime.advance(50)
    expect(resigned.now().state).toBe('fulfilled')
    const again = await lead(led)
    expect(again.leadership.term).toBeGreaterThan(led.leadership.term)
  })
})

describe('closing', () => {
  test('ends every repetition: nothing outlives the client', async () => {
    // The broker's timers are on a clock of their own, so that only the client's are counted.
    const { runtime, leadership, connection, services, campaigns } = await lead(
      world({ brokerClock: new ManualClock() }),
    )
    connection.always('AddPartitionsToTxn', unreachable)
    const renewed = watched(leadership.renew())
    await runtime.advance(100)
    campaigns.abandonAll(coordinationError('CLOSED', 'closed', {}))
    services.close()
    await runtime.advance(1_100)
    expect(renewed.now().state).toBe('rejected')
    expect(runtime.pendingTimers).toBe(0)
  })

  test('while the topic is looked for ends that too', async () => {
    const { runtime, connection, services } = world()
    connection.always('Metadata', unreachable)
    const opening = watched(services.log({ expiresAt: 60_000 }))
    await runtime.advance(100)
    services.close()
    await runtime.advance(1_100)
    expect(opening.now().error).toMatchObject({ code: 'CLOSED' })
    expect(runtime.pendingTimers).toBe(0)
  })

  test('inside transact winds up the rest and does not throw', async () => {
    const { runtime, leadership, campaigns } = await lead()
    const done = watched(leadership.transact(() => campaigns.resignAll(), { timeoutMs: 500 }))
    await runtime.advance(1_000)
    expect(done.now().state).toBe('fulfilled')
    expect(leadership.signal.aborted).toBe(false)
  })
})
