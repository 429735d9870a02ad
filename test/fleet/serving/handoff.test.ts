/** Entities that go from one member to another, on the cluster in memory. */
import { describe, expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { logSourceOf } from '../../../src/fleet/log/log-source.js'
import { fleetSettingsOf } from '../../../src/fleet/options.js'
import { Participation } from '../../../src/fleet/participation.js'
import type { ClaimedEntities } from '../../../src/fleet/serving/claimed-entities.js'
import { parseEntityName } from '../../../src/format/fleet/names.js'
import { parseMemberId } from '../../../src/format/names.js'
import { rolePartition } from '../../../src/format/partition.js'
import {
  clock,
  cluster,
  failure,
  newClient,
  pause,
  record,
  useCluster,
  values,
  withOrders,
} from '../../support/memory.js'
import { fleet } from '../fleet-member.js'
import { join, leaveInDoubt, open, use } from '../members.js'

useCluster(withOrders)

test('a leave that runs out of time writes the note of every finish that returned, and begins no other', async () => {
  const returned: string[] = []
  const one = await join('one', {
    finish: async ({ name }) => {
      await pause(300)
      returned.push(name)
      return 'saved'
    },
  })
  for (const handle of await use(one, 200)) await handle.close()
  await clock.settle(one.fleet.leave({ timeoutMs: 3_000 }), { withinMs: 3_000 })
  const two = await join('two')
  await use(two, 200)
  expect(returned).toHaveLength(7 * 16)
  expect(one.finishes).toEqual(returned)
  expect(two.starts.filter(({ last }) => last?.note === 'saved').map(({ name }) => name)).toEqual(returned)
})

const saved = { memberId: 'one', isClean: true, note: 'saved' }
const commits = (): number =>
  cluster.batches('__coordination_fleet', rolePartition(fleet, 16)).filter(({ control }) => control === 'commit').length

describe('a member that leaves', () => {
  test('spreads 1,000 entities over the others in one transaction', async () => {
    const one = await join('one')
    await use(one, 1_000)
    expect(commits(), 'the join and the claims').toBe(2)
    const others = [await join('two'), await join('three')]
    const before = commits()
    await clock.settle(one.fleet.leave())
    expect(commits() - before, 'draining, the handoff, the removal').toBe(3)
    expect(others.map(({ starts }) => starts.length)).toEqual([500, 500])
  })

  test('finishes 16 at a time, serves the rest while they wait, and the target starts 16 at a time', async () => {
    const one = await join('one', { finish: () => pause(200) })
    const handles = await use(one, 40)
    const two = await join('two', { start: () => pause(2_000).then(() => ({ owner: 'two' })) })
    const leaving = one.fleet.leave()
    await clock.advance(100)
    expect(one.finishes).toHaveLength(16)
    expect(handles.at(-1)?.signal.aborted).toBe(false)
    await clock.settle(leaving)
    expect(two.starts).toHaveLength(16)
    const asked = two.fleet.open('t39')
    await clock.advance(1)
    expect(two.starts.at(-1)?.name, 'a caller does not wait in line').toBe('t39')
    await clock.advance(5_000)
    await asked
    expect(two.starts).toHaveLength(40)
  })

  test('passes on the notes of entities that still waited for their start', async () => {
    const one = await join('one', { finish: () => 'saved' })
    await use(one, 40)
    const two = await join('two', { start: () => new Promise(() => undefined) })
    await clock.settle(one.fleet.leave())
    await clock.settle(two.fleet.leave({ timeoutMs: 1_000 }))
    const three = await join('three')
    await open(three, 't39')
    expect(three.starts).toEqual([{ name: 't39', last: saved }])
  })

  test('is not held up by 16 calls of `finish` that hang', async () => {
    let calls = 0
    const one = await join('one', { finish: () => (calls++ < 16 ? new Promise<void>(() => undefined) : undefined) })
    await use(one, 20)
    const two = await join('two')
    await clock.settle(one.fleet.leave())
    expect(two.starts).toHaveLength(4)
  })

  test.each(['Produce', 'EndTxn'] as const)(
    'loses no note to a target that leaves during the %s of the handoff',
    async (api) => {
      const one = await join('one', { finish: () => 'saved' })
      await use(one, 1)
      const two = await join('two')
      const slow = cluster.rule({ api, skip: 1 }, { do: 'delay', ms: 500 })
      await clock.settle(Promise.all([one.fleet.leave(), slow.hit().then(() => two.fleet.leave())]))
      const three = await join('three')
      await open(three, 't0')
      expect(two.starts).toEqual([])
      expect(three.starts).toEqual([{ name: 't0', last: saved }])
    },
  )

  test.each([
    [100, 99, 120],
    [3_000, 249, 251],
  ])('whose draining row takes %i ms serves at %i ms, and has stopped at %i ms', async (ms, servesAt, stoppedAt) => {
    const one = await join('one')
    await use(one, 1)
    cluster.rule({ api: 'EndTxn' }, { do: 'delay', ms })
    const leaving = one.fleet.leave()
    await clock.advance(servesAt)
    expect(one.finishes).toEqual([])
    await (await one.fleet.open('t0')).close()
    await clock.advance(stoppedAt - servesAt)
    expect(one.finishes).toEqual(['t0'])
    await clock.settle(leaving)
  })

  test('hands an idle entity off if a caller comes during its `finish`, which saves the claim', async () => {
    const one = await join('one', { finish: () => pause(200) })
    for (const handle of await use(one, 2)) await handle.close()
    const two = await join('two')
    const leaving = one.fleet.leave()
    await clock.advance(100)
    expect(await failure(one.fleet.open('t1'))).toMatchObject({ code: 'NOT_OWNER', owner: 'two' })
    await clock.settle(leaving)
    expect(two.starts.map(({ name }) => name)).toEqual(['t1'])
  })

  test('claims nothing more, and names another member', async () => {
    const one = await join('one', { placement: 'here' })
    await join('two')
    await open(one)
    const leaving = one.fleet.leave()
    await clock.advance(1)
    expect(await failure(one.fleet.open('new'))).toMatchObject({ code: 'NOT_OWNER', owner: 'two' })
    await clock.settle(leaving)
    expect(one.starts).toHaveLength(1)
  })
})

test('a target whose `start` throws passes the note on, and is left out for a while', async () => {
  const one = await join('one', { finish: () => 'saved' })
  await use(one, 2)
  const two = await join('two', { placement: 'here', start: () => Promise.reject(new Error('no database')) })
  await clock.settle(one.fleet.leave())
  const three = await join('three')
  await open(three, 'makes it the fuller member')
  expect(await failure(two.fleet.open('t0'))).toMatchObject({ code: 'NOT_OWNER', owner: 'three' })
  await open(three, 't0')
  expect(three.starts.at(-1)).toEqual({ name: 't0', last: saved })
  expect(two.warnings).toContainEqual(expect.stringContaining('`start` failed'))
  await clock.advance(30_000)
  expect(String(await failure(two.fleet.open('t1')))).toBe('Error: no database')
})

describe('a handoff to a named member', () => {
  const acme = parseEntityName(fleet, 'acme')

  async function source() {
    const client = newClient({ memberId: 'one' })
    const lasts: unknown[] = []
    const settings = fleetSettingsOf({
      client,
      name: fleet,
      address: 'http://one:3000',
      start: (_, last) => void lasts.push(last),
      finish: () => 'saved',
    })
    const internals = internalsOf(client)
    const participation = new Participation(internals, settings, logSourceOf(internals.services, fleet))
    const { member, ...parts } = await clock.settle(participation.enter(undefined, true))
    const entities = parts.entities as ClaimedEntities<undefined>
    const handle = await clock.settle(Promise.resolve(entities.open(acme, {})))
    const handOff = (to: string, graceMs = 0): Promise<void> =>
      entities.handOff([{ entity: acme, to: () => parseMemberId(to) }], { reason: 'load', graceMs })
    return { entities, handle, lasts, handOff, row: () => member.log.view.entities.newest.get(acme)?.row }
  }

  test('lets handles write for the shortest grace that was given, and writes its reason', async () => {
    const { handle, handOff, row } = await source()
    const two = await join('two')
    void handOff('two', 30_000)
    await clock.advance(1_000)
    expect(handle.signal.reason).toMatchObject({ code: 'CLOSED' })
    await clock.settle(handle.send(record('in time')))
    void handOff('somebody else', 500)
    await clock.advance(600)
    expect(await failure(handle.send(record('late')))).toMatchObject({ code: 'CLOSED' })
    expect(values()).toEqual(['in time'])
    expect(row()).toMatchObject({ owner: { member: 'two' }, reason: 'load' })
    expect(two.starts).toEqual([{ name: 'acme', last: saved }])
  })

  test('gives handles to a request that was let in before', async () => {
    const { entities, handle, handOff } = await source()
    await join('two')
    const hold = await entities.hold(acme, undefined)
    await handle.close()
    void handOff('two', 5_000)
    await clock.advance(100)
    await (await entities.open(acme, {})).close()
    const later = Promise.resolve(entities.hold(acme, undefined))
    await hold.close()
    expect(await failure(later)).toMatchObject({ code: 'NOT_OWNER', owner: 'two' })
  })

  test('that has gone releases the entity with its note', async () => {
    const { handOff, row } = await source()
    await clock.settle(handOff('gone'))
    expect(row()).toMatchObject({ owner: undefined, note: 'saved', isClean: true })
  })

  test('that is aborted starts the entity here again, with its own note', async () => {
    const { handOff, lasts } = await source()
    const two = await join('two')
    cluster.rule({ api: 'Produce' }, { do: 'answer', errorCode: 87 })
    await clock.settle(handOff('two'))
    await clock.advance(10)
    expect(lasts).toEqual([undefined, saved])
    expect(two.starts).toEqual([])
  })

  test.each(['drop', 'dropAnswer'] as const)('is committed once after a commit that met a %s', async (fault) => {
    const { handOff, lasts } = await source()
    const two = await join('two')
    const before = commits()
    const doubt = leaveInDoubt(fault, 'one')
    await clock.settle(handOff('two'))
    await clock.advance(100)
    expect(doubt.treated).toHaveLength(1)
    expect(commits() - before).toBe(1)
    expect(lasts).toHaveLength(1)
    expect(two.starts).toEqual([{ name: 'acme', last: saved }])
  })
})
