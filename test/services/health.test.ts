/** What a client tells of its roles, and when that is not healthy. */

import { describe, expect, test } from 'vitest'
import { coordinationError } from '../../src/base/errors.js'
import { leasePolicy } from '../../src/election/policy.js'
import { parseMemberId, parseRole } from '../../src/format/names.js'
import { FencingToken } from '../../src/format/token.js'
import type { TermHealth } from '../../src/services/health.js'
import { HealthRegistry } from '../../src/services/health.js'
import { ManualClock } from '../../src/testing/clock.js'
import { clock, cluster, freshCluster, newClient } from '../support/memory.js'

const policy = leasePolicy({ leaseMs: 10_000 })
const role = parseRole('controller')
const token = FencingToken.of(4242n, 7)
const fenced = coordinationError('TERM_ENDED', 'the term ended', {
  role,
  member: 'm',
  token: token.toString(),
  term: 9n,
})

const nothingHeard = { at: () => undefined, holder: () => undefined }

function begin() {
  const runtime = new ManualClock()
  const book = new HealthRegistry(runtime, 6_000)
  let heardAt: number | undefined = runtime.monotonicNow()
  const campaign = book.campaign(role, policy, { at: () => heardAt, holder: () => undefined })
  return {
    runtime,
    book,
    campaign,
    heard: (at: number | undefined) => {
      heardAt = at
    },
    told: () => book.health(true).roles[0],
  }
}

const termOf = (fields: Partial<TermHealth>): TermHealth => ({
  memberId: parseMemberId('m'),
  token,
  term: 9n,
  remainingMs: 9_000,
  confirmedMsAgo: 1_000,
  isFenced: false,
  lastFailure: undefined,
  ...fields,
})

describe('a standby', () => {
  test('that hears its partition is healthy', async () => {
    const { runtime, book, heard, told } = begin()
    await runtime.advance(60_000)
    heard(runtime.monotonicNow() - 4_000)
    expect(told()).toEqual({ role, activity: 'standing-by', isHealthy: true, heardMsAgo: 4_000 })
    expect(book.health(true).isHealthy).toBe(true)
    expect(book.health(false).isHealthy, 'of a closed client').toBe(false)
  })

  test.each([
    [16_000, true],
    [16_001, false],
  ])('whose partition is silent for %d ms: healthy %s', async (ms, isHealthy) => {
    const { runtime, told } = begin()
    await runtime.advance(ms)
    expect(told()?.isHealthy).toBe(isHealthy)
    if (!isHealthy) expect(told()?.problem).toMatch('has not answered for 16001 ms')
  })

  test('that never heard it counts from its beginning', async () => {
    const { runtime, heard, told } = begin()
    heard(undefined)
    await runtime.advance(16_001)
    expect(told()).toMatchObject({ isHealthy: false, problem: expect.stringMatching('has not answered') })
    expect(told()?.heardMsAgo).toBeUndefined()
  })

  test('that fails is unhealthy after a lease length without a success', async () => {
    const { runtime, campaign, heard, told } = begin()
    const fail = async (ms: number): Promise<void> => {
      campaign.failed(new Error('no coordinator'))
      await runtime.advance(ms)
      heard(runtime.monotonicNow())
    }
    for (let second = 0; second < 10; second++) await fail(1_000)
    expect(told()?.isHealthy).toBe(true)
    await fail(1)
    expect(told()).toMatchObject({
      isHealthy: false,
      problem: 'its election requests have failed for 10001 ms; see lastError. It keeps retrying',
      lastError: { message: 'no coordinator', msAgo: 1 },
    })
    campaign.succeeded()
    expect(told()?.isHealthy).toBe(true)
    expect(told()).not.toHaveProperty('lastError')
  })

  test('whose campaign ended of itself is not healthy until another begins', () => {
    const { book, campaign, told } = begin()
    campaign.stopped(coordinationError('SUPERSEDED', 'a later process', { role, member: 'm' }))
    expect(told()).toMatchObject({
      activity: 'stopped',
      isHealthy: false,
      problem: 'this process has left the election; see lastError, and call lead() or acquire() again',
      lastError: { code: 'SUPERSEDED', message: 'a later process' },
    })
    book.campaign(role, policy, nothingHeard)
    expect(told()).toMatchObject({ activity: 'standing-by', isHealthy: true })
    campaign.gone()
    expect(told(), 'the end of the earlier one says nothing of it').toMatchObject({ activity: 'standing-by' })
  })

  test('that was asked to stop is not told of', () => {
    const { book, campaign } = begin()
    campaign.gone()
    expect(book.health(true)).toEqual({ isHealthy: true, roles: [] })
  })
})

