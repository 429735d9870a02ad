/** An operator's request to forget an entity, and the write that ends the segment of an erasure. */
import { describe, expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { type AskedErasure, forgetOutcome, requestForget } from '../../../src/fleet/operate/forget.js'
import { parseEntityName, parseFleetName } from '../../../src/format/fleet/names.js'
import { rolePartition } from '../../../src/format/partition.js'
import { rounds } from '../../support/form.js'
import { clock, cluster, freshCluster, newClient, until, useCluster, values, withOrders } from '../../support/memory.js'
import { note, receiving, sender, statsOf } from '../messages/inboxes.js'
import { add, member, namesIn } from '../partitions/pods.js'
import { type PodOptions, stateTopic, stored } from './wallets.js'

useCluster(withOrders)

const [name = '', neighbour = ''] = namesIn(1, 2)
const fleet = parseFleetName('wallets')
const fleetTopic = '__coordination_fleet'
const never = () => new Promise<never>(() => undefined)

function ask(withMessages = false): Promise<AskedErasure> {
  const wanted = { entity: parseEntityName(fleet, name), withMessages }
  return clock.settle(requestForget(internalsOf(newClient()), fleet, wanted, {}))
}

const outcomeOf = (asked: AskedErasure) => clock.settle(forgetOutcome(newClient(), asked, new AbortController().signal))
const forget = async (withMessages = false) => await outcomeOf(await ask(withMessages))
const keysLeft = async () => [...(await stored()).keys()].filter((key) => key.endsWith(name))
const requests = () => cluster.committed(fleetTopic).filter(({ key }) => key?.[3] === 10)
const rolls = () => cluster.committed(stateTopic).filter(({ key }) => String(key) === '/segment')

describe.each(['partition', 'here'] as const)("with placement '%s'", (placement) => {
  const join = (id: string, options: PodOptions = {}) =>
    member(id, { ...options, fleet: { placement, ...options.fleet } })

  async function storeAndLeave(options?: PodOptions): Promise<void> {
    const first = await join('first', options)
    const ids = Array.from({ length: 40 }, (_, number) => String(number).padStart(36, '0'))
    await clock.settle(Promise.all([add(first, neighbour, 1), ...ids.map((id) => add(first, name, 1, id))]))
    await clock.settle(first.client.close())
    expect((await keysLeft()).length).toBeGreaterThan(1)
  }

  test('the owner erases an entity that is open, and the next update starts anew', async () => {
    const a = await join('a')
    await clock.settle(add(a, name, 5))
    const handle = await clock.settle(a.fleet.open(name))
    expect([await forget(), await keysLeft(), handle.signal.aborted]).toEqual(['erased', [], true])
    expect(await forget()).toBe('absent')
    expect(await clock.settle(add(a, name, 1))).toBe(101)
  })

  test.each<[string, PodOptions, string?]>([
    ['is unused', {}],
    ['has a newer shape', { migrations: [(old: object) => old] } as PodOptions],
    ['cannot be decoded', {}, '{'],
  ])('one of several members erases an entity that %s', async (_, options, value) => {
    await storeAndLeave(options)
    if (value !== undefined) {
      const headers = [['mandate-ids', Buffer.from(value)] as const]
      const record = { key: Buffer.from(name), value: Buffer.from(value), headers, timestamp: 0n }
      cluster.append(stateTopic, 1, { records: [record] })
    }
    const pods = [await join('a'), await join('b'), await join('c')]
    expect([await forget(), await keysLeft()]).toEqual(['erased', []])
    await clock.advance(3_000)
    expect((await stored()).has(neighbour)).toBe(true)
    expect(pods.flatMap(({ warnings }) => warnings)).toEqual([expect.stringContaining('as an operator has asked')])
  })

  test.each([
    ['hangs', never],
    ['fails', () => Promise.reject(new Error('Broken'))],
  ])('an entity whose start %s is erased', async (_, start) => {
    await storeAndLeave()
    const a = await join('a', { fleet: { start } })
    a.fleet.open(name).catch(() => undefined)
    await clock.advance(500)
    expect([await forget(), await keysLeft()]).toEqual(['erased', []])
  })

  test('a request that comes twice spares the next entity of the name, also on another member', async () => {
    const a = await join('a')
    await clock.settle(add(a, name, 5))
    await forget()
    await clock.settle(add(a, name, 1))
    await clock.settle(a.client.close())
    const b = await join('b')
    const handle = await clock.settle(b.fleet.open(name))
    const records = requests().map(({ key, value }) => ({ key, value, headers: [], timestamp: 0n }))
    cluster.append(fleetTopic, rolePartition(fleet, 16), { records })
    await clock.advance(5_000)
    expect(await clock.settle(handle.update(({ balance }) => balance))).toBe(101)
  })

  test.each([
    [30_000, false],
    [61_000, true],
  ])('with a member that starts %i ms after the request, the entity stays: %s', async (ms, stays) => {
    await storeAndLeave()
    expect(await ask()).toMatchObject({ hasMembers: false })
    await clock.advance(ms)
    await join('late')
    await clock.advance(40_000)
    expect((await stored()).has(name)).toBe(stays)
    expect(requests().at(-1)?.value).toBeNull()
  })

  test.each(['stays', 'is replaced'])(
    'an erasure is followed by one write to its partition, if its owner %s',
    async (fate) => {
      const a = await join('a')
      await clock.settle(add(a, name, 5))
      await clock.advance(720_000)
      expect(rolls()).toEqual([])
      await clock.settle(a.fleet.forget(name))
      if (fate !== 'stays') await clock.settle(a.client.close()).then(() => join('b'))
      await clock.advance(599_000)
      expect(rolls()).toEqual([])
      await clock.advance(400_000)
      expect(rolls()).toMatchObject([{ partition: 1, value: null }])
    },
  )
})

test('each way of erasing an entity without state ends the segment that holds its received messages', async () => {
  const a = await receiving('a', { receive: (_, body, turn) => (body === 'delete' ? turn.forget() : undefined) })
  const leader = await sender()
  const ways = [
    (entity: string) => a.fleet.forget(entity),
    (entity: string) => a.fleet.open(entity).then((handle) => handle.update((_, turn) => turn.forget())),
    (entity: string) => leader.send(a.fleet.message(entity, 'delete')),
  ]
  for (const [partition, erase] of ways.entries()) {
    const [entity = ''] = namesIn(partition, 1)
    await clock.settle(leader.send(a.fleet.message(entity, 'secret')))
    await clock.advance(1_000)
    expect((await stored()).has(entity)).toBe(false)
    await clock.settle<unknown>(erase(entity))
  }
  await clock.advance(800_000)
  expect(new Set(rolls().map(({ partition }) => partition))).toEqual(new Set([0, 1, 2]))
})

test.each(['fleet.forget', 'turn.forget', 'a request'])('%s deletes the error of a stuck named timer', async (way) => {
  const a = await receiving('a', { receive: () => expect.unreachable('secret') })
  const handle = await clock.settle(a.fleet.open(name))
  await clock.settle(handle.update((_, turn) => turn.setTimer('bill', 1, { afterMs: 10 })))
  await clock.advance(3_000)
  expect([...(await stored()).values()].join()).toContain('secret')
  if (way === 'a request') await forget()
  else await clock.settle(way === 'fleet.forget' ? a.fleet.forget(name) : handle.update((_, turn) => turn.forget()))
  await clock.advance(5_000)
  expect(await keysLeft()).toEqual([])
})

describe('pending messages', () => {
  test('stay without the flag, while named timers go', async () => {
    const a = await receiving('a')
    const handle = await clock.settle(a.fleet.open(name))
    await clock.settle(
      handle.update((_, turn) => {
        turn.setTimer('bill', 1, { afterMs: 60_000 })
        turn.send(a.fleet.message(name, 'later', { afterMs: 60_000 }))
      }),
    )
    expect([await forget(), await keysLeft()]).toEqual(['erased', [expect.stringMatching(/^\/m\//)]])
  })

  test.each([
    ['fails', () => Promise.reject(new Error('Broken'))],
    ['hangs', never],
  ])(
    'go with their attempts if receive %s, and none is received afterwards',
    async (_, misbehave) => {
      let isBroken = true
      const a = await receiving('a', {
        receive: (state, body, turn) => (isBroken ? misbehave() : note(state, body, turn)),
      })
      await clock.settle(add(a, name, 5))
      const bodies = Array.from({ length: rounds(2_500, 100_000) }, (_, number) => number)
      const other = a.fleet.message(`x/${name}`, 0, { afterMs: 3_600_000 })
      await clock.settle((await sender()).send([other, ...bodies.map((body) => a.fleet.message(name, body))]))
      await clock.advance(35_000)
      expect([...(await stored()).keys()]).toContainEqual(expect.stringMatching(/^\/a\//))
      expect(await forget(true)).toBe('erased')
      isBroken = false
      await clock.advance(1_000)
      expect([await keysLeft(), values()]).toEqual([[expect.stringContaining('/x/')], []])
      expect(statsOf(a)).toMatchObject({ pending: 1, stuck: 0 })
    },
    120_000,
  )

  test('go too if they are committed and their marker is late', async () => {
    let markerMs = 3
    freshCluster({ ...withOrders, timings: { markerMs: () => markerMs } })
    const a = await receiving('a')
    const leader = await sender()
    markerMs = 2_000
    await clock.settle(leader.send(a.fleet.message(name, 'late')))
    markerMs = 3
    await forget(true)
    await clock.advance(5_000)
    expect(await keysLeft()).toEqual([])
  })

  test('that are being received do not bring the entity back', async () => {
    const a = await receiving('a')
    const bodies = Array.from({ length: 4_500 }, (_, number) =>
      a.fleet.message(name, number, { afterMs: 1_000 + number }),
    )
    const leader = await sender()
    await clock.settle(leader.send(bodies))
    await until(() => values().length > 0)
    expect(await forget(true)).toBe('erased')
    await clock.advance(10_000)
    expect(await keysLeft()).toEqual([])
  })
})
