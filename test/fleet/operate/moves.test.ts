/** Moves, weights and refused requests, on the cluster in memory. */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import type { Ownership, Shard } from '../../../src/fleet/index.js'
import { clock, failure, pause, record, until, useCluster, withOrders } from '../../support/memory.js'
import { join, open, use } from '../members.js'
import { lead } from '../shards/leaders.js'
import { carryOut, membersOf, never, operatorOf, standingRequests } from './operator.js'

useCluster(withOrders)

test('moves each name once, and keeps its owners over time', async () => {
  const names = ['a b', 'a/b', 'a%2Fb', 'a?b#c', 'A', 'a', 'ä']
  const one = await join('one')
  for (const name of names) await (await open(one, name)).close()
  const [two, operator] = [await join('two'), operatorOf()]
  for (const name of names) await carryOut(operator.move(name, { to: 'two' }))
  expect(two.starts.map(({ name }) => name)).toEqual(names)
  await carryOut(operator.move('A', { to: 'two' }))
  await carryOut(operator.move('a', { force: true }), 7_000)
  expect(two.finishes).toEqual(['a'])
  expect(one.starts.at(-1)?.last).toEqual({ memberId: 'two', isClean: true })
  const owners = await clock.settle(operator.history('a'))
  expect(owners.map(({ owner, reason }) => `${owner} ${reason}`)).toEqual([
    'one placement',
    'two operator',
    'one operator',
  ])
  expect(await clock.settle(operator.entities({ owner: 'two', contains: 'b', after: 'a/b' }))).toMatchObject({
    total: 4,
    entities: [{ entity: 'a?b#c' }],
  })
  expect(standingRequests()).toEqual([])
})

test.each([
  ['finish', 'hangs', never],
  ['finish', 'fails', () => Promise.reject(new Error('no database'))],
  ['start', 'hangs', never],
])('only force moves an entity whose %s %s', async (hook, _, misbehave) => {
  const given: Ownership[] = []
  const one = await join('one', {
    [hook]: (entity: Ownership) => {
      given.push(entity)
      return misbehave()
    },
  })
  void one.fleet.open('acme').catch(() => undefined)
  await clock.advance(500)
  const [two, three, operator] = [await join('two'), await join('three'), operatorOf()]
  await carryOut(operator.move('acme', { to: 'three' }))
  await carryOut(operator.drain('one'), 15_000)
  expect((await membersOf(operator))[0]).toMatchObject({ owned: 1, blocked: expect.stringMatching(hook) })
  await carryOut(operator.move('acme', { to: 'two', force: true }), 7_000)
  expect(two.starts).toEqual([
    { name: 'acme', last: hook === 'start' ? undefined : { memberId: 'one', isClean: false } },
  ])
  expect(three.starts).toEqual([])
  for (const entity of given) expect(await failure(entity.send(record('late')))).toMatchObject({ code: 'CLOSED' })
})

test('forces an entity whose finish waits behind many that hang', async () => {
  const one = await join('one', { finish: never })
  const handles = await clock.settle(
    Promise.all(Array.from({ length: 100 }, (_, index) => one.fleet.open(`t${index}`))),
  )
  const two = await join('two')
  await carryOut(one.fleet.drain('one'))
  for (const handle of handles) void handle.close()
  await carryOut(one.fleet.move('t99', { force: true }), 7_000)
  expect(two.starts).toMatchObject([{ name: 't99' }])
})

test('does not pretend that an entity stays with an owner that it is leaving', async () => {
  const one = await join('one')
  for (const name of ['acme', 'other']) await open(one, name)
  await join('two')
  await carryOut(one.fleet.move('acme'))
  expect(String(await failure(one.fleet.move('acme', { to: 'one' })))).toMatch('already moving')
  await carryOut(one.fleet.drain('one'))
  expect(String(await failure(one.fleet.move('other', { to: 'one' })))).toMatch('takes no entities')
})

