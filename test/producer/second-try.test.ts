/** A role's send that fails in a stall runs once more while another call may store progress. */
import { describe, expect, test } from 'vitest'
import type { ClientOptions, GuardedRecord, Leadership } from '../../src/index.js'
import { silentLogger } from '../support/logger.js'
import {
  clock,
  cluster,
  durationOf,
  failure,
  freshCluster,
  newClient,
  pause,
  record,
  useCluster,
  values,
  withDelays,
} from '../support/memory.js'

const setup = { ...withDelays, topics: ['orders', 'audit'] }
useCluster(setup)

const audit = (value: string): GuardedRecord => ({ topic: 'audit', messages: [{ value }] })
const offsetsAt = (offset: number) => ({
  consumerGroupId: 'g',
  topics: [{ topic: 'audit', partitions: [{ partition: 0, offset: String(offset) }] }],
})
const aborted = { code: 'TRANSACTION_ABORTED' }
const outcomeOf = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    () => 'committed',
    (error: unknown) => error,
  )

/** With the default lease of 30 s, a transaction that begins now has 23.3 s. */
async function lead(options: Partial<ClientOptions> = {}): Promise<Leadership> {
  const leadership = await clock.settle(newClient({ logger: silentLogger, ...options }).acquire('pump'))
  await clock.settle(leadership.send(audit('begun'), { note: '0' }))
  await clock.settle(leadership.renew())
  return leadership
}

const namesOrders = ({ request }: { readonly request: object }): boolean =>
  JSON.stringify(Reflect.get(request, 'topics') ?? '').includes('orders')

/** Transactions with `orders` stall, while renewals go on. */
const stallWrites = () =>
  cluster.rule({ api: 'AddPartitionsToTxn', when: namesOrders, times: 1e6 }, { do: 'answer', errorCode: 14 })
const stallLookups = () => cluster.rule({ api: 'Metadata', when: namesOrders, times: 1e6 }, { do: 'cut' })

const checkpoints: Record<string, (leadership: Leadership) => Promise<unknown>> = {
  'a send with a note': (leadership) => leadership.send(audit('2'), { note: '2' }),
  'a send with offsets': (leadership) => leadership.send([], { offsets: offsetsAt(2) }),
  'note()': (leadership) => leadership.note('2'),
  'transact()': (leadership) => leadership.transact((transaction) => transaction.send([], { note: '2' })),
}

describe.each(Object.entries({ write: stallWrites, lookup: stallLookups }))('a send whose %s stalls', (_, stall) => {
  test.each(Object.entries(checkpoints))('commits before %s', async (_, store) => {
    const leadership = await lead()
    const stalled = stall()
    const settled: string[] = []
    const sent = leadership.send(record('1')).then(() => settled.push('send'))
    await clock.advance(1_000)
    const stored = store(leadership).then(() => settled.push('checkpoint'))
    await clock.advance(27_000)
    stalled.remove()
    await clock.settle(Promise.all([sent, stored]))
    await clock.advance(50)
    expect(settled).toEqual(['send', 'checkpoint'])
    expect(values()).toEqual(['1'])
  })

  test('rejects in the end, and neither the term nor the later call shares its fate', async () => {
    const leadership = await lead()
    stall()
    const first = outcomeOf(leadership.send(record('1'), { note: '1' }))
    await clock.advance(1_000)
    const second = leadership.send(audit('2'), { note: '2' })
    const resigned = leadership.resign()
    expect(Math.round((1_000 + (await durationOf(first))) / 1_000)).toBe(stall === stallWrites ? 47 : 30)
    expect(await first).toMatchObject(stall === stallWrites ? aborted : { code: 'TRANSPORT', retriable: true })
    await clock.settle(second)
    expect(await clock.settle(resigned)).toBe('resigned')
  })

  test('gets no second try beside sends that store nothing, or after other calls have settled', async () => {
    const leadership = await lead()
    for (const store of Object.values(checkpoints)) await clock.settle(store(leadership))
    await failure(leadership.transact(() => Promise.reject(new Error('of the callback'))))
    await failure(leadership.send({ topic: 'gone', messages: [{ value: 'x' }] }, { note: 'refused' }))
    await clock.settle(leadership.renew())
    stall()
    const first = outcomeOf(leadership.send(record('1'), { note: '1' }))
    await clock.advance(1_000)
    const plain = leadership.send(audit('2'))
    expect(await durationOf(first)).toBeLessThan(23_000)
    expect(await first).not.toBe('committed')
    await clock.settle(plain)
  })
})

