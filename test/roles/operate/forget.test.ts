/** `forget` removes what dead members have left of a role, and takes nothing from live ones. */
import { describe, expect, test } from 'vitest'
import type { Leadership, LeaseOptions } from '../../../src/index.js'
import { virtualKafka } from '../../kafka/wire/virtual-sockets.js'
import { clock, cluster, failure, newClient, watchedClient, withDelays } from '../../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../../support/memory-processes.js'

useProcesses(withDelays)

const role = 'controller'
const leaseMs = 30_000
const always = Number.POSITIVE_INFINITY

const listed = async () => (await clock.settle(newClient().roles())).map((status) => status.role)
const forget = (memberId = 'operator') => clock.settle(newClient({ memberId }).forget(role))

async function startLeader(hasNotes: boolean, lease: LeaseOptions = {}) {
  const process = startProcess('leader')
  const leadership = await clock.settle(process.client.acquire(role, lease))
  if (hasNotes) await clock.settle(leadership.note('page 3'))
  return { process, leadership }
}

async function startStandby(memberId: string, lease: LeaseOptions = {}) {
  const process = startProcess(memberId)
  const won: Promise<Leadership> = process.client.acquire(role, lease)
  won.catch(() => undefined)
  await clock.advance(100)
  return { process, won }
}

/** Kills a leader and its standbys just after a renewal, and resolves with the leader's term. */
async function crash(hasNotes: boolean, standbys: number): Promise<bigint> {
  const { process, leadership } = await startLeader(hasNotes)
  for (let index = 0; index < standbys; index++) killProcess((await startStandby(`dead-${index}`)).process)
  await clock.settle(leadership.renew())
  killProcess(process)
  return leadership.term
}

describe.each([
  { hasNotes: false, ifFree: 'no-topic', ifTaken: 'no-topic' },
  { hasNotes: true, ifFree: 'removed', ifTaken: 'not-free' },
])('notes topic: $hasNotes', ({ hasNotes, ifFree, ifTaken }) => {
  test.each([0, 1, 4].flatMap((standbys) => [100, 7_000, 600_000].map((afterMs) => ({ standbys, afterMs }))))(
    'a dead leader and $standbys dead standbys go $afterMs ms after the expiry, and terms rise',
    async ({ standbys, afterMs }) => {
      const term = await crash(hasNotes, standbys)
      await clock.advance(leaseMs + afterMs)
      expect(await listed()).toEqual([role])
      expect(await forget()).toBe(ifFree)
      expect(await listed()).toEqual([])
      expect((await clock.settle(newClient().tryAcquire(role)))?.term).toBeGreaterThan(term)
    },
  )

  test('a dead standby of a leader that has resigned goes', async () => {
    const { leadership } = await startLeader(hasNotes)
    killProcess((await startStandby('dead')).process)
    await clock.settle(leadership.resign())
    expect(await forget()).toBe(ifFree)
    expect(await listed()).toEqual([])
  })

  test('a lease stays until it has expired', async () => {
    const term = await crash(hasNotes, 0)
    await clock.advance(leaseMs - 1_000)
    expect(await forget()).toBe(ifTaken)
    expect(await clock.settle(newClient().describe(role))).toMatchObject({ holder: 'leader', term })
  })

  test.each([0, 3_600_000])('a live role loses nothing to a clock that is %d ms ahead', async (wallOffsetMs) => {
    const { leadership } = await startLeader(hasNotes)
    await startStandby('standby')
    expect(await clock.settle(startProcess('operator', { wallOffsetMs }).client.forget(role))).toBe(ifTaken)
    await clock.settle(leadership.renew())
    const { term, roster } = await clock.settle(newClient().describe(role))
    expect([term, roster.map(({ memberId }) => memberId)]).toEqual([leadership.term, ['standby']])
  })

  test('a live standby behind a dead one gets the role and the note', async () => {
    const { process, leadership } = await startLeader(hasNotes)
    killProcess((await startStandby('dead')).process)
    const { won } = await startStandby('live')
    await clock.settle(leadership.renew())
    killProcess(process)
    await clock.advance(leaseMs + 100)
    expect(await forget()).toBe(ifTaken)
    await clock.settle(won)
    const { holder, roster, note } = await clock.settle(newClient().describe(role, { notes: true }))
    expect([holder, note?.text]).toEqual(['live', hasNotes ? 'page 3' : undefined])
    expect(roster.map(({ memberId }) => memberId)).not.toContain('operator')
    expect((await clock.settle(newClient().history(role))).map((term) => term.holder)).toEqual(['leader', 'live'])
  })

  test('the signal ends the wait for the queue', async () => {
    await crash(hasNotes, 4)
    await clock.advance(leaseMs + 100)
    const stop = new AbortController()
    const ended = newClient()
      .forget(role, { signal: stop.signal })
      .catch((error: unknown) => error)
    await clock.advance(2_500)
    stop.abort('stopped')
    expect(await clock.settle(ended)).toBe('stopped')
    expect((await clock.settle(newClient().describe(role))).roster).toHaveLength(4)
  })
})