describe('a leader', () => {
  test('that renews is healthy, and prints', () => {
    const { campaign, told } = begin()
    campaign.led(() => termOf({}))
    expect(told()).toMatchObject({ activity: 'leading', isHealthy: true, token, term: 9n, remainingMs: 9_000 })
    expect(JSON.parse(JSON.stringify(told()))).toMatchObject({ term: '9', token: '4242:7' })
  })

  test.each([
    [{ confirmedMsAgo: 5_000 }, undefined],
    [{ confirmedMsAgo: 5_001 }, 'no renewal was confirmed for 5001 ms, more than half its lease'],
    [{ remainingMs: 0 }, 'its lease may have expired, because Kafka confirmed no renewal in time'],
  ])('with %o has the problem %s', (fields, problem) => {
    const { campaign, told } = begin()
    campaign.led(() => termOf(fields))
    expect(told()?.problem).toBe(problem)
    expect(told()?.isHealthy).toBe(problem === undefined)
  })

  test('tells why its last transaction failed', () => {
    const { campaign, told } = begin()
    const lastFailure = { error: new Error('a broker is away'), msAgo: 300 }
    campaign.led(() => termOf({ confirmedMsAgo: 3_000, lastFailure }))
    expect(told()?.lastError).toEqual({ message: 'a broker is away', msAgo: 300 })
  })

  test('by lead() that lost its term is healthy for as long as the next begins soon', async () => {
    const { runtime, book, campaign, told } = begin()
    const lead = book.lead(role)
    campaign.led(() => termOf({}))
    campaign.stopped(fenced)
    await runtime.advance(10_000)
    expect(told()).toMatchObject({
      activity: 'between-terms',
      isHealthy: true,
      lastError: { code: 'TERM_ENDED', msAgo: 10_000 },
    })
    await runtime.advance(1)
    expect(told()).toMatchObject({
      isHealthy: false,
      problem: 'its term ended 10001 ms ago, but its work still runs; stop the work when its signal aborts',
    })
    lead.settled(false)
    expect(told()).toMatchObject({ activity: 'stopped', isHealthy: false })
  })

  test('by lead() that its caller ends between two terms is not told of any more', () => {
    const { book, campaign, told } = begin()
    const lead = book.lead(role)
    campaign.led(() => termOf({}))
    campaign.stopped(fenced)
    lead.settled(true)
    expect(told()).toBeUndefined()
    expect(book.health(true).isHealthy).toBe(true)
  })

  test('of a lease shorter than the longest back-off of lead() has that long between two terms', async () => {
    const { runtime, book } = begin()
    book.lead(parseRole('short'))
    const campaign = book.campaign(parseRole('short'), leasePolicy({ leaseMs: 2_000 }), nothingHeard)
    campaign.stopped(fenced)
    await runtime.advance(5_000)
    expect(book.health(true).roles.at(-1)).toMatchObject({ activity: 'between-terms', isHealthy: true })
  })
})

describe('who leads, without a request', () => {
  test('is told by a leader, a standby, and both while the cluster is away', async () => {
    freshCluster({ brokers: 1 })
    const [one, two] = ['one', 'two'].map((memberId) => newClient({ memberId }))
    if (one === undefined || two === undefined) throw new Error('there are two clients')
    const holders = (): unknown[] => [one, two].map((client) => client.health().roles[0]?.holder)
    await clock.settle(one.acquire('pump'))
    const waiting = two.acquire('pump')
    waiting.catch(() => undefined)
    await clock.advance(12_000)
    expect(holders()).toEqual(['one', 'one'])
    cluster.stopBroker(1)
    await clock.advance(15_000)
    expect(holders()).toEqual(['one', 'one'])
    await clock.advance(30_000)
    expect(holders(), 'after the lease nobody can know').toEqual([undefined, undefined])
    cluster.startBroker(1)
    const successor = await clock.settle(waiting)
    expect(two.health().roles[0]).toMatchObject({ activity: 'leading', holder: successor.memberId })
    await clock.settle(Promise.all([one.close(), two.close()]))
  })
})

test('times are whole milliseconds', async () => {
  const { runtime, campaign, told } = begin()
  campaign.failed(new Error('a broker is away'))
  await runtime.advance(1.5)
  expect(told()).toMatchObject({ heardMsAgo: 1, lastError: { msAgo: 1 } })
  campaign.led(() =>
    termOf({
      remainingMs: 2_057.238_825,
      confirmedMsAgo: 7_942.761_175,
      lastFailure: { error: new Error('a broker is away'), msAgo: 0.25 },
    }),
  )
  expect(told()).toMatchObject({ remainingMs: 2_057, confirmedMsAgo: 7_942, lastError: { msAgo: 0 } })
})