test('starts a forced entity here again only when its old finish has settled', async () => {
  const one = await join('one', { finish: () => pause(10_000) })
  await open(one)
  await carryOut(one.fleet.move('acme', { force: true }), 6_000)
  const opening = one.fleet.open('acme')
  await clock.advance(3_000)
  expect(one.starts).toHaveLength(1)
  await clock.settle(opening)
  expect(one.starts[1]?.last?.isClean).toBe(false)
})

test('places entities by a requested weight, until the member restarts', async () => {
  const [one, two, operator] = [await join('one'), await join('two'), operatorOf()]
  await carryOut(operator.setWeight('two', 100))
  await open(one)
  for (let index = 0; index < 10; index++) await open(two, `t${index}`)
  expect(await failure(one.fleet.open('new'))).toMatchObject({ owner: 'two' })
  await join('two')
  await clock.advance(2_000)
  expect(await membersOf(operator)).toMatchObject([{ weight: 1 }, { weight: 1 }])
})

test('shards follow weights and drains, and a decommission ends lead', async () => {
  const work = ({ signal }: Shard) => once(signal, 'abort')
  const [one, two, operator] = [lead('one', 8, work), lead('two', 8, work), operatorOf('billing')]
  const split = (own: number) => until(() => one.serving.size === own && two.serving.size === 8 - own)
  const ended = one.led.catch((error: unknown) => error)
  await split(4)
  await carryOut(operator.setWeight('one', 3))
  await split(6)
  await carryOut(operator.drain('one'))
  await split(0)
  await carryOut(operator.cancelDrain('one'))
  await split(6)
  await carryOut(operator.drain('one', { forGood: true }))
  await split(0)
  expect(await clock.settle(ended)).toMatchObject({ code: 'DECOMMISSIONED' })
})

test('forces a shard whose work does not return', async () => {
  const one = lead('one', 1, never)
  const ended = one.led.catch((error: unknown) => error)
  await until(() => one.serving.size === 1)
  const [two, operator] = [lead('two', 1, never), operatorOf('billing')]
  await carryOut(operator.drain('one', { forGood: true, keepServing: false }), 7_000)
  expect((await membersOf(operator))[0]?.blocked).toBe("'/set/0': its work has not returned")
  await carryOut(operator.move('/set/0', { force: true }), 8_000)
  expect(two.starts).toEqual([0])
  expect((await membersOf(operator))[0]?.state).toBe('gone')
  await carryOut(one.fleet.leave())
  expect(await clock.settle(ended)).toMatchObject({ code: 'DECOMMISSIONED' })
})

test('refuses what cannot be done, and writes nothing', async () => {
  const refuses = async (request: Promise<unknown>, message: string): Promise<void> =>
    expect(await failure(request)).toMatchObject({ code: 'CONFIG', message: expect.stringContaining(message) })
  await refuses(operatorOf().drain('one'), 'never had a member')
  await use(await join('one'), 1)
  const operator = operatorOf()
  await refuses(operator.drain('on'), "no member 'on'")
  await refuses(operator.cancelDrain('on'), "no member 'on'")
  await refuses(operator.drain('one', { forGood: 'no' as never }), 'forGood is "no"')
  await refuses(operator.move('t0', 'two' as never), 'options is a string')
  await refuses(operator.setWeight('one', 0), 'weight is 0')
  await refuses(operator.drain('m'.repeat(245), { forGood: true }), '241')
  await refuses(operator.drain(undefined as never), 'member id')
  await refuses(operator.move(7 as never), 'entity name')
  await refuses(operator.move('t1'), 'has no owner')
  await refuses(operator.move('t0'), 'No other member')
  await refuses(operator.move('t0', { to: 'two' }), "'two' takes no entities")
  await refuses(operator.move('/set/0'), 'Rebalancing would move')
  await refuses(operator.move('e'.repeat(300)), '241')
  expect(standingRequests()).toEqual([])
})
