/** When `LeaseAges` measures a coordinator's clock, and which responses it trusts. The coordinator is scripted. */
import { expect, test, vi } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import type { Cluster } from '../../../src/kafka/requests/cluster.js'
import { LeaseAges, type UndatedRole } from '../../../src/roles/observe/lease-ages.js'
import { ManualClock } from '../../../src/testing/index.js'

/** Fields that replace those of a healthy role and coordinator. */
type Changes = Partial<Record<'lease' | 'lookup' | 'list' | 'listed' | 'described', object>>

/** A lease of 30 s that was written 10 s ago. */
function setUp(changes: Changes = {}) {
  const clock = new ManualClock()
  const world = { brokerAheadMs: 0, ownAheadMs: 0, answerMs: 0 }
  const startTimeMs = BigInt(clock.wallNow() - 10_000)
  const id = { transactionalId: 'jobs', producerId: 7n, state: 'CompleteCommit', startTimeMs, errorCode: 0 }
  const request = vi.fn(async (_node: unknown, _channel: string, { longerThanMs }: { longerThanMs?: number }) => {
    const ageMs = clock.wallNow() + world.brokerAheadMs - Number(startTimeMs)
    if (world.answerMs > 0) await sleep(clock, world.answerMs)
    if (longerThanMs === undefined) return { transactions: [{ ...id, ...changes.described }] }
    return { errorCode: 0, transactions: ageMs > longerThanMs ? [{ ...id, ...changes.listed }] : [], ...changes.list }
  })
  const reset = vi.fn()
  const runtime = {
    monotonicNow: () => clock.monotonicNow(),
    wallNow: () => clock.wallNow() + world.ownAheadMs,
    setTimer: clock.setTimer.bind(clock),
  }
  const coordinators = { known: () => ({ id: 1 }) }
  const ages = new LeaseAges({
    runtime,
    coordinators,
    connection: { request, reset },
    requestTimeoutMs: 5_000,
  } as unknown as Cluster)

  async function date({ withinMs = 60_000, roundTripMs = 0 } = {}) {
    const now = clock.monotonicNow()
    const lease = { kind: 'lease', appendTime: startTimeMs, lengthMs: 30_000, receivedAt: now, ...changes.lease }
    const lookup = { ...id, found: true, sentAt: now - roundTripMs, respondedAt: now, ...changes.lookup }
    const role = { state: { role: 'jobs', lease }, lookup } as unknown as UndatedRole
    request.mockClear()
    const end = (await clock.settle(ages.date([role], { expiresAt: now + withinMs })))(role.state)
    return {
      leftMs: end && end.expiresAt - now,
      tookMs: clock.monotonicNow() - now,
      requests: request.mock.calls.length,
    }
  }
  return { clock, world, reset, date }
}

/** A lease may look up to a second younger than it is, and never older. */
function expectLeft({ leftMs }: { leftMs: number | undefined }, ms: number): void {
  expect(leftMs).toBeGreaterThanOrEqual(ms)
  expect(leftMs).toBeLessThan(ms + 1_000)
}

test.each([0, 3_000, -3_000, 3_600_000, -3_600_000])('dates a lease with an own clock %i ms ahead', async (ms) => {
  const { world, date } = setUp()
  world.ownAheadMs = ms
  expectLeft(await date(), 20_000)
})

test('uses a measurement for 5 s, and then sees that the clock was set', async () => {
  const { clock, world, date } = setUp()
  await date()
  world.brokerAheadMs = 8_000
  await clock.advance(4_999)
  expect((await date()).requests).toBe(0)
  await clock.advance(1)
  expectLeft(await date(), 7_000)
})

test('measures again after a suspend, which only the wall clock shows', async () => {
  const { world, date } = setUp()
  await date()
  Object.assign(world, { ownAheadMs: 8_000, brokerAheadMs: 8_000 })
  expectLeft(await date(), 12_000)
})

test('tries the result of a search first in the next measurement', async () => {
  const { clock, world, date } = setUp()
  world.ownAheadMs = 3_600_000
  await date()
  await clock.advance(5_000)
  expect((await date()).requests).toBe((await setUp().date()).requests)
})

test.each<[string, Changes]>([
  ['an unknown id', { lookup: { found: false } }],
  ['an id without a start', { lookup: { startTimeMs: -1n } }],
  ['an id whose epoch was bumped', { lookup: { state: 'Empty' } }],
  ['a lease without an append time', { lease: { appendTime: undefined } }],
  ['a lease that came after the lookup', { lease: { receivedAt: Number.MAX_SAFE_INTEGER } }],
])('sends no probe for %s', async (_, changes) => {
  expect(await setUp(changes).date()).toMatchObject({ leftMs: undefined, requests: 0 })
})

test.each<[string, Changes]>([
  ['a list with an error', { list: { errorCode: 14 } }],
  ['an epoch bump', { listed: { state: 'Empty' } }],
  ['a broker that ignores the duration', { list: { transactions: [{ transactionalId: 'jobs' }] } }],
  ['another coordinator', { described: { errorCode: 16 } }],
  ['another producer', { described: { producerId: 8n } }],
  ['a start that went back', { described: { startTimeMs: BigInt(new ManualClock().wallNow() - 10_001) } }],
])('leaves the lease undated if a probe meets %s', async (_, changes) => {
  expect((await setUp(changes).date()).leftMs).toBeUndefined()
})

test.each([
  [900, {}],
  [2_300, { roundTripMs: 140 }],
  [3_900, { roundTripMs: 1_000 }],
  [500, { withinMs: 1_000 }],
])('waits %i ms for a silent coordinator with %o', async (tookMs, call) => {
  const { world, date } = setUp()
  world.answerMs = 60_000
  expect(await date(call)).toMatchObject({ leftMs: undefined, tookMs })
})

test("measures for requestTimeoutMs beyond the caller's wait, and then resets only its own channel", async () => {
  const { clock, world, reset, date } = setUp()
  world.answerMs = 60_000
  await date()
  await clock.advance(4_999)
  expect(reset).not.toHaveBeenCalled()
  await clock.advance(1)
  expect(reset.mock.calls).toEqual([[{ id: 1 }, 'clock']])
})
