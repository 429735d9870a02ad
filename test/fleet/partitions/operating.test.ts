/** Moves, weights, drains and pruning of a fleet that is owned by partition, by an operator that has none of its options. */
import { describe, expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import type { Rule } from '../../../src/testing/index.js'
import { clock, cluster, failure, until, useCluster, watchedClient, withOrders } from '../../support/memory.js'
import { joined, type Pod, type PodOptions, stateTopic, stored, wallet } from '../durable/wallets.js'
import { carryOut, membersOf, never, operatorOf } from '../operate/operator.js'
import { add, member, nameIn, namesIn, owners } from './pods.js'

useCluster({ ...withOrders, brokers: 3 })

const alice = nameIn(0)
const always = Number.POSITIVE_INFINITY

/** `a` owns the partitions 0 and 1, and alice has 101. */
async function pair(options?: PodOptions): Promise<{ a: Pod; b: Pod; operator: Fleet }> {
  const [a, b] = [await member('a', options), await member('b', options)]
  await clock.advance(2_000)
  await clock.settle(add(a, alice, 1))
  expect(await owners(a)).toEqual(['a', 'a', 'b', 'b'])
  return { a, b, operator: operatorOf('wallets') }
}

/** No member can begin to index the partition 0 until the rule is removed. */
function stallReadAhead(): Rule {
  return cluster.rule(
    {
      times: always,
      when: ({ request }) =>
        request.api === 'Fetch' &&
        request.topics[0]?.topic === stateTopic &&
        request.topics[0].partitions.some(({ partition, offset }) => partition === 0 && offset === 0n),
    },
    { do: 'delay', ms: 20_000 },
  )
}

/** Delays the read of one record, with which an erasure begins if the record is not cached. */
function delayLoads(ms: number): Rule {
  return cluster.rule(
    {
      times: always,
      when: ({ request }) =>
        request.api === 'Fetch' && request.maxWaitMs === 0 && request.topics[0]?.topic === stateTopic,
    },
    { do: 'delay', ms },
  )
}

const ownerOf = async (operator: Fleet, entity = alice): Promise<string | undefined> =>
  (await clock.settle(operator.describe(entity))).owner

describe('a move', () => {
  test('of an entity exchanges its partition for good, and warns of that', async () => {
    const { a, b } = await pair()
    const { client, warnings } = watchedClient()
    const operator = new Fleet({ client, name: 'wallets' })
    await carryOut(operator.move(alice, { to: 'b' }), 20_000)
    expect(await owners(a)).toEqual(['b', 'a', 'b', 'a'])
    expect(await clock.settle(operator.describe(alice))).toMatchObject({ owner: 'b', reason: 'operator' })
    expect(await clock.settle(add(b, alice, 1))).toBe(102)
    await carryOut(operator.move(alice, { to: 'b' }))
    await carryOut(operator.move('/@state/0', { to: 'a' }), 20_000)
    expect(await ownerOf(operator)).toBe('a')
    expect(warnings).toEqual([expect.stringContaining(`'${alice}' belongs to the partition 0, so all entities`)])
    expect([a.warnings, b.warnings]).toEqual([[], []])
  })

  test('without a target goes to the member with the fewest partitions', async () => {
    const { a, operator } = await pair()
    await member('c')
    await clock.advance(2_000)
    expect(await owners(a)).toEqual(['a', 'a', 'b', 'c'])
    await carryOut(operator.move('/@state/2'), 5_000)
    expect(await ownerOf(operator, '/@state/2')).toBe('c')
  })

  test('without a target passes over a member whose lease has run out', async () => {
    await member('a', { client: { leaseMs: 120_000 } })
    const link = cluster.link()
    await member('b', { client: { kafka: link, leaseMs: 6_000 } })
    await clock.advance(2_000)
    link.cut()
    // Nobody evicts it.
    cluster.rule({ api: 'InitProducerId', times: always }, { do: 'drop' })
    await clock.advance(8_000)
    const operator = operatorOf('wallets')
    expect(await membersOf(operator)).toMatchObject([{ state: 'live' }, { memberId: 'b' }])
    expect(await failure(operator.move(alice))).toMatchObject({ code: 'CONFIG', option: 'to' })
  })

  test('is refused for a member that takes no partitions, and for a partition without an owner', async () => {
    await joined('old', { fleet: { durable: undefined } })
    await member('a')
    await clock.advance(1_000)
    const operator = operatorOf('wallets')
    const refusal = (words: string) => ({ code: 'CONFIG', message: expect.stringContaining(words) })
    expect(await failure(operator.move(alice, { to: 'old' }))).toMatchObject(refusal("'old' takes no partitions"))
    expect(await failure(operator.move(alice))).toMatchObject(refusal('No other member can take'))
    expect(await failure(operator.move('/@state/4', { to: 'a' }))).toMatchObject(refusal('has no owner'))
  })
})

describe('a forced move', () => {
  test('does not wait for its target to read ahead', async () => {
    const { operator } = await pair()
    stallReadAhead()
    await carryOut(operator.move(alice, { force: true }), 4_000)
    expect(await ownerOf(operator)).toBe('a')
    await clock.advance(1_500)
    expect(await ownerOf(operator)).toBe('b')
  })

  test('without another member ends the handles, and begins a new term here', async () => {
    const a = await member('a', { fleet: { finish: never } })
    await clock.settle(add(a, alice, 1))
    const before = await wallet(a, alice)
    await carryOut(operatorOf('wallets').move(alice, { force: true }), 6_000)
    expect(await failure(before.update(() => undefined))).toMatchObject({ code: 'CLOSED' })
    expect((await wallet(a, alice)).term).toBeGreaterThan(before.term)
    expect(await clock.settle(add(a, alice, 1))).toBe(102)
  })

  /** Forces the move of alice's partition, calls `begin` just before that takes effect, and waits for the row. */
  async function forceDuring<T>({ a, operator }: { a: Pod; operator: Fleet }, begin: () => Promise<T>): Promise<T> {
    const stall = stallReadAhead()
    await carryOut(operator.move(alice, { to: 'b', force: true }), 4_500)
    const outcome = begin()
    let isSettled = false
    void Promise.allSettled([outcome]).then(() => {
      isSettled = true
    })
    await clock.advance(1_500)
    expect(isSettled).toBe(false)
    expect(await ownerOf(operator)).toBe('a')
    expect(await failure(a.fleet.open(namesIn(0, 2)[1] ?? ''))).toMatchObject({ code: 'NOT_OWNER', reason: 'moving' })
    stall.remove()
    await until(() => isSettled)
    await clock.advance(500)
    expect(await ownerOf(operator)).toBe('b')
    return await outcome
  }

  test('awaits a write in flight before the row', async () => {
    const fleet = await pair()
    const balance = await forceDuring(fleet, () => {
      cluster.rule(
        { when: ({ request }) => request.api === 'Produce' && request.topics[0]?.topic === stateTopic },
        { do: 'delay', ms: 4_000 },
      )
      return add(fleet.a, alice, 1)
    })
    expect([balance, await clock.settle(add(fleet.b, alice, 1))]).toEqual([102, 103])
  })

  test('awaits an erasure that has not begun to write before the row', async () => {
    const fleet = await pair({ cacheBytes: 0 })
    await forceDuring(fleet, () => {
      const slow = delayLoads(4_000)
      void slow.hit().then(slow.remove)
      return fleet.a.fleet.forget(alice)
    })
    expect((await stored()).has(alice)).toBe(false)
    expect(await clock.settle(add(fleet.b, alice, 1))).toBe(101)
  })
})

test('partitions follow a weight', async () => {
  const { a, operator } = await pair()
  await carryOut(operator.setWeight('b', 3), 2_000)
  expect(await owners(a)).toEqual(['a', 'b', 'b', 'b'])
})

describe('a drain', () => {
  test('gives all partitions away, and its cancellation brings the share back', async () => {
    const { a, b, operator } = await pair()
    await carryOut(operator.drain('a'), 2_000)
    expect(await membersOf(operator)).toMatchObject([{ state: 'draining', owned: 0 }, { partitions: 4 }])
    expect(await clock.settle(add(b, alice, 1))).toBe(102)
    await carryOut(operator.cancelDrain('a'), 2_000)
    expect(await owners(a)).toEqual(['b', 'b', 'a', 'a'])
  })

  test('for good ends the membership', async () => {
    const { a, b, operator } = await pair()
    await carryOut(operator.drain('a', { forGood: true }), 3_000)
    expect(await membersOf(operator)).toMatchObject([{ state: 'gone' }, { partitions: 4 }])
    expect(await failure(a.fleet.open(alice))).toMatchObject({ code: 'NOT_OWNER', owner: 'b' })
    expect(await clock.settle(add(b, alice, 1))).toBe(102)
  })

  test('of the last member leaves the partitions unserved, and says so', async () => {
    const a = await member('a')
    await clock.settle(add(a, alice, 1))
    const { client, warnings } = watchedClient()
    const operator = new Fleet({ client, name: 'wallets' })
    await carryOut(operator.drain('a', { keepServing: false }), 2_000)
    expect(warnings).toEqual([expect.stringContaining('No other member can take the partitions')])
    expect(operator.health().problem).toMatch('Nobody serves the partitions')
    expect(await clock.settle(operator.describe(alice))).toEqual({ entity: alice, partition: 0, state: 'vacant' })
    await carryOut(operator.cancelDrain('a'))
    expect(await clock.settle(add(a, alice, 1))).toBe(102)
  })

  test('with keepServing waits for a member that takes partitions', async () => {
    await joined('old', { fleet: { durable: undefined } })
    const a = await member('a')
    const operator = operatorOf('wallets')
    await carryOut(operator.drain('a', { keepServing: true }), 7_000)
    const blocked = 'no other member can take the partitions; start one'
    expect((await membersOf(operator))[0]).toMatchObject({ state: 'live', partitions: 4, blocked })
    expect(await clock.settle(add(a, alice, 1))).toBe(101)
    await member('b')
    await clock.advance(3_000)
    expect(await owners(a)).toEqual(['b', 'b', 'b', 'b'])
  })

  test('is blocked while the next owner reads', async () => {
    const { operator } = await pair()
    stallReadAhead()
    await carryOut(operator.drain('a'), 4_000)
    expect((await membersOf(operator))[0]?.blocked).toBeUndefined()
    await clock.advance(3_000)
    expect((await membersOf(operator))[0]?.blocked).toBe("'/@state/0': its next owner is still reading its state")
    await clock.advance(30_000)
    expect((await membersOf(operator))[0]).toMatchObject({ partitions: 0 })
    expect((await membersOf(operator))[0]?.blocked).toBeUndefined()
  })

  test('is blocked by an erasure that waits for Kafka', async () => {
    const { a, operator } = await pair({ cacheBytes: 0 })
    delayLoads(60_000)
    const forgotten = a.fleet.forget(alice).catch((error: unknown) => error)
    await clock.advance(100)
    await carryOut(operator.drain('a'), 7_000)
    expect((await membersOf(operator))[0]?.blocked).toBe("'/@state/0': a write to Kafka is not committed")
    expect(await clock.settle(forgotten)).toMatchObject({ code: 'TRANSPORT' })
    await clock.advance(2_000)
    expect(await owners(a)).toEqual(['b', 'b', 'b', 'b'])
  })
})

test('plan, leftovers and prune leave a running fleet alone', async () => {
  const { a, b, operator } = await pair()
  await carryOut(operator.move(alice, { to: 'b' }), 3_000)
  const before = await clock.settle(a.fleet.entities())
  expect(await clock.settle(operator.plan())).toEqual([])
  expect(await clock.settle(operator.prune({ notes: true }))).toEqual([])
  await clock.advance(3_000)
  expect(await clock.settle(operator.leftovers())).toEqual([])
  expect((await clock.settle(a.fleet.entities())).entities).toMatchObject(before.entities.map(({ term }) => ({ term })))
  expect(await clock.settle(add(b, alice, 1))).toBe(102)
})

test('prune of a dead fleet keeps its state, and terms go on rising', async () => {
  const link = cluster.link()
  const a = await member('a', { client: { kafka: link, leaseMs: 6_000 } })
  await clock.settle(add(a, alice, 1))
  const { term } = await wallet(a, alice)
  link.cut()
  await clock.advance(10_000)
  expect(await clock.settle(operatorOf('wallets').prune())).toEqual([
    { kind: 'member', name: 'a' },
    ...[0, 1, 2, 3].map((partition) => ({ kind: 'entity', name: `/@state/${partition}` })),
  ])
  const b = await member('b')
  expect(await clock.settle(add(b, alice, 1))).toBe(102)
  expect((await wallet(b, alice)).term).toBeGreaterThan(term)
})
