/** A member that was handed more entities than it starts at a time, while the others have no term yet. */
import { expect, test } from 'vitest'
import { clock, pause, useCluster, withOrders } from '../../support/memory.js'
import { join, open, use } from '../members.js'

useCluster(withOrders)

const lastOne = { name: 't39', last: { memberId: 'one', isClean: true, note: 'saved' } }

async function handedTo(startMs: number) {
  const one = await join('one', { finish: () => 'saved' })
  await use(one, 40)
  const two = await join('two', { start: () => pause(startMs).then(() => ({ owner: 'two' })) })
  await clock.settle(one.fleet.leave())
  expect(two.starts).toHaveLength(16)
  return two
}

test('starts each entity once, though the first 16 hang and nobody asks', async () => {
  const two = await handedTo(3_600_000)
  await clock.advance(11_000)
  expect(two.starts.map(({ name }) => name)).toEqual(Array.from({ length: 40 }, (_, index) => `t${index}`))
})

test('gives a caller the term of the handoff, with its note', async () => {
  const two = await handedTo(2_000)
  await open(two, 't39')
  expect(two.starts[16]).toEqual(lastOne)
})

test.each([
  ['move', 't39'],
  ['drain', 'two'],
] as const)("follows an operator's %s without starting the entity", async (subcommand, name) => {
  const two = await handedTo(4_000)
  const three = await join('three')
  await clock.settle<unknown>(three.fleet[subcommand](name))
  await clock.advance(500)
  expect(three.starts).toContainEqual(lastOne)
  await clock.advance(20_000)
  expect(two.starts).not.toContainEqual(lastOne)
})
