/** The results of calls stay in Kafka, and are read only for a retry. */

import { expect, onTestFinished, test, vi } from 'vitest'
import { noIds, RememberedIds } from '../../src/fleet/durable/turns/remembered-ids.js'
import { RecordLookup } from '../../src/topics/read/record-lookup.js'
import { clock, cluster, failure } from '../support/memory.js'
import {
  Account,
  acquainted,
  defineAccount,
  idMs,
  leaseMs,
  loseNextResponse,
  processOf,
  script,
  served,
  stateTopic,
  useAccounts,
} from './accounts.js'

useAccounts()

const large = (at: number): string => `${at}`.padEnd(20_000, 'x')

test('an entity keeps the size of its results, and not their text', () => {
  const ids = new RememberedIds(noIds, idMs, true)
  for (let now = 0; now < 100; now++)
    ids.write([{ id: `${now}`, answer: large(now) }], { now, oldestCall: now, clocks: undefined }).committed(now)
  expect(ids.find('7', 100)).toMatchObject({ answer: undefined, record: 7 })
  expect([ids.characters, ids.charactersInMemory]).toEqual([2_001_390, 1_390])
})

test('a retry gets a large result, from the same owner and from the next', async () => {
  const member = processOf('a')
  await served(member)
  const carol = (await acquainted()).get('carol')
  const next = script((state) => large(++state.balance))
  loseNextResponse()
  expect(await clock.settle(carol.run(next))).toBe(large(1))
  loseNextResponse(() =>
    member.client
      .close()
      .then(() => Account.serve({ client: processOf('b').client }))
      .then(() => Promise.reject(new Error('socket hang up'))),
  )
  expect(await clock.settle(carol.run(next))).toBe(large(2))
})

test('a new call to an idle entity reads no old result, and one with an id finds its own', async () => {
  const carol = (await served(undefined, { idleMs: 1_000 }, defineAccount({ cacheBytes: 0, maxIds: 102 }))).get('carol')
  const next = script((state) => large(++state.balance))
  for (let at = 0; at < 100; at++) await clock.settle(carol.run(next, { id: at === 0 ? 'x' : undefined }))
  await clock.advance(2 * leaseMs + 30_000)
  const reads = vi.spyOn(RecordLookup.prototype, 'find')
  onTestFinished(() => reads.mockRestore())
  expect([await clock.settle(carol.deposit(1)), reads.mock.calls.length]).toEqual([101, 1])
  expect(await clock.settle(carol.run(next, { id: 'x' }))).toBe(large(1))
  await clock.advance(30_000)
  await clock.settle(carol.deposit(1))
  expect(await failure(carol.deposit(1))).toMatchObject({ overloaded: true })
  await clock.advance(4 * idMs)
  const stored = new Map(cluster.committed(stateTopic).map(({ key, value }) => [String(key), value]))
  expect([...stored].filter(([key, value]) => key.startsWith('/ids/') && value !== null)).toEqual([])
})
