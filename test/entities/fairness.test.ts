/** A backlog, a feed or many reads keep nobody else waiting, and cost no lease. */

import { expect, test, vi } from 'vitest'
import { deferred } from '../../src/base/deferred.js'
import type { GuardedRecord } from '../../src/producer/records.js'
import { rounds, tell } from '../support/form.js'
import { numbers, write } from '../support/input-topic.js'
import { clock, cluster, durationOf, pause, record, until, values } from '../support/memory.js'
import { Account, defineAccount, processOf, script, served, useAccounts } from './accounts.js'

useAccounts()
vi.setConfig({ testTimeout: 300_000 })

test.each([
  ['catch up after an outage', 60],
  ['get one burst', 30],
])('1,000 customers who %s delay a message or a timer by at most 2 s', async (how, events) => {
  const accounts = await served(undefined, {}, defineAccount({ retry: { pausesMs: [5_000] } }))
  let [isDown, done] = [how.includes('outage'), 0]
  const deliver = script(() => (isDown ? Promise.reject(new Error('Down')) : pause(600).then(() => done++)))
  const send = (messages: readonly GuardedRecord[]) =>
    clock.settle(accounts.get('sender').run(script((_, turn) => turn.send(messages))))
  for (let left = events; left > 0; left--) await send(numbers(1_000).map((name) => Account.message(name).run(deliver)))
  isDown = false
  const waits: number[] = []
  while (done < rounds(8_000, 1_000 * events)) {
    const [afterMs, since, received] = [100 * (waits.length % 2), clock.monotonicNow(), deferred<void>()]
    await send([Account.message('healthy', { afterMs }).run(script(() => received.resolve()))])
    await clock.settle(received.promise)
    waits.push(clock.monotonicNow() - since - afterMs)
    await clock.advance(130)
  }
  tell(`The longest of ${waits.length} waits: ${Math.max(...waits)} ms`)
  expect(Math.max(...waits)).toBeLessThanOrEqual(2_000)
})

test('a feed whose function computes for longer than the lease runs once for each record, beside calls', async () => {
  cluster.createTopic('in', { partitions: 20 })
  for (let partition = 0; partition < 20; partition++) write(partition, numbers(200))
  const watched = processOf('a')
  const accounts = await served(watched)
  let runs = 0
  void accounts.feed(
    'in',
    () => {
      clock.leap(5)
      return record(String(runs++))
    },
    { from: 'earliest' },
  )
  await until(() => runs > 0)
  expect(await durationOf(accounts.get('bob').deposit(1))).toBeLessThan(1_000)
  await clock.advance(30_000)
  expect([runs, values().length, watched.warnings]).toEqual([4_000, 4_000, []])
})

test('a feed whose function returns many messages holds few of them at once', async () => {
  cluster.createTopic('in')
  write(0, numbers(120))
  let committed = 0
  void (await served()).feed('in', ({ offset }) => {
    if (offset === '119') committed = values().length
    return numbers(100).map(record)
  })
  await clock.advance(5_000)
  expect([committed >= 5_000, values().length]).toEqual([true, 12_000])
})

test('reads that compute for longer than the lease leave time to renew it', async () => {
  const watched = processOf('a')
  const accounts = await served(watched, {}, defineAccount({ reads: { balance: () => clock.leap(20) } }))
  await clock.settle(Promise.all(numbers(400).map((name) => accounts.get(name).balance())))
  await clock.advance(100)
  expect(watched.warnings).toEqual([])
})