test('after a second try has failed, nothing is repeated until a send commits', async () => {
  const leadership = await lead()
  stallWrites()
  const failsAfterMs = async (): Promise<number> => {
    await clock.settle(leadership.renew())
    const both = ['1', '2'].map((note) => outcomeOf(leadership.send(record(note), { note })))
    const ms = await durationOf(Promise.all(both))
    expect(await Promise.all(both)).toMatchObject([aborted, aborted])
    return Math.round(ms / 1_000)
  }
  expect([await failsAfterMs(), await failsAfterMs()]).toEqual([47, 23])
  await clock.settle(leadership.send(audit('commits')))
  expect(await failsAfterMs()).toBe(47)
})

test.each([0, 400, 800, 1_200, 1_600])('a repeated lookup holds up no renewal (+%i ms)', async (laterMs) => {
  const leadership = await lead({ leaseMs: 6_000 })
  cluster.rule({ api: 'Metadata', when: namesOrders, times: 1e6 }, { do: 'drop' })
  const first = outcomeOf(leadership.send(record('1')))
  await clock.advance(6_000 + laterMs)
  await clock.settle(leadership.renew())
  const second = outcomeOf(leadership.send(audit('2'), { note: '2' }))
  expect(await clock.settle(Promise.all([first, second]))).toMatchObject([{ code: 'TRANSPORT' }, 'committed'])
})

test('a call that is made during the renewal before a second try is no part of that try', async () => {
  const leadership = await lead()
  stallWrites()
  const failing = ['1', '2'].map((note) => outcomeOf(leadership.send(record(note), { note })))
  await clock.advance(1_000)
  const isCommit = ({ request }: { readonly request: object }): boolean => Reflect.get(request, 'committed') === true
  await clock.settle(cluster.rule({ api: 'EndTxn', when: isCommit }, { do: 'delay', ms: 100 }).hit())
  const later = outcomeOf(leadership.send(audit('3')))
  expect(await clock.settle(Promise.all([...failing, later]))).toMatchObject([aborted, aborted, 'committed'])
})

test('a second try that needs several transactions keeps the order, and the bytes of the call', async () => {
  const leadership = await lead()
  await clock.settle(leadership.send(record('known')))
  const stalled = stallWrites()
  const buffer = Buffer.alloc(50_000)
  const sent = [...'abcdefgh'].map((note) =>
    leadership.send({ topic: 'orders', messages: [{ value: buffer.fill(note) }] }, { note }),
  )
  await clock.advance(25_000)
  stalled.remove()
  await clock.settle(Promise.all(sent))
  await clock.advance(50)
  expect(values().map((value) => value.at(-1))).toEqual([...'nabcdefgh'])
})

test('the end of the term rejects a call that waits for its second try', async () => {
  const link = cluster.link()
  const leadership = await lead({ kafka: link })
  link.cut()
  const sent = ['1', '2'].map((note) => outcomeOf(leadership.send(audit(note), { note })))
  expect(await clock.settle(Promise.all(sent))).toMatchObject(Array(2).fill({ code: 'LEASE_EXPIRED' }))
})

test('a commit whose outcome is unknown is not repeated', async () => {
  const leadership = await lead()
  const lost = cluster.rule({ api: 'EndTxn', times: 1e6 }, { do: 'dropAnswer' })
  const first = outcomeOf(leadership.send(record('1'), { note: '1' }))
  await clock.settle(lost.hit())
  const second = outcomeOf(leadership.send(record('2'), { note: '2' }))
  expect(await clock.settle(first)).toMatchObject({ code: 'COMMIT_UNKNOWN' })
  lost.remove()
  await clock.advance(20_000)
  expect(await second).not.toBe('committed')
  expect(values()).toEqual(['1'])
})

