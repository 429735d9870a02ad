/** Drains and decommissions, on the cluster in memory. */
import { describe, expect, test } from 'vitest'
import type { Fleet } from '../../../src/fleet/index.js'
import { isCoordinationError } from '../../../src/index.js'
import { clock, cluster, failure, pause, record, useCluster, withOrders } from '../../support/memory.js'
import type { Process } from '../members.js'
import { join, leaveInDoubt, open, use } from '../members.js'
import { carryOut, membersOf, never, operatorOf, standingRequests } from './operator.js'

useCluster(withOrders)

const barred = { code: 'DECOMMISSIONED', member: 'one' }

describe('a drain', () => {
  test('hands everything off with its note, and ends with the session', async () => {
    const one = await join('one', { finish: ({ name }) => `of ${name}` })
    await (await use(one, 3))[0]?.close()
    const [two, operator] = [await join('two'), operatorOf()]
    await carryOut(operator.drain('one'))
    expect(two.starts.map(({ last }) => last?.note).sort()).toEqual(['of t0', 'of t1', 'of t2'])
    expect(await membersOf(operator)).toMatchObject([{ state: 'draining', owned: 0 }, { owned: 3 }])
    expect(one.fleet.health()).toMatchObject({ isReady: false, isHealthy: true })
    expect(await failure(one.fleet.open('new'))).toMatchObject({ code: 'NOT_OWNER', owner: 'two' })
    const restarted = await join('one')
    await clock.advance(2_000)
    expect(restarted.fleet.health().isReady).toBe(true)
    expect(standingRequests()).toEqual(['drain'])
    await carryOut(restarted.fleet.leave())
    expect(standingRequests()).toEqual([])
  })

  test.each([false, true])('that is taken back leaves the rest in place (for good: %s)', async (forGood) => {
    const one = await join('one', { finish: () => pause(1_000) })
    for (const handle of await use(one, 80)) await handle.close()
    const [two, operator] = [await join('two'), operatorOf()]
    await carryOut(operator.drain('one', { forGood }))
    expect(one.finishes).toHaveLength(16)
    await carryOut(operator.cancelDrain('one'), 8_000)
    expect(two.starts.length).toBeLessThan(20)
    expect(one.finishes).toHaveLength(two.starts.length)
    await (await open(one, 't79')).close()
    expect(one.starts).toHaveLength(80)
    expect(one.fleet.health().isReady).toBe(true)
    await carryOut(operator.drain('one'), 6_000)
    expect(two.starts).toHaveLength(80)
  })

  test('gives an open handle 30 s, and names it meanwhile', async () => {
    const handle = await open(await join('one'))
    const [two, operator] = [await join('two'), operatorOf()]
    await carryOut(operator.drain('one'), 29_000)
    await clock.settle(handle.send(record('in time')))
    expect((await membersOf(operator))[0]?.blocked).toBe("'acme': a handle is still open")
    await clock.advance(3_000)
    expect(await failure(handle.send(record('late')))).toMatchObject({ code: 'CLOSED' })
    expect(two.starts).toHaveLength(1)
    expect((await membersOf(operator))[0]?.blocked).toBeUndefined()
  })

  test.each([2_000, 90_000])('gives an open handle a drainGraceMs of %i', async (drainGraceMs) => {
    const handle = await open(await join('one', { drainGraceMs }))
    const [two, operator] = [await join('two'), operatorOf()]
    await carryOut(operator.drain('one'), drainGraceMs - 1_000)
    await clock.settle(handle.send(record('in time')))
    await clock.advance(3_000)
    expect(await failure(handle.send(record('late')))).toMatchObject({ code: 'CLOSED' })
    expect(two.starts).toHaveLength(1)
  })

  test('waits while the others are saturated', async () => {
    const one = await join('one')
    const [handle] = await use(one, 1)
    await join('two', { load: () => 1 })
    await clock.advance(60_000)
    const operator = operatorOf()
    await carryOut(operator.drain('one'), 3_000)
    expect((await membersOf(operator))[0]?.blocked).toMatch('saturated')
    expect(handle?.signal.aborted).toBe(false)
    const three = await join('three')
    await clock.advance(2_000)
    expect(three.starts).toHaveLength(1)
  })

  test('names a hanging finish, and not the saturation, once no entity waits for room', async () => {
    let load = 0
    const one = await join('one', { finish: never })
    await use(one, 1)
    await join('two', { load: () => load })
    await carryOut(one.fleet.drain('one'))
    load = 1
    await clock.advance(60_000)
    expect((await membersOf(one.fleet))[0]?.blocked).toBe("'t0': `finish` has not succeeded")
  })

  test('names a finish that still hangs after the lease had expired', async () => {
    const link = cluster.link()
    await use(await join('one', { finish: never }, link), 1)
    const operator = operatorOf()
    await carryOut(operator.drain('one', { keepServing: false }), 7_000)
    link.silence()
    await clock.advance(40_000)
    expect((await membersOf(operator))[0]).not.toHaveProperty('blocked')
    link.heal()
    await clock.advance(30_000)
    expect(await membersOf(operator)).toMatchObject([{ owned: 1, blocked: "'t0': `finish` has not succeeded" }])
    await carryOut(operator.move('t0', { force: true }), 8_000)
    expect(await membersOf(operator)).toMatchObject([{ owned: 0 }])
  })

  test('of the last member releases, and can be taken back afterwards', async () => {
    const one = await join('one', { finish: () => 'saved' })
    await use(one, 1)
    await carryOut(one.fleet.drain('one', { keepServing: false }))
    expect(await failure(one.fleet.open('t0'))).toMatchObject({ reason: 'full' })
    await carryOut(one.fleet.cancelDrain('one'))
    await open(one, 't0')
    expect(one.starts[1]?.last?.note).toBe('saved')
  })

  test('is taken over by leave, which nobody can cancel and which names what hangs', async () => {
    const one = await join('one', { finish: ({ name }) => (name === 't0' ? never() : undefined) })
    await use(one, 1)
    await open(one)
    const [two, operator] = [await join('two'), operatorOf()]
    await carryOut(operator.drain('one', { keepServing: false }))
    const leaving = one.fleet.leave()
    await carryOut(operator.cancelDrain('one'), 7_000)
    expect(two.starts).toMatchObject([{ name: 'acme' }])
    expect((await membersOf(operator))[0]).toMatchObject({
      state: 'draining',
      blocked: "'t0': `finish` has not succeeded",
    })
    await clock.settle(leaving)
  })
})

