/**
 * The handle for unit tests beside the real one: the same work does the same on both, and what `lose` tells is what a loss tells.
 */
import { describe, expect, test } from 'vitest'
import type { Leadership } from '../../src/index.js'
import { CoordinationClient, StaleTermGuard } from '../../src/index.js'
import type { CommittedRecord, FakeLeadership } from '../../src/testing/index.js'
import { fakeLeadership, ManualClock, MemoryCluster } from '../../src/testing/index.js'
import { codeOf } from '../support/code-of.js'

const record = { topic: 'out', messages: [{ value: 'x' }] }
const bad = { topic: 'out', messages: [{ value: 5 }] } as never
const nowhere = { topic: 'out', messages: [{ value: 'x', partition: 99 }] }

type Work = (leadership: Leadership) => Promise<unknown>

/** What came of it, and what was committed. */
type Outcome = readonly [told: unknown, committed: readonly string[]]

const values = (records: readonly CommittedRecord[]): readonly string[] => records.map(({ value }) => String(value))

async function onFake(work: Work): Promise<Outcome> {
  const leadership = fakeLeadership({ role: 'orders' })
  const told = await work(leadership).catch(codeOf)
  return [told, values(leadership.committed)]
}

async function onReal(work: Work): Promise<Outcome> {
  const clock = new ManualClock()
  const cluster = new MemoryCluster({ runtime: clock })
  cluster.createTopic('out')
  const client = new CoordinationClient({ kafka: cluster, runtime: clock })
  const leadership = await clock.settle(client.acquire('orders'))
  const told = await clock.settle(work(leadership).catch(codeOf))
  await clock.settle(client.close())
  return [told, values(cluster.committed('out'))]
}

describe('work does the same on the fake and on the real handle', () => {
  test.each<readonly [name: string, work: Work, outcome: Outcome]>([
    ['a send', async (l) => (await l.send(record)).length, [1, ['x']]],
    [
      'sends that are not awaited, in order',
      (l) => Promise.all([l.send(record), l.send(record)]).then(() => 'done'),
      ['done', ['x', 'x']],
    ],
    ['a callback that returns', (l) => l.transact(async (t) => void (await t.send(record))), [undefined, ['x']]],
    [
      'a callback that throws',
      (l) =>
        l.transact(async (t) => {
          await t.send(record)
          throw new Error('no')
        }),
      ['Error: no', []],
    ],
    ['a callback that returns a plain value', (l) => l.transact((() => 7) as never), [7, []]],
    ['no callback', (l) => l.transact(undefined as never), ['CONFIG', []]],
    ['options that are none', (l) => l.transact(async () => 1, { timeout: 5 } as never), ['CONFIG', []]],
    [
      'a send on the handle inside a transaction',
      (l) =>
        l.transact(async (t) => {
          await l.send(record)
          await t.send(record)
        }),
      ['TRANSACTION_ABORTED', []],
    ],
    ['a nested transaction', (l) => l.transact(() => l.transact(async () => 1)), ['TRANSACTION_ABORTED', []]],
    ['a renewal inside', (l) => l.transact(() => l.renew()), ['TRANSACTION_ABORTED', []]],
    ['a resignation inside', (l) => l.transact(() => l.resign()), ['TRANSACTION_ABORTED', []]],
    [
      'a failed send whose error was swallowed',
      (l) =>
        l.transact(async (t) => {
          await t.send(bad).catch(() => undefined)
          await t.send(record)
        }),
      ['CONFIG', []],
    ],
    [
      'a failed send that nobody awaited',
      (l) =>
        l.transact(async (t) => {
          void t.send(bad)
        }),
      ['CONFIG', []],
    ],
    [
      'a note that did not wait for a failed send',
      async (l) => {
        await Promise.allSettled([l.send(record), l.send(nowhere), l.send(record, { note: '3' })])
        return [codeOf(l.signal.reason), await l.resign()]
      },
      [['TERM_ENDED', 'resigned'], ['x']],
    ],
    [
      'a note behind a send and a transaction that skipIf excuses',
      async (l) => {
        const skipping = { skipIf: () => true }
        const failing = [l.send(nowhere, skipping), l.transact((t) => t.send(nowhere), skipping)]
        await Promise.allSettled([...failing, l.send(record, { note: '3' })])
        return l.signal.aborted
      },
      [false, ['x']],
    ],
    [
      'a loop that reads on after a transaction has thrown before its offsets',
      async (l) => {
        await l.send(record)
        for await (const _ of l.read('out', { groupId: 'g', from: 'earliest' })) {
          await l.transact(() => Promise.reject(new Error('no'))).catch(() => undefined)
        }
      },
      ['TRANSACTION_ABORTED', ['x']],
    ],
    ['a partition that is not there', (l) => l.send(nowhere), ['REFUSED', []]],
    [
      'a record that is too large',
      (l) => l.send({ topic: 'out', messages: [{ value: 'x'.repeat(2_000_000) }] }),
      ['REFUSED', []],
    ],
    ['the coordination topic', (l) => l.send({ ...record, topic: '__coordination_state' }), ['CONFIG', []]],
    [
      'a transaction in flight at a resignation',
      async (l) => {
        const writing = l.transact(async (t) => void (await t.send(record)))
        const resigned = await l.resign()
        return await writing.then(() => resigned, codeOf)
      },
      ['resigned', ['x']],
    ],
    [
      'a send just before a resignation',
      async (l) => {
        const sending = l.send(record)
        await l.resign()
        return (await sending).length
      },
      [1, ['x']],
    ],
    [
      'a send after a resignation',
      async (l) => {
        await l.resign()
        return await l.send(record)
      },
      ['RESIGNED', []],
    ],
  ])('%s', async (_, work, outcome) => {
    expect(await onReal(work)).toEqual(outcome)
    expect(await onFake(work)).toEqual(outcome)
  })
})

