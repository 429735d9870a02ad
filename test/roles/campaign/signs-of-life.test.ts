/** Dead standbys leave the queue, and live ones keep their places. The simulation's story of a queue adds random faults. */
import { describe, expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { type ClientOptions, decodeKey } from '../../../src/index.js'
import { RequestFailure } from '../../../src/kafka/requests/connection.js'
import { silentLogger } from '../../support/logger.js'
import { clock, cluster, durationOf, newClient, pause, record, useCluster, withDelays } from '../../support/memory.js'
import { ScriptedConnection } from '../../support/scripted-connection.js'
import { SimulatedProcess } from '../../support/simulated-process.js'
import { probedClient } from '../probed-client.js'

const role = 'controller'

useCluster(withDelays)

async function standby(memberId: string, options: Partial<ClientOptions> = {}) {
  const link = cluster.link()
  const client = newClient({ memberId, kafka: link, logger: silentLogger, ...options })
  const acquired = client.acquire(role)
  acquired.catch(() => undefined)
  await clock.advance(100)
  return { link, acquired }
}

async function lead(options: Partial<ClientOptions> = {}) {
  const client = newClient({ memberId: 'leader', ...options })
  const leadership = await clock.settle(client.acquire(role))
  const roster = async () => (await clock.settle(client.describe(role))).roster
  return { leadership, roster, queue: async () => (await roster()).map(({ memberId }) => memberId) }
}

const signs = () =>
  cluster.committed('__coordination_state').filter(({ key }) => key !== null && String(key).includes('~alive-'))

test.each([
  [3_000, 40_000],
  [30_000, 50_000],
  [120_000, 170_000],
])('with a lease of %s ms, 12 dead standbys are gone after %s ms, and the handover is prompt', async (leaseMs, ms) => {
  const { leadership, queue } = await lead({ leaseMs })
  for (let count = 0; count < 12; count++) (await standby(`dead-${count}`, { leaseMs })).link.cut()
  const { acquired } = await standby('live', { leaseMs })
  await clock.advance(26_000)
  expect(await queue()).toHaveLength(13)
  await clock.advance(ms - 26_000)
  expect(await queue()).toEqual(['live'])
  expect(await durationOf(Promise.all([leadership.resign(), acquired]))).toBeLessThan(100)
})

test('a sign is a plain tombstone that names the registration, and comes at most every 8 s', async () => {
  const { roster } = await lead({ leaseMs: 3_000 })
  await standby('live', { leaseMs: 3_000 })
  const before = await roster()
  await clock.advance(85_000)
  expect(await roster()).toMatchObject([{ memberId: 'live', offset: before[0]?.offset }])
  expect(signs().length).toBeOneOf([10, 11])
  for (const { key, value, producerId } of signs())
    expect([decodeKey(key ?? new Uint8Array()), value, producerId]).toEqual([
      { kind: 'registration', role, member: `~alive-${before[0]?.offset}` },
      null,
      -1n,
    ])
})

test('a standby that was removed alive joins the end of the queue', async () => {
  const { queue } = await lead()
  const { link } = await standby('first')
  await standby('second')
  link.cut()
  await clock.advance(60_000)
  link.heal()
  await clock.advance(10_000)
  expect(await queue()).toEqual(['second', 'first'])
})

test('a standby that has never given a sign stays, and the failures of its signs are no problem', async () => {
  const { queue } = await lead()
  const { client, connection, warnings } = probedClient('mute')
  connection.always('Produce', ({ channel }, pass) => (channel === 'upkeep' ? 'silent' : pass()))
  client.acquire(role).catch(() => undefined)
  await clock.advance(300_000)
  expect([signs(), await queue(), warnings(''), client.health().isHealthy]).toEqual([[], ['mute'], [], true])
})

test('a standby keeps its place while a limit on connections closes the socket of its signs', async () => {
  const { roster } = await lead()
  const { client, connection } = probedClient('limited')
  client.acquire(role).catch(() => undefined)
  await clock.advance(1_000)
  const before = await roster()
  connection.always('Produce', ({ channel }, pass) => {
    if (channel === 'upkeep') throw new RequestFailure('closed', 'it gives way', { written: false })
    return pass()
  })
  await clock.advance(300_000)
  expect(await roster()).toMatchObject([{ offset: before[0]?.offset }])
  const channels = connection.of('Produce').map(({ channel }) => channel)
  expect(channels.filter((channel) => channel === 'work')).toHaveLength(1)
})

test('the signs of many roles share their requests', async () => {
  const roles = Array.from({ length: 64 }, (_, index) => `role-${index}`)
  const leader = newClient({ memberId: 'leader' })
  await clock.settle(Promise.all(roles.map((one) => leader.acquire(one))))
  const { client, connection } = probedClient('standby')
  for (const one of roles) client.acquire(one).catch(() => undefined)
  await clock.advance(30_000)
  expect(signs().length).toBeGreaterThan(2 * roles.length)
  expect(connection.of('Produce').filter(({ channel }) => channel === 'upkeep').length).toBeLessThan(signs().length / 5)
})

test('members of a fleet give no signs', async () => {
  for (const memberId of ['a', 'b'])
    await clock.settle(new Fleet({ client: newClient({ memberId }), name: 'shop' }).join())
  await clock.advance(60_000)
  expect(signs()).toEqual([])
})

test("no member's id may look like a sign", () => {
  expect(() => newClient({ memberId: '~alive-7' })).toThrow(
    expect.objectContaining({ code: 'CONFIG', option: 'memberId', message: expect.stringContaining('~alive-7') }),
  )
})

/** Resolves when a standby, whose signs take 100 ms, has lost the one for the second renewal. */
async function loseOneSign({ roster }: Awaited<ReturnType<typeof lead>>) {
  const { client, connection } = probedClient('distant')
  client.acquire(role).catch(() => undefined)
  await clock.advance(1_000)
  const [{ offset } = { offset: -1n }] = await roster()
  let count = 0
  connection.always('Produce', ({ channel }, pass) =>
    channel === 'upkeep' && ++count === 2 ? 'silent' : pause(100).then(pass),
  )
  await clock.advanceUntil(() => count === 2, 90_000)
  return offset
}

test('a standby keeps its place if one sign is lost, however rare the renewals are', async () => {
  const leader = await lead({ leaseMs: 60_000, renewIntervalMs: 40_000 })
  const offset = await loseOneSign(leader)
  await clock.advance(200_000)
  expect(await leader.roster()).toMatchObject([{ offset }])
})

test('a standby keeps its place if a sign is lost, and then the renewals stop for most of a lease', async () => {
  const link = cluster.link()
  const leader = await lead({ leaseMs: 120_000, kafka: link, logger: silentLogger })
  const offset = await loseOneSign(leader)
  await clock.advance(100)
  link.cut()
  await clock.advance(95_000)
  link.heal()
  await clock.advance(60_000)
  expect(leader.leadership.signal.aborted).toBe(false)
  expect(await leader.roster()).toMatchObject([{ offset }])
})

test.each([-3_600_000, 3_600_000])(
  "dead standbys leave after the leader's wall clock has jumped by %s ms",
  async (ms) => {
    let offsetMs = 0
    const runtime = {
      monotonicNow: () => clock.monotonicNow(),
      wallNow: () => clock.wallNow() + offsetMs,
      setTimer: clock.setTimer.bind(clock),
      random: () => clock.random(),
      randomBytes: (length: number) => clock.randomBytes(length),
      processName: () => clock.processName(),
    }
    const { queue } = await lead({ runtime })
    await standby('live')
    ;(await standby('first')).link.cut()
    await clock.advance(55_000)
    ;(await standby('second')).link.cut()
    await clock.advance(20_000)
    expect(await queue()).toEqual(['live', 'second'])
    offsetMs = ms
    await clock.advance(55_000)
    expect(await queue()).toEqual(['live'])
  },
)

describe.each([-3_600_000, 3_600_000])("after the brokers' clocks have jumped by %s ms", (ms) => {
  function jump(): void {
    for (const { id } of cluster.nodes) cluster.setBrokerClock(id, ms)
  }

  test('a standby that was suspended for 25 s keeps its place', async () => {
    const { roster } = await lead()
    const runtime = new SimulatedProcess('sleeper', clock, { seed: 1, wallOffsetMs: 0 })
    const link = cluster.link()
    const connection = new ScriptedConnection(runtime, link)
    // A sign that is due only at the lease of the removal then comes too late.
    connection.always('Produce', (_, pass) => pause(100).then(pass))
    await standby('sleeper', { runtime, kafka: { connectCluster: () => connection } })
    await clock.advanceUntil(() => signs().length === 2, 30_000)
    await clock.advance(500)
    const [{ offset } = { offset: -1n }] = await roster()
    runtime.suspend()
    link.cut()
    jump()
    await clock.advance(25_000)
    runtime.wake()
    link.heal()
    await clock.advance(60_000)
    expect(await roster()).toMatchObject([{ offset }])
  })

  test('a new standby gives only one sign before the next lease', async () => {
    await lead()
    jump()
    await standby('live')
    await clock.advance(5_000)
    expect(signs()).toHaveLength(1)
  })
})

test('a standby keeps its place through a cut of 27 s, after the leader has read one lease late', async () => {
  const connection = new ScriptedConnection(clock, cluster)
  const { roster } = await lead({ leaseMs: 23_000, kafka: { connectCluster: () => connection } })
  const { link } = await standby('live', { leaseMs: 23_000 })
  const [{ offset } = { offset: -1n }] = await roster()
  await clock.advanceUntil(() => signs().length === 2, 30_000)
  await clock.advance(1_000)
  // The next lease comes within 8 s of the sign, and so asks for none. The leader reads it after those 8 s.
  connection.always('Fetch', (_, pass) => pass().then((response) => pause(1_000).then(() => response)))
  await clock.advance(12_000)
  link.cut()
  await clock.advance(27_000)
  link.heal()
  await clock.advance(30_000)
  expect(await roster()).toMatchObject([{ offset }])
})

test.each([500, 7_000])('a leader whose transactions of %s ms follow each other removes a dead standby', async (ms) => {
  cluster.createTopic('orders')
  const { leadership, queue } = await lead()
  await standby('live')
  ;(await standby('dead')).link.cut()
  const write = async () => {
    for (;;)
      await leadership.transact(async (transaction) => {
        await transaction.send(record('a'))
        await pause(ms)
      })
  }
  write().catch(() => undefined)
  await clock.advance(60_000)
  expect([leadership.signal.aborted, await queue()]).toEqual([false, ['live']])
})