describe('a decommission', () => {
  test('drains, sends callers on, and bars the id', async () => {
    const one = await join('one')
    await use(one, 3)
    const [two, operator] = [await join('two'), operatorOf()]
    await carryOut(operator.drain('one', { forGood: true, keepServing: false }), 2_000)
    expect(two.starts.map(({ last }) => last?.isClean)).toEqual([true, true, true])
    for (const name of ['t0', 'new']) expect(await failure(one.fleet.open(name))).toMatchObject({ owner: 'two' })
    expect(one.fleet.health()).toMatchObject({ isReady: false, problem: expect.stringMatching('decommissioned') })
    await carryOut(one.client.close())
    expect(await membersOf(operator)).toMatchObject([{ state: 'gone' }, { owned: 3 }])
    expect(standingRequests()).toEqual([])
    expect(await failure(operator.cancelDrain('one'))).toMatchObject(barred)
    await expect(join('one')).rejects.toMatchObject(barred)
    expect(one.warnings).toEqual([])
  })

  test.each(['drop', 'dropAnswer'] as const)('ends after a %s of its last commit', async (fault) => {
    const one = await join('one')
    await carryOut(one.fleet.drain('one', { keepServing: false }))
    leaveInDoubt(fault, 'one')
    await carryOut(one.fleet.drain('one', { forGood: true, keepServing: false }), 20_000)
    expect(await membersOf(operatorOf())).toMatchObject([{ state: 'gone' }])
    expect(await failure(one.fleet.join())).toMatchObject(barred)
  })

  test.each(['is evicted later', 'was evicted', 'restarts'])('holds for a dead member that %s', async (fate) => {
    const link = cluster.link()
    await open(await join('one', {}, link))
    const [two, operator] = [await join('two'), operatorOf()]
    link.silence()
    if (fate === 'was evicted') await clock.advance(45_000)
    await carryOut(
      operator.drain('one', { forGood: true, keepServing: false }),
      fate === 'is evicted later' ? 45_000 : 0,
    )
    if (fate === 'restarts') await expect(join('one')).rejects.toMatchObject(barred)
    expect((await membersOf(operator))[0]).toMatchObject({ memberId: 'one', state: 'gone' })
    await open(two)
    link.heal()
    await clock.advance(20_000)
    await expect(join('one')).rejects.toMatchObject(barred)
    expect(standingRequests()).toEqual([])
  })

  /** Begins the decommission of a new member for each ms of its course, and calls `race` at that ms. */
  async function atEachMoment(race: (member: Process, id: string, operator: Fleet) => Promise<void>): Promise<void> {
    const operator = operatorOf()
    for (let ms = 0; ms < 20; ms++) {
      const id = `at-${ms}`
      const member = await join(id)
      await carryOut(operator.setWeight(id, 2))
      await carryOut(operator.drain(id, { forGood: true, keepServing: false }), ms)
      await race(member, id, operator)
      await carryOut(member.client.close())
    }
  }

  test('is taken back exactly if the cancellation succeeds', async () => {
    const outcomes = new Set<string>()
    await atEachMoment(async (_, id, operator) => {
      const error = await failure(operator.cancelDrain(id))
      await clock.advance(500)
      const status = (await membersOf(operator)).find(({ memberId }) => memberId === id)
      outcomes.add(`${isCoordinationError(error) ? error.code : 'cancelled'}: ${status?.state}`)
    })
    expect([...outcomes]).toEqual(['cancelled: live', 'DECOMMISSIONED: gone'])
  })

  test.each(['leaves', 'restarts'])('holds whenever the member %s', async (fate) => {
    await atEachMoment(async ({ fleet }, id) => {
      if (fate === 'leaves') await carryOut(fleet.leave())
      await expect(join(id)).rejects.toMatchObject({ code: 'DECOMMISSIONED' })
    })
    expect(standingRequests()).toEqual([])
  })

  test('holds for a member that leaves half-way', async () => {
    const one = await join('one')
    await open(one)
    await carryOut(one.fleet.drain('one', { forGood: true, keepServing: false }))
    await carryOut(one.fleet.leave())
    expect(await failure(one.fleet.join())).toMatchObject(barred)
  })
})