describe.each(['deposed', 'expired'])('after a dead leader is %s', (end) => {
  const members = [{ leaseMs: 120_000 }, { leaseMs: 900_000, staggerMs: 900_000 }, { staggerMs: 30_000 }]
  const callers = [{}, { leaseMs: 6_000, staggerMs: 1, requestTimeoutMs: 500 }]
  const cases = members.flatMap((lease) => callers.flatMap((caller) => [1, 3].map((dead) => ({ lease, caller, dead }))))

  async function leaveQueue(lease: LeaseOptions, memberIds: readonly string[]): Promise<void> {
    const { process, leadership } = await startLeader(true, lease)
    for (const memberId of memberIds) {
      const standby = await startStandby(memberId, lease)
      if (memberId.startsWith('dead')) killProcess(standby.process)
    }
    await clock.settle(leadership.renew())
    killProcess(process)
    if (end === 'deposed') await clock.settle(newClient().depose(role))
    else await clock.advance((lease.leaseMs ?? leaseMs) + 100)
  }
  const deadOnes = (count: number): string[] => Array.from({ length: count }, (_, index) => `dead-${index}`)

  test.each(cases)('the first live standby behind $dead dead gets the note: $lease, $caller', async (one) => {
    await leaveQueue(one.lease, [...deadOnes(one.dead), 'live', 'second'])
    expect(await clock.settle(newClient(one.caller).forget(role))).toBe('not-free')
    await clock.advance(1_000)
    const { holder, roster, note } = await clock.settle(newClient().describe(role, { notes: true }))
    expect([holder, note?.text, roster.map(({ memberId }) => memberId)]).toEqual(['live', 'page 3', ['second']])
    expect((await clock.settle(newClient().history(role))).map((term) => term.holder)).toEqual(['leader', 'live'])
  })

  test('a live standby that cannot take the role keeps the note', async () => {
    await leaveQueue({ leaseMs: 120_000 }, ['dead', 'live'])
    cluster.rule({ api: 'InitProducerId', times: 8 }, { do: 'answer', errorCode: 15 })
    expect(await forget()).toBe('not-free')
    expect((await clock.settle(newClient().describe(role, { notes: true }))).note?.text).toBe('page 3')
  })

  test.each(members)('dead standbys with %j go within one lease of the caller', async (lease) => {
    await leaveQueue(lease, deadOnes(3))
    const beganAt = clock.monotonicNow()
    expect([await forget(), await listed()]).toEqual(['removed', []])
    expect(clock.monotonicNow() - beganAt).toBeLessThan(leaseMs)
  })
})

test('without the notes topic, a live leader with the same member id leads on', async () => {
  const { leadership } = await startLeader(false)
  expect(await forget('leader')).toBe('no-topic')
  await clock.settle(leadership.renew())
  expect(leadership.signal.aborted).toBe(false)
})

test('without the notes topic, a role that has left nothing causes no write and no topic', async () => {
  const creations = cluster.rule({ api: 'CreateTopics', times: always }, { do: 'delay', ms: 0 })
  expect(await forget()).toBe('no-topic')
  expect(creations.treated).toEqual([])
  await clock.settle((await startLeader(false)).leadership.resign())
  const writes = cluster.rule({ api: 'Produce', times: always }, { do: 'delay', ms: 0 })
  expect(await forget()).toBe('no-topic')
  expect(writes.treated).toEqual([])
})

describe.each([
  { api: 'ListOffsets', errorCode: 29 },
  { api: 'Produce', errorCode: 29 },
  { api: 'DescribeTransactions', errorCode: 53 },
  { api: 'InitProducerId', errorCode: 53 },
] as const)('no permission for $api', ({ api, errorCode }) => {
  async function refuseAfterCrash(hasNotes: boolean) {
    await crash(hasNotes, 0)
    await clock.advance(2 * leaseMs)
    return cluster.rule({ api, times: always }, { do: 'answer', errorCode })
  }

  test('without the notes topic, forget warns and leaves the role as it was', async () => {
    const refusal = await refuseAfterCrash(false)
    const { client, warnings } = watchedClient()
    expect(await clock.settle(client.forget(role))).toBe('no-topic')
    expect(warnings).toContainEqual(expect.stringContaining('those stay'))
    refusal.remove()
    expect(await clock.settle(newClient().describe(role))).toMatchObject({ holder: 'leader', roster: [] })
  })

  test('with the notes topic, forget rejects', async () => {
    await refuseAfterCrash(true)
    expect(await failure(newClient().forget(role))).toMatchObject({ code: 'UNAUTHORIZED' })
  })
})

test('two calls at once do not take each other for live standbys for good', async () => {
  await crash(true, 3)
  await clock.advance(10 * leaseMs)
  const both = ['first', 'second'].map((memberId) => newClient({ memberId }).forget(role))
  expect(await clock.settle(Promise.all(both))).toContain('removed')
  expect(await listed()).toEqual([])
})

test.each([1, 2].flatMap((dead) => [300, 900, 1_400].map((gapMs) => ({ dead, gapMs }))))(
  'two calls $gapMs ms apart leave the note to a distant standby behind $dead dead',
  async ({ dead, gapMs }) => {
    const lease = { leaseMs: 120_000 }
    const { process, leadership } = await startLeader(true, lease)
    for (let index = 0; index < dead; index++) killProcess((await startStandby(`dead-${index}`, lease)).process)
    const distant = watchedClient({ memberId: 'live', kafka: virtualKafka(() => 450, { hasSasl: true }) }).client
    const won = distant.acquire(role, lease)
    await clock.advance(45_000)
    await clock.settle(leadership.renew())
    killProcess(process)
    await clock.settle(newClient().depose(role))
    const first = newClient().forget(role)
    await clock.advance(gapMs)
    expect(await clock.settle(Promise.all([first, newClient().forget(role)]))).toEqual(['not-free', 'not-free'])
    await clock.settle(won)
    expect((await clock.settle(newClient().describe(role, { notes: true }))).note?.text).toBe('page 3')
  },
)