describe('a fake leadership', () => {
  test('has the term and the token that it was given, and time that stands still', () => {
    const leadership = fakeLeadership({
      role: 'orders',
      term: 7,
      token: '4242:3',
      memberId: 'pod-0',
      remainingMs: 5_000,
    })
    expect(leadership.toJSON()).toEqual({ role: 'orders', memberId: 'pod-0', token: '4242:3', term: '7' })
    expect(leadership.remainingMs()).toBe(5_000)
  })

  test('keeps what was committed as consumers get it: bytes, repeated headers, the stamp', async () => {
    const leadership = fakeLeadership({ role: 'orders', term: 7 })
    const value = Buffer.from([0, 255, 254, 1])
    await leadership.send({ topic: 'out', messages: [{ key: 'k', value, headers: { a: ['1', '2'], b: 'c' } }] })
    const [committed] = leadership.committed
    expect(committed).toMatchObject({ topic: 'out', partition: 0, offset: 0n, key: Buffer.from('k'), value })
    expect(committed?.headers).toMatchObject({ a: [Buffer.from('1'), Buffer.from('2')], b: Buffer.from('c') })
    expect(new StaleTermGuard().admit(committed?.headers)).toBe('admitted')
  })

  test('keeps consumer offsets of committed transactions alone', async () => {
    const leadership = fakeLeadership({ role: 'orders' })
    const offsets = (offset: string) => ({
      consumerGroupId: 'group',
      topics: [{ topic: 'in', partitions: [{ partition: 0, offset }] }],
    })
    await leadership.transact((transaction) => transaction.sendOffsets(offsets('1')))
    await leadership
      .transact(async (transaction) => {
        await transaction.sendOffsets(offsets('2'))
        throw new Error('no')
      })
      .catch(() => undefined)
    await leadership.send([], { offsets: offsets('3') })
    const committed = (offset: bigint): object => ({
      consumerGroupId: 'group',
      topics: [{ topic: 'in', partitions: [{ partition: 0, offset, metadata: null }] }],
    })
    expect(leadership.committedOffsets).toEqual([committed(1n), committed(3n)])
  })

  test.each(['FENCED', 'LEASE_EXPIRED', 'SUPERSEDED', 'TERM_ENDED'] as const)(
    'that is lost with %s tells it once, and refuses everything with it, what is in flight included',
    async (code) => {
      const leadership: FakeLeadership = fakeLeadership({ role: 'orders' })
      let aborts = 0
      leadership.signal.addEventListener('abort', () => {
        aborts += 1
      })
      const inFlight = [
        leadership.send(record),
        leadership.transact(async (transaction) => await transaction.send(record)),
        leadership.renew(),
      ]
      leadership.lose(code)
      leadership.lose()
      for (const one of inFlight) await expect(one).rejects.toMatchObject({ code })
      expect(leadership.signal.reason).toMatchObject({ code, role: 'orders' })
      expect([aborts, leadership.remainingMs(), leadership.committed]).toEqual([1, 0, []])
      await expect(leadership.send(record)).rejects.toMatchObject({ code })
      expect(await leadership.resign()).toBe('already-ended')
    },
  )

  test.each([
    [{ role: '' }, 'role'],
    [{ role: 'a', term: 1.5 }, 'term is 1.5'],
    [{ role: 'a', term: -1 }, 'term is -1'],
    [{ role: 'a', token: 5 }, 'token'],
    [{ role: 'a', partitions: 0 }, 'partitions is 0'],
    [{ role: 'a', remainingMs: 'x' }, 'remainingMs is "x"'],
    [{ role: 'a', lease: 5 }, 'Unknown option lease for fakeLeadership'],
    [undefined, 'options is undefined'],
  ])('is refused for %j', (options, words) => {
    expect(() => fakeLeadership(options as never)).toThrow(words)
  })
})

test('a loss that there is not is refused, and the term goes on', async () => {
  const leadership = fakeLeadership({ role: 'orders' })
  expect(() => leadership.lose('NOPE' as never)).toThrow(expect.objectContaining({ code: 'CONFIG', option: 'why' }))
  expect(leadership.signal.aborted).toBe(false)
  await leadership.send({ topic: 'commands', messages: [{ value: 'open' }] })
  expect(leadership.committed).toHaveLength(1)
})
