/** A call sees what another client has finished, although Kafka writes the marker of a commit after acknowledging it. */

import { expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { LeaseStore } from '../../src/leases/store.js'
import { clock, freshCluster, newClient, record } from '../support/memory.js'

const seeds = [1, 2, 3, 4]

function clientsWithLateMarkers(seed: number, longestMs: number) {
  freshCluster({
    seed,
    topics: ['orders'],
    timings: { markerMs: () => clock.random() ** 3 * longestMs, completeMs: () => clock.random() * 5 },
  })
  return [newClient({ memberId: 'a' }), newClient({ memberId: 'b' }), newClient({ memberId: 'c' })] as const
}

test.each(seeds)('clients that take a role in turn all get it (seed %d)', async (seed) => {
  const clients = clientsWithLateMarkers(seed, 2_000)
  for (const client of [...clients, ...clients, ...clients]) {
    const leadership = await clock.settle(client.tryAcquire('lock'))
    expect(leadership && (await clock.settle(leadership.resign()))).toBe('resigned')
  }
})

test.each(seeds)('describe, roles and history see each acquisition and resignation (seed %d)', async (seed) => {
  const [a, b] = clientsWithLateMarkers(seed, 2_000)
  const seen = () => clock.settle(Promise.all([b.describe('lock'), b.roles(), b.history('lock')]))
  for (let round = 1; round <= 5; round++) {
    const leadership = await clock.settle(a.acquire('lock'))
    const { term } = leadership
    expect(await seen()).toMatchObject([{ term }, [{ term }], { length: round }])
    await clock.settle(leadership.resign())
    expect(await seen()).toMatchObject([{ state: 'vacant' }, [], { length: round }])
  }
})

test.each(seeds)('notes, leases and owners are the newest (seed %d)', async (seed) => {
  const [a, b] = clientsWithLateMarkers(seed, 900)
  const [member, observer] = [new Fleet({ client: a, name: 'f' }), new Fleet({ client: b, name: 'f' })]
  expect(await clock.settle(observer.members())).toEqual([])
  await clock.settle(member.join())
  expect(await clock.settle(observer.members())).toMatchObject([{ memberId: 'a' }])
  const [holder, reader] = [new LeaseStore({ client: a }), new LeaseStore({ client: b })]
  const leadership = await clock.settle(a.acquire('lock'))
  for (const note of ['1', '2', '3']) {
    await clock.settle(leadership.send(record(note), { note }))
    expect(await clock.settle(b.describe('lock', { notes: true }))).toMatchObject({ note: { text: note } })
    await clock.settle(member.open('e').then((entity) => entity.close()))
    expect((await clock.settle(observer.describe('e'))).owner).toBe('a')
    await clock.settle(member.forget('e'))
    expect((await clock.settle(observer.entities())).total).toBe(0)
    await clock.settle(holder.acquire('g', 0, 'a', 60_000))
    expect(await clock.settle(reader.owners('g'))).toHaveLength(1)
    await clock.settle(holder.release('g', 0, 'a'))
    expect(await clock.settle(reader.owners('g'))).toEqual([])
  }
})

test('a role is as busy for its own client as for another, until a resignation has begun', async () => {
  const [a] = clientsWithLateMarkers(1, 10)
  const [first, second] = await clock.settle(Promise.all([a.tryAcquire('lock'), a.tryAcquire('lock')]))
  await clock.settle(Promise.resolve(first?.note('kept')))
  expect([second, await clock.settle(a.forget('lock'))]).toEqual([undefined, 'not-free'])
  void first?.resign()
  void (await clock.settle(a.acquire('lock'))).resign()
  expect(await clock.settle(a.tryAcquire('lock'))).toBeDefined()
})
