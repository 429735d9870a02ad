/** Drains that nobody could take over from, and bars of ids that are no members. On the cluster in memory. */
import { describe, expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { decodeRequestRow, encodeRequestRow } from '../../../src/format/fleet/request.js'
import { clock, cluster, failure, newClient, pause, record, useCluster, withOrders } from '../../support/memory.js'
import { join, open, use } from '../members.js'
import { carryOut, membersOf, operatorOf, standingRequests } from './operator.js'

useCluster(withOrders)

function leadShards(memberId: string, fleet?: Pick<Fleet, 'lead'>): Set<string> {
  const running = new Set<string>()
  const client = newClient({ memberId })
  void (fleet ?? new Fleet({ client, name: 'tenants' })).lead('counts', 2, async ({ name, signal }) => {
    running.add(name)
    await new Promise((resolve) => signal.addEventListener('abort', resolve))
    running.delete(name)
  })
  return running
}

describe('a drain of the last member', () => {
  const refusal = { code: 'CONFIG', message: expect.stringMatching(/was not drained.*keepServing: false/) }

  test.each([false, true])('is refused without keepServing, and writes nothing (for good: %s)', async (forGood) => {
    const one = await join('one')
    expect(await failure(operatorOf().drain('one', { forGood }))).toMatchObject(refusal)
    await clock.advance(3_000)
    expect([standingRequests(), one.fleet.health().isReady]).toEqual([[], true])
  })

  test('is refused if the other member is asked to drain too, or lacks its shards', async () => {
    const [operator] = [operatorOf(), await join('one'), await join('two')]
    await clock.settle(operator.drain('one'))
    expect(await failure(operator.drain('two'))).toMatchObject(refusal)
    leadShards('three')
    await clock.advance(3_000)
    expect(await failure(operator.drain('three'))).toMatchObject(refusal)
  })

  test('does not come about by two drains that each saw the other member', async () => {
    const members = [await join('one'), await join('two')]
    await carryOut(Promise.all(['one', 'two'].map((id) => operatorOf().drain(id))), 5_000)
    expect(members.some(({ fleet }) => fleet.health().isReady)).toBe(true)
  })

  test('is warned of, and every process that tails the fleet says that nobody serves', async () => {
    const [one, operator] = [await join('one'), operatorOf()]
    await membersOf(operator)
    await carryOut(one.fleet.drain('one', { keepServing: false }))
    expect(one.warnings).toEqual([expect.stringContaining("nobody takes over from 'one'")])
    for (const fleet of [one.fleet, operator]) expect(fleet.health().problem).toMatch('Nobody serves the entities')
    await join('two')
    await clock.advance(100)
    for (const fleet of [one.fleet, operator]) expect(fleet.health().isHealthy).toBe(true)
  })

  test('says in its result and in members what nobody serves, until another member joins', async () => {
    const operator = operatorOf()
    await join('one')
    expect(await clock.settle(operator.drain('one', { keepServing: true }))).toEqual({})
    expect(await clock.settle(operator.drain('one', { keepServing: false }))).toEqual({ unserved: 'the entities' })
    await clock.advance(500)
    expect(await membersOf(operator)).toMatchObject([{ state: 'draining', unserved: 'the entities' }])
    expect(await clock.settle(operator.drain('one', { keepServing: true }))).toEqual({ unserved: 'the entities' })
    await join('two')
    expect((await membersOf(operator))[0]).not.toHaveProperty('unserved')
    // A member that keeps serving still takes the work of others.
    await carryOut(operator.drain('two', { keepServing: true }))
    expect(await clock.settle(operator.drain('one', { keepServing: false }))).toEqual({})
  })

  test('of a set of shards shows in the health of a member without that set', async () => {
    leadShards('one')
    const two = await join('two')
    await clock.advance(3_000)
    expect(await clock.settle(two.fleet.drain('one', { keepServing: false }))).toEqual({
      unserved: "the shards of 'counts'",
    })
    await clock.advance(500)
    expect(two.warnings).toEqual([expect.stringContaining("the shards of 'counts'")])
    expect(two.fleet.health()).toMatchObject({ isReady: true, problem: expect.stringMatching("shards of 'counts'") })
  })
})

describe('a drain with keepServing', () => {
  test.each([false, true])('serves on until another member has joined (for good: %s)', async (forGood) => {
    const [one, operator] = [await join('one'), operatorOf()]
    await carryOut(operator.drain('one', { forGood, keepServing: true }), 3_000)
    const handles = await use(one, 3)
    await clock.advance(40_000)
    expect(handles.filter(({ signal }) => signal.aborted)).toEqual([])
    expect(one.fleet.health()).toMatchObject({ isReady: true, isHealthy: true })
    expect(await membersOf(operator)).toMatchObject([
      { state: 'live', owned: 3, blocked: 'no other member can take the entities; start one' },
    ])
    const two = await join('two')
    await clock.advance(3_000)
    expect(two.starts.map(({ last }) => last?.isClean)).toEqual([true, true, true])
    await carryOut(two.fleet.leave(), 3_000)
    const [status] = await membersOf(operator)
    expect([status?.state, status?.blocked]).toEqual([forGood ? 'gone' : 'draining', undefined])
  })

  test('keeps its shards until another member leads their set', async () => {
    const one = await join('one')
    const running = leadShards('unused', one.fleet)
    const two = await join('two')
    await clock.advance(3_000)
    await carryOut(two.fleet.drain('one', { keepServing: true }), 5_000)
    expect(running.size).toBe(2)
    const taken = leadShards('unused', two.fleet)
    await clock.advance(5_000)
    expect([running.size, taken.size]).toEqual([0, 2])
  })

  test('of all members at once leaves the entities served', async () => {
    const [one, two, operator] = [await join('one'), await join('two'), operatorOf()]
    await (await open(one)).close()
    await carryOut(Promise.all(['one', 'two'].map((id) => operator.drain(id, { keepServing: true }))), 5_000)
    expect((await clock.settle(operator.describe('acme'))).owner).toBeDefined()
    expect([one, two].some(({ fleet }) => fleet.health().isReady)).toBe(true)
  })

  test('gives way to a cancellation, and to a later drain that stops serving', async () => {
    const [one, operator] = [await join('one'), operatorOf()]
    await carryOut(operator.drain('one', { keepServing: true }))
    await carryOut(operator.cancelDrain('one'))
    expect((await membersOf(operator))[0]?.blocked).toBeUndefined()
    await carryOut(operator.drain('one', { forGood: true, keepServing: true }))
    expect(one.fleet.health().isReady).toBe(true)
    await carryOut(operator.drain('one', { keepServing: false }), 2_000)
    expect(await membersOf(operator)).toMatchObject([{ state: 'gone' }])
  })

  test('is written as the empty field of tag 4, which older readers skip', () => {
    const bytes = encodeRequestRow({ subject: 7n, keepsServing: true })
    expect(Buffer.from(bytes).toString('hex')).toBe('00000000000000000007000100040000')
    expect(decodeRequestRow(bytes).keepsServing).toBe(true)
  })
})

test.each([false, true])('the bar of a mistyped id can be lifted (a process has tried it: %s)', async (wasTried) => {
  await join('one')
  const operator = operatorOf()
  await carryOut(operator.drain('onw', { forGood: true }))
  if (wasTried) await expect(join('onw')).rejects.toMatchObject({ code: 'DECOMMISSIONED' })
  expect(await membersOf(operator)).toMatchObject([{ state: 'live' }, { memberId: 'onw', state: 'gone' }])
  await carryOut(operator.cancelDrain('onw'))
  expect(await membersOf(operator)).toHaveLength(1)
  expect(standingRequests()).toEqual([])
  expect(await failure(operator.cancelDrain('onw'))).toMatchObject({ code: 'CONFIG' })
  expect((await join('onw')).fleet.health().isReady).toBe(true)
})

test('health says when the last member is too full to take an entity', async () => {
  let load = 1
  const one = await join('one', { load: () => load })
  const handle = await open(one)
  await clock.advance(70_000)
  expect(one.fleet.health().isHealthy).toBe(true)
  const slow = cluster.rule({ api: 'Produce', times: Number.POSITIVE_INFINITY }, { do: 'delay', ms: 4_000 })
  const sendOn = async (): Promise<void> => {
    // The pause keeps the two callers from sharing a transaction, so each waits for two.
    while (load === 1) await handle.send(record('late')).then(() => pause(1))
  }
  const sending = [sendOn(), pause(2_000).then(sendOn)]
  await clock.advanceUntil(() => one.fleet.health().problem?.includes('every member is full') === true, 60_000)
  expect(await failure(one.fleet.open('new'))).toMatchObject({ reason: 'full' })
  load = 0
  slow.remove()
  await clock.settle(Promise.all(sending))
  await clock.advance(10_000)
  expect(one.fleet.health().isHealthy).toBe(true)
})
