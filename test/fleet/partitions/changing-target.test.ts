/** Moves with a long read, whose target stalls, dies or is replaced in the plan. */
import { createServer } from 'node:http'
import { expect, test } from 'vitest'
import { gracefulShutdown } from '../../../src/index.js'
import { clock, durationOf, pause, until, useCluster, withDelays } from '../../support/memory.js'
import { SimulatedProcess } from '../../support/simulated-process.js'
import type { Pod } from '../durable/wallets.js'
import { add, member, nameIn, owners, partitions } from './pods.js'
import { SlowLink, storeRecords } from './slow-link.js'

useCluster(withDelays)

const leaseMs = 15_000
const timeoutMs = 600_000
const stalledMs = 100 * timeoutMs

async function reader(id: string, partitionMs: number) {
  const link = new SlowLink(80)
  const runtime = new SimulatedProcess(id, clock, { seed: 1, wallOffsetMs: 0 })
  const pod = await member(id, { cacheBytes: 0, client: { kafka: link, runtime, leaseMs } })
  // `join` reads partition 0, so a link that was slow from the start would delay it.
  link.partitionMs = partitionMs
  return { ...pod, link, runtime }
}

async function soleOwner() {
  const a = await reader('a', 0)
  storeRecords(partitions)
  await clock.advance(3_000)
  return a
}

/** Updates an entity of each partition on its owner, every 5 s. An update can wait for one Fetch of 5 s. */
async function expectPromptUpdates(pods: Readonly<Record<string, Pod>> & { b: Pod }, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second += 5) {
    await clock.advance(5_000)
    for (const [partition, owner = ''] of (await owners(pods.b)).entries()) {
      const update = add(pods[owner] ?? pods.b, nameIn(partition), 1).catch((error: unknown) =>
        expect(error).toMatchObject({ code: 'NOT_OWNER' }),
      )
      expect(await durationOf(update), `partition ${partition} on ${owner}`).toBeLessThan(8_000)
    }
  }
}

test('a target that stalls holds a leaver for 30 s after its last progress', async () => {
  const a = await soleOwner()
  const b = await reader('b', 40_000)
  const leaving = a.fleet.leave({ timeoutMs })
  await clock.advance(50_000)
  expect(await owners(b)).toContain('a')
  b.link.partitionMs = stalledMs
  expect(await durationOf(leaving)).toBeLessThan(45_000)
})

test('a target that dies holds a leaver only until its lease has expired', async () => {
  const a = await soleOwner()
  const b = await reader('b', 40_000)
  const leaving = a.fleet.leave({ timeoutMs })
  await clock.advance(50_000)
  expect(await owners(b)).toContain('a')
  b.runtime.kill()
  expect(await durationOf(leaving)).toBeLessThan(leaseMs + 3_000)
})

test('a leaver does not wait for a target that leaves too', async () => {
  const a = await soleOwner()
  const b = await reader('b', 40_000)
  const both = [a.fleet.leave({ timeoutMs }), pause(5_000).then(() => b.fleet.leave({ timeoutMs }))]
  expect(await durationOf(Promise.all(both))).toBeLessThan(8_000)
})

test('a read that outlasts the shutdown leaves half of its time to requests', async () => {
  const a = await soleOwner()
  await reader('b', 40_000)
  const stop = gracefulShutdown({ client: a.client, server: createServer(), timeoutMs: 120_000, signals: [] })
  const ms = await durationOf(stop())
  expect(ms).toBeGreaterThanOrEqual(57_000)
  expect(ms).toBeLessThan(60_000)
  expect(await stop()).toMatchObject({ isClean: true })
})

test('a new target does not inherit the time for which the last one has stalled', async () => {
  const a = await soleOwner()
  const c = await reader('c', stalledMs)
  void a.fleet.leave({ timeoutMs })
  await clock.advance(25_000)
  const d = await reader('d', 40_000)
  await clock.settle(c.fleet.leave())
  await clock.advance(15_000)
  expect((await owners(d)).slice(1)).toEqual(['a', 'a', 'a'])
})

test('handoffs that have begun go to the member that has read, though another joins meanwhile', async () => {
  const a = await soleOwner()
  const handles = await clock.settle(Promise.all([2, 3].map((partition) => a.fleet.open(nameIn(partition)))))
  const b = await reader('b', 80)
  await until(() => handles.every(({ signal }) => signal.aborted))
  b.link.partitionMs = 40_000
  const [c, d] = [await reader('c', 40_000), await reader('d', 40_000)]
  await clock.advance(2_000)
  expect(await owners(a)).toEqual(['a', 'a', 'b', 'b'])
  await expectPromptUpdates({ a, b, c, d }, 50)
  expect((await owners(a)).toSorted()).toEqual(['a', 'b', 'c', 'd'])
})

test.each<[string, (a: Pod) => Promise<unknown>]>([
  ['a drain', ({ fleet }) => fleet.drain('a')],
  ['a move', ({ fleet }) => fleet.move('/@state/1', { to: 'b' })],
])('%s waits for a read of 40 s', async (_, request) => {
  const a = await soleOwner()
  const b = await reader('b', 0)
  await clock.advance(3_000)
  b.link.partitionMs = 40_000
  await clock.settle(request(a))
  await clock.advance(35_000)
  expect((await owners(a))[1]).toBe('a')
  await expectPromptUpdates({ a, b }, 50)
  expect((await owners(a))[1]).toBe('b')
})
