/** A server that accepts `LogAppendTime` and ignores it: what needs the broker's time says so, and the rest works. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { LeaseStore } from '../../src/leases/index.js'
import { MemoryTopics } from '../../src/testing/memory/topics.js'
import { add, member } from '../fleet/partitions/pods.js'
import { write } from '../support/input-topic.js'
import { clock, durationOf, failure, until } from '../support/memory.js'
import { Account, connected, processOf, script, served, useAccounts } from './accounts.js'

const text = 'have no broker timestamp; set message.timestamp.type = LogAppendTime'
const refusal = { code: 'TOPIC', message: expect.stringContaining(text) }
let isIgnored: (topic: string) => boolean

useAccounts()
beforeEach(() => {
  isIgnored = () => true
  const { stamp } = MemoryTopics.prototype
  vi.spyOn(MemoryTopics.prototype, 'stamp').mockImplementation(function (this: MemoryTopics, partition) {
    return { ...stamp.call(this, partition), ...(isIgnored(partition.topic) && { logAppendTime: false }) }
  })
})
afterEach(() => void vi.restoreAllMocks())

test('serve warns, its process is unhealthy, and every kind of call fails at once', async () => {
  const owner = processOf('a')
  const accounts = await served(owner)
  expect(owner.warnings).toEqual([expect.stringContaining(text)])
  for (const caller of [accounts, connected()]) {
    const carol = caller.get('carol')
    const calls = [carol.deposit(1), carol.deposit(1, { id: 'one' }), carol.balance(), caller.forget('carol')]
    expect(await durationOf(Promise.allSettled(calls))).toBeLessThan(5_000)
    for (const call of calls) await expect(call).rejects.toMatchObject(refusal)
  }
  expect(accounts.fleet.health()).toMatchObject({ hasJoined: true, isHealthy: false, problem: refusal.message })
})

test('runOncePer fails with the same error', async () => {
  const { client } = processOf('a')
  const leadership = await clock.settle(client.acquire('job'))
  expect(await failure(client.runOncePer(leadership, 1_000, async () => {}))).toMatchObject(refusal)
})

test('a definition still gets the messages of a feed', async () => {
  const accounts = await served()
  const got = vi.fn()
  write(0, ['1'], 'orders')
  void accounts.feed('orders', () => Account.message('carol').run(script(got)), { from: 'earliest' })
  await until(() => got.mock.calls.length > 0, 60_000)
  expect(got).toHaveBeenCalledOnce()
})

test('a durable fleet warns of its timers, refuses to set one, and still updates', async () => {
  const pod = await member('a', { receive: () => {} })
  expect(pod.warnings).toEqual([expect.stringContaining(text)])
  expect(await clock.settle(Promise.all([add(pod, 'acme', 1, 'id'), add(pod, 'acme', 1, 'id')]))).toEqual([101, 101])
  const entity = await clock.settle(pod.fleet.open('acme'))
  expect(await failure(entity.update((_, turn) => turn.setTimer('t', 1, { afterMs: 1 })))).toMatchObject(refusal)
  expect(pod.fleet.health().isHealthy).toBe(true)
})

test('shards and leases work without a warning', async () => {
  const { client, warnings } = processOf('a')
  const work = vi.fn(() => new Promise<void>(() => {}))
  void new Fleet({ client, name: 'billing' }).lead('orders', 2, work)
  await until(() => work.mock.calls.length === 2, 60_000)
  const store = new LeaseStore({ client })
  expect(await clock.settle(store.acquire('group', 0, 'a', 5_000))).toBeDefined()
  expect(warnings).toEqual([])
})

test("calls work if only older records lack the broker's time", async () => {
  const before = processOf('a')
  await served(before)
  await clock.settle(before.client.close())
  isIgnored = () => false
  const owner = processOf('b')
  const accounts = await served(owner)
  expect(await clock.settle(connected().get('carol').deposit(1))).toBe(1)
  expect([accounts.fleet.health().isHealthy, owner.warnings]).toEqual([true, []])
})

test("calls work if only the coordination topic lacks the broker's time", async () => {
  isIgnored = (topic) => !topic.includes('fleet')
  expect(await clock.settle((await served()).get('carol').deposit(1))).toBe(1)
})
