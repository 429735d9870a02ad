/** Work that nobody waits for does not begin, and "no effect" is said exactly when it is certain. */

import { describe, expect, test } from 'vitest'
import { internalsOf } from '../../src/client/shared-parts.js'
import { endpointOf } from '../../src/entities/owner/endpoint.js'
import type { WireRequest } from '../../src/entities/wire/network.js'
import { gracefulShutdown } from '../../src/shutdown/graceful-shutdown.js'
import { clock, durationOf, pause, type WatchedClient } from '../support/memory.js'
import {
  Account,
  type Accounts,
  acquainted,
  ending,
  loseNextResponse,
  network,
  processOf,
  requests,
  script,
  served,
  timeoutAfter,
  useAccounts,
} from './accounts.js'

useAccounts()

const slowDeposit = (ms: number): number => script((state) => pause(ms).then(() => ++state.balance))

describe.each(['local', 'remote'])('a %s caller', (where) => {
  const caller = async (): Promise<Accounts> => {
    const local = await served()
    await clock.advance(1_000)
    return where === 'local' ? local : await acquainted()
  }

  test('gets results again soon after a stall, because the calls that it has left are dropped', async () => {
    const [carol, slow] = [(await caller()).get('carol'), slowDeposit(100)]
    const attempt = () => carol.run(slow, { signal: timeoutAfter(2_000) })
    void carol.run(script(() => pause(12_000)))
    const calls = Array.from({ length: 200 }, (_, at) =>
      pause(200 * at)
        .then(attempt)
        .catch(attempt)
        .catch(attempt),
    )
    const outcomes = await clock.settle(Promise.allSettled(calls))
    expect(outcomes.slice(60).filter(({ status }) => status === 'rejected')).toEqual([])
    expect(await clock.settle(carol.balance())).toBeLessThanOrEqual(200)
  })

  test('is told that the calls in a queue had no effect at their deadline', async () => {
    const [carol, slow] = [(await caller()).get('carol'), slowDeposit(5_000)]
    const outcomes = await clock.settle(Promise.all(Array.from({ length: 30 }, () => ending(carol.run(slow)))))
    expect(outcomes).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 'COMMIT_UNKNOWN', ...Array(21).fill('TRANSPORT')])
    await clock.advance(20_000)
    expect(await clock.settle(carol.balance())).toBe(9)
  })

  test('that leaves does not drop another call with its id', async () => {
    const carol = (await caller()).get('carol')
    void carol.run(slowDeposit(1_000))
    void ending(carol.deposit(10, { id: 'x', signal: timeoutAfter(500) }))
    expect(await clock.settle(carol.deposit(10, { id: 'x' }))).toBe(11)
  })
})

test('a call that has committed gets its result at the deadline, although its retry waits in a queue', async () => {
  const [local, remote] = [(await served()).get('carol'), (await acquainted()).get('carol')]
  loseNextResponse(() => {
    for (let count = 0; count < 2; count++) void ending(local.run(slowDeposit(25_000)))
    return Promise.reject(new Error('socket hang up'))
  })
  expect(await clock.settle(remote.deposit(5))).toBe(5)
})

test('a response that is swallowed leads to a repeat, which runs nothing again', async () => {
  await served()
  const carol = (await acquainted()).get('carol')
  loseNextResponse(() => new Promise(() => {}))
  expect(await clock.settle(carol.deposit(5), { withinMs: 11_000 })).toBe(5)
  let runs = 0
  const sent = requests()
  const failing = script(() => pause(25_000).then(() => Promise.reject(Object.assign(new Error(), { code: ++runs }))))
  expect(await clock.settle(ending(carol.run(failing)))).toBe(1)
  expect(sent.length).toBe(1)
})

test('the calls of one tick share a request, and each ends by itself', async () => {
  await served()
  const [accounts, sent] = [await acquainted(), requests()]
  const carol = accounts.get('carol')
  const calls = Promise.all([
    carol.run(slowDeposit(1_000)),
    ending(carol.deposit(10, { signal: timeoutAfter(500) })),
    carol.deposit(100),
  ])
  expect([(await durationOf(accounts.get('bob').deposit(1))) < 100, sent.length]).toEqual([true, 1])
  expect(await clock.settle(calls)).toEqual([1, DOMException.TIMEOUT_ERR, 101])
})

test('the shutdown of the last member does not wait for calls that nobody can serve', async () => {
  const member = processOf('a')
  const carol = (await served(member)).get('carol')
  const loop = ending(
    (async () => {
      for (;;) await carol.deposit(1)
    })(),
  )
  await clock.advance(1_000)
  expect(await durationOf(gracefulShutdown({ client: member.client, signals: [] })())).toBeLessThan(3_000)
  expect(await loop).toBe('CLOSED')
})

test('a batch that comes again does not run the call whose failure was streamed, also in the next process', async () => {
  const [a, options] = [processOf('a'), { address: 'http://a.invalid:7070', secret: 'x'.repeat(16) }]
  await served(a, options)
  const accounts = Account.connect({ client: processOf('caller').client, secret: options.secret })
  await clock.settle(accounts.get('bob').balance())
  const seen = requests()
  const calls = [accounts.get('bob').withdraw(5), accounts.get('ann').run(script(() => pause(50)))]
  expect(await clock.settle(Promise.all(calls.map(ending)))).toEqual(['POOR', undefined])
  await clock.settle(accounts.get('bob').deposit(5))
  const repeatTo = async ({ client }: WatchedClient): Promise<void> => {
    await clock.settle(
      endpointOf(internalsOf(client)).respond(seen[0] as WireRequest, { cancel: undefined, write() {} }),
    )
    expect(await clock.settle(accounts.get('bob').balance())).toBe(5)
  }
  await repeatTo(a)
  await clock.settle(a.client.close())
  const next = processOf('a')
  await served(next, options)
  await clock.advance(2_000)
  await repeatTo(next)
})

test('a large result is held back while its connection is full, and its call takes effect once', async () => {
  const a = processOf('a')
  await served(a)
  const [accounts, { carry }] = [await acquainted(), network]
  let [unsent, attempts] = [2 ** 26, 0]
  network.carry = (request) =>
    carry(request, (one) => {
      if (++attempts > 1) unsent = 0
      const parts: Uint8Array[] = []
      const connection = {
        cancel: undefined,
        write: (bytes: Uint8Array) => void parts.push(bytes),
        unsentBytes: () => unsent,
      }
      return endpointOf(internalsOf(a.client))
        .respond(one, connection)
        .then((rest) => ({ ...rest, body: Buffer.concat([...parts, rest.body]) }))
    })
  const result = await clock.settle(accounts.get('bob').run(script((state) => String(++state.balance).padEnd(2_000))))
  expect([Number(result), attempts]).toEqual([1, 2])
})
