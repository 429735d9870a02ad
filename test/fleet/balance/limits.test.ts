/** The options `cost`, `maxBytesPerSecond` and `maxHandles`, on a cluster in memory. */
import { expect, test } from 'vitest'
import { membersTable } from '../../../src/cli/output/fleet-text.js'
import { clock, failure, record, useCluster, withOrders } from '../../support/memory.js'
import type { Process } from '../members.js'
import { join, open, use } from '../members.js'

useCluster(withOrders)

const membersOf = ({ fleet }: Process) => clock.settle(fleet.members())

test('`cost` names the hottest entity, and that one moves', async () => {
  const a = await join('a', { load: () => 0.9, cost: (_, name) => (name === 't3' ? 4 : 1) })
  await use(a, 8)
  await clock.advance(61_000)
  expect(await membersOf(a)).toMatchObject([{ isStranded: true, hottest: 't3' }])
  const b = await join('b')
  await clock.advance(15_000)
  expect(b.starts).toMatchObject([{ name: 't3' }])
})

test.each<[string, () => unknown]>([
  ['throws', () => JSON.parse('{')],
  ['rejects', () => Promise.reject(new Error('no'))],
  ['is negative', () => -1],
  ['is infinite', () => Number.POSITIVE_INFINITY],
])('a `cost` that %s is logged once, and the member is still relieved', async (_, cost) => {
  const a = await join('a', { load: () => 1, cost: cost as () => number })
  await use(a, 4)
  const b = await join('b')
  await clock.advance(45_000)
  expect(a.warnings.filter((text) => text.includes('cost()'))).toHaveLength(1)
  expect(b.starts).not.toEqual([])
})

test('a member at `maxBytesPerSecond` is full, and gives the entity that sends most', async () => {
  const a = await join('a', { maxBytesPerSecond: 10_000 })
  const handles = await use(a, 4)
  const sendFor = async (seconds: number): Promise<void> => {
    for (let left = seconds; left > 0; left--) {
      const sends = handles.map((handle, index) => handle.send(record('x'.repeat(index === 2 ? 4_000 : 2_200))))
      await Promise.all([Promise.allSettled(sends), clock.advance(1_000)])
    }
  }
  await sendFor(41)
  expect(await membersOf(a)).toMatchObject([{ load: 1, isStranded: true, hottest: 't2' }])
  expect(await membersOf(a)).toMatchObject([{ isSaturated: true, bytesPerSecond: expect.closeTo(10_600, -3.5) }])
  expect(membersTable(await membersOf(a))).toMatch(/BYTES\/S.*\na .*100 %, saturated .* 1\d{4} /)
  const b = await join('b')
  await sendFor(15)
  expect(b.starts[0]).toMatchObject({ name: 't2' })
})

test('a member at `maxHandles` refuses more, until one is closed', async () => {
  const a = await join('a', { maxHandles: 3 })
  const opens = await clock.settle(Promise.allSettled(Array.from({ length: 5 }, () => a.fleet.open('acme'))))
  const handles = opens.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []))
  expect(handles).toHaveLength(3)
  for (const entity of ['acme', 'vacant']) {
    const message = expect.stringContaining('3 open handles')
    expect(await failure(a.fleet.open(entity))).toMatchObject({ code: 'NOT_OWNER', reason: 'full', message })
  }
  expect(a.starts).toHaveLength(1)
  await Promise.all([handles[0]?.close(), handles[0]?.close()])
  await open(a, 'vacant')
  expect(await failure(a.fleet.open('acme'))).toMatchObject({ reason: 'full' })
})

test('an exclusive handle replaces another at the limit, and a vacant entity is placed elsewhere', async () => {
  const a = await join('a', { maxHandles: 1, placement: 'here' })
  await join('b')
  const first = await clock.settle(a.fleet.open('acme', { exclusive: true }))
  await clock.settle(a.fleet.open('acme', { exclusive: true }))
  expect(first.signal.aborted).toBe(true)
  expect(await failure(a.fleet.open('vacant'))).toMatchObject({ reason: 'served', owner: 'b' })
})

test('handles count as load, and the entity with most of them moves', async () => {
  const a = await join('a', { maxHandles: 10 })
  await use(a, 7)
  for (let more = 0; more < 3; more++) await open(a, 't5')
  const b = await join('b')
  await clock.advance(6_000)
  expect((await membersOf(a))[0]).toMatchObject({ load: 1 })
  await clock.advance(45_000)
  expect(b.starts[0]).toMatchObject({ name: 't5' })
  expect((await membersOf(a))[0]?.load).toBeLessThan(0.7)
})

test.each([
  ['cost', 1],
  ['maxHandles', 0],
  ['maxHandles', '100'],
  ['maxBytesPerSecond', Number.NaN],
])('%s: %j is refused', async (option, value) => {
  await expect(join('a', { [option]: value })).rejects.toMatchObject({ code: 'CONFIG', option })
})