describe('after progressTimeoutMs', () => {
  /** Leads with a function that sends to `orders`, calls `store`, and hangs. */
  async function hang(store: (leadership: Leadership) => Promise<unknown>): Promise<{ ended: Promise<unknown> }> {
    const work = async (leadership: Leadership): Promise<void> => {
      await leadership.send(audit('begun'), { note: '0' })
      const sent = outcomeOf(leadership.send(record('1')))
      await pause(100)
      await Promise.all([sent, outcomeOf(store(leadership))])
    }
    const ended = outcomeOf(newClient({ logger: silentLogger }).lead('pump', work, { progressTimeoutMs: 2_000 }))
    await clock.advance(26_000)
    return { ended }
  }

  test('a queued checkpoint still does not pass the send', async () => {
    const stalled = stallWrites()
    const { ended } = await hang((leadership) => leadership.send(audit('2'), { note: '2' }))
    stalled.remove()
    expect(await clock.settle(ended)).toMatchObject({ name: 'TimeoutError' })
    expect([values(), values('audit')]).toEqual([['1'], ['begun', '2']])
  })

  test.each([stallWrites, stallLookups])('an aborted transact does not delay the hand-over (%#)', async (stall) => {
    stall()
    const { ended } = await hang((leadership) => leadership.transact(async () => undefined))
    expect(await durationOf(ended)).toBe(0)
  })
})

describe.each(Array.from({ length: 60 }, (_, seed) => seed + 1))('seed %i', (seed) => {
  const pick = <T>(...choices: T[]): T => choices[Math.floor(clock.random() * choices.length)] as T

  /** Sends a number every 400 ms without awaiting it, through one stall of up to a lease. */
  async function listen(isCut: boolean) {
    freshCluster({ ...setup, seed })
    const link = cluster.link()
    const leaseMs = pick(6_000, 15_000, 30_000)
    const leadership = await lead({ kafka: link, leaseMs })
    const kind = pick('note', 'offsets', 'separate')
    const stallAt = pick(0, clock.random() * leaseMs)
    const stallMs = leaseMs * (0.4 + 0.6 * clock.random())
    const stalling = pause(stallAt).then(async () => {
      const api = pick('AddPartitionsToTxn', 'Produce', 'EndTxn', 'TxnOffsetCommit')
      const fault = pick('drop', 'cut', 'dropAnswer', 'cutAnswer')
      const rule = isCut ? link.cut() : cluster.rule({ api, times: 1e6 }, { do: fault })
      await pause(stallMs)
      if (rule === undefined) link.heal()
      else rule.remove()
    })
    const sends: Promise<unknown>[] = []
    const stores: Promise<unknown>[] = []
    for (let number = 1; number * 400 < stallAt + stallMs + 2_000; number++) {
      const options = kind === 'offsets' ? { offsets: offsetsAt(number) } : { note: String(number) }
      sends.push(outcomeOf(leadership.send(record(String(number)), kind === 'separate' ? {} : options)))
      await clock.advance(400)
      if (kind === 'separate') stores.push(outcomeOf(leadership.send([], options)))
    }
    await clock.settle(Promise.all([stalling, ...sends, ...stores]))
    await clock.settle(leadership.resign())
    const next = await clock.settle(newClient({ logger: silentLogger }).acquire('pump'))
    const note = await clock.settle(next.lastNote())
    const cursor = Number(kind === 'offsets' ? (cluster.committedOffsets('g')[0]?.offset ?? 0) : note?.text)
    const numbers = values().map(Number)
    expect(numbers, 'once, and in order').toEqual([...new Set(numbers)].sort((one, other) => one - other))
    for (const [index, outcome] of (await Promise.all(sends)).entries()) {
      if (Reflect.get(Object(outcome), 'code') === 'COMMIT_UNKNOWN') continue
      expect(numbers.includes(index + 1), `${index + 1}: ${outcome}`).toBe(outcome === 'committed')
    }
    return { cursor, numbers }
  }

  test('a cut of the network leaves no hole before the checkpoint', async () => {
    const { cursor, numbers } = await listen(true)
    expect(numbers.slice(0, cursor)).toEqual(Array.from({ length: cursor }, (_, index) => index + 1))
  })

  test('lost requests and responses write nothing twice, and keep the order', async () => {
    await listen(false)
  })

  test('a lone awaited send has one transaction', async () => {
    freshCluster({ ...setup, seed })
    const leaseMs = pick(6_000, 15_000, 30_000)
    const leadership = await lead({ leaseMs })
    await clock.advance(clock.random() * leaseMs)
    stallWrites()
    const ends = cluster.rule(
      { api: 'EndTxn', when: ({ request }) => Reflect.get(request, 'committed') === false, times: 9 },
      { do: 'delay', ms: 0 },
    )
    const sent = leadership.send(record('1'), pick({}, { note: '1' }, { offsets: offsetsAt(1) }))
    expect(await failure(sent)).toMatchObject(aborted)
    expect(ends.treated).toHaveLength(1)
  })
})
