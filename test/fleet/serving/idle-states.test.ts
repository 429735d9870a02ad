/** The budget for the state that idle entities keep in memory. */
import { afterEach, expect, test, vi } from 'vitest'
import { MemberStorage } from '../../../src/fleet/durable/member-storage.js'
import type { Ownership, Updatable } from '../../../src/fleet/index.js'
import { IdleStateCache } from '../../../src/fleet/serving/idle-state-cache.js'
import { clock, useCluster } from '../../support/memory.js'
import { joined, type Pod, type Wallet } from '../durable/wallets.js'
import { add } from '../partitions/pods.js'

useCluster()
afterEach(() => void vi.restoreAllMocks())

const mebibyte = 1024 * 1024
/** Their states of 900 kB exceed the budget of 64 MiB. */
const names = Array.from({ length: 80 }, (_, index) => `e${index}`)
const large = 'x'.repeat(900_000)

function enlarge(state: Wallet): void {
  state.more = large
}

async function loadsOf(a: Pod, name: string): Promise<number> {
  const load = vi.spyOn(MemberStorage.prototype, 'load')
  load.mockClear()
  expect(await clock.settle(add(a, name, 1))).toBe(101)
  return load.mock.calls.length
}

test.each([
  { placement: 'partition', hasHooks: false },
  { placement: 'partition', hasHooks: true },
  { placement: 'here', hasHooks: true },
] as const)('the entities that were idle longest drop their state, and stay started: %o', async (setting) => {
  const finish = vi.fn()
  const a = await joined('a', { fleet: { placement: setting.placement, ...(setting.hasHooks && { finish }) } })
  for (const name of names) {
    await using entity = await clock.settle(a.fleet.open(name))
    await clock.settle(entity.update(enlarge))
  }
  expect([await loadsOf(a, 'e79'), await loadsOf(a, 'e0')]).toEqual([0, 1])
  expect(finish).not.toHaveBeenCalled()
})

test('an entity that has dropped its id records still knows its ids', async () => {
  const a = await joined('a', { fleet: { placement: 'partition' } })
  const change = vi.fn(() => large)
  const update = async (name: string): Promise<number> => {
    await using entity = await a.fleet.open(name)
    return (await entity.update(change, { id: 'once' })).length
  }
  for (const name of names) await clock.settle(update(name))
  await clock.advance(1_100)
  expect(await loadsOf(a, 'e0')).toBe(1)
  expect(await clock.settle(update('e1'))).toBe(large.length)
  expect(change).toHaveBeenCalledTimes(names.length)
})

test('state that the handle of `start` loads for an idle entity counts', async () => {
  const owned: (Ownership & Updatable<Wallet>)[] = []
  const a = await joined('a', { fleet: { start: (entity) => void owned.push(entity) } })
  for (const name of names) await (await clock.settle(a.fleet.open(name))).close()
  for (const entity of owned) await clock.settle(entity.update(enlarge))
  expect([await loadsOf(a, 'e79'), await loadsOf(a, 'e0')]).toEqual([0, 1])
})

test('a busy entity keeps its id records between requests, however large they are', async () => {
  const states = new IdleStateCache(clock, 0)
  const busy = { heldBytes: 100 * mebibyte, hasIdRecords: true, dropState: vi.fn(() => true) }
  for (let request = 0; request < 10; request++) {
    states.add(busy)
    await clock.advance(500)
  }
  expect(busy.dropState).not.toHaveBeenCalled()
  await clock.advance(600)
  expect(busy.dropState).toHaveBeenCalledOnce()
})

test('the budget is a quarter of a large cacheBytes, and passes over state that is being written', () => {
  const states = new IdleStateCache(clock, 1024 * mebibyte)
  const holders = [false, true, true].map((isAtRest) => ({
    heldBytes: 100 * mebibyte,
    hasIdRecords: false,
    dropState: vi.fn(() => isAtRest),
  }))
  for (const holder of holders) states.add(holder)
  expect(holders.map(({ dropState }) => dropState.mock.results.map(({ value }) => value))).toEqual([
    [false],
    [true],
    [],
  ])
})
