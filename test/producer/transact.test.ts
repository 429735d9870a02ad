/** The time of a `transact` callback, and what becomes of the sends that it makes. */
import { beforeEach, expect, onTestFinished, test } from 'vitest'
import type { Leadership, TransactionScope } from '../../src/index.js'
import {
  clock,
  cluster,
  durationOf,
  failure,
  pause,
  record,
  useCluster,
  values,
  watchedClient,
} from '../support/memory.js'

useCluster({ topics: ['orders'] })

let leadership: Leadership
let warnings: readonly string[]

beforeEach(async () => {
  const watched = watchedClient()
  leadership = await clock.settle(watched.client.acquire('pump'))
  warnings = watched.warnings
  // The first renewal of a term is due at a random time.
  await clock.settle(leadership.renew())
})

const aborted = (words: RegExp, retriable?: false) => ({
  code: 'TRANSACTION_ABORTED',
  role: 'pump',
  ...(retriable === false && { retriable }),
  message: expect.stringMatching(words),
})
const halfways = (): readonly string[] => warnings.filter((text) => /half of its timeout; move slow work/.test(text))
const offsets = {
  consumerGroupId: 'g',
  topics: [{ topic: 'orders', partitions: [{ partition: 0, offset: '7', metadata: 'kept' }] }],
}
const toMissing = { topic: 'gone', messages: [{ value: 'x' }] }

test('a slow callback gets a warning at half of timeoutMs, is aborted at its end, and can send nothing later', async () => {
  await clock.advance(700)
  let late: Promise<unknown> = Promise.resolve()
  const work = async (transaction: TransactionScope): Promise<void> => {
    await transaction.send(record('early'))
    await pause(1_500)
    late = transaction.send(record('late'))
  }
  const outcome = leadership.transact(work, { timeoutMs: 1_000 }).catch((error: unknown) => error)
  await clock.advance(490)
  expect(halfways()).toEqual([])
  await clock.advance(20)
  expect(halfways()).toHaveLength(1)
  expect(await durationOf(outcome)).toBeCloseTo(490)
  const timedOut = aborted(/'pump' .* timed out after 1000 ms .* raise timeoutMs or leaseMs/)
  expect(await outcome).toMatchObject(timedOut)
  await clock.advance(1_000)
  expect(await failure(late)).toMatchObject(timedOut)
  await clock.settle(leadership.send(record('next')))
  expect(values()).toEqual(['next'])
})

test.each([undefined, 60_000])(
  'a callback has at most 23 s of the default lease, with timeoutMs %s',
  async (timeoutMs) => {
    const outcome = leadership.transact(() => pause(100_000), { timeoutMs }).catch((error: unknown) => error)
    expect(Math.round((await durationOf(outcome)) / 1_000)).toBe(23)
    expect(await outcome).toMatchObject(aborted(/timed out/))
    await clock.advance(10_000)
    expect(leadership.signal.aborted).toBe(false)
  },
)

test('a transaction that has ended gives no warning, and refuses its use in the same words for ever', async () => {
  const leaked = await clock.settle(leadership.transact(async (transaction) => transaction, { timeoutMs: 1_000 }))
  const ended = aborted(/after its callback had ended; await each send/, false)
  expect(await failure(leaked.send(record('x')))).toMatchObject(ended)
  await clock.advance(2_000)
  await clock.settle(leadership.resign())
  expect(await failure(leaked.sendOffsets(offsets))).toMatchObject(ended)
  expect([halfways(), values()]).toEqual([[], []])
})

/** The unhandled rejections of this test, which vitest would otherwise report as errors of the run. */
function unhandledRejections(): readonly unknown[] {
  const others = process.listeners('unhandledRejection')
  const reasons: unknown[] = []
  process.removeAllListeners('unhandledRejection').on('unhandledRejection', (reason) => reasons.push(reason))
  onTestFinished(() => {
    process.removeAllListeners('unhandledRejection')
    for (const listener of others) process.on('unhandledRejection', listener)
  })
  return reasons
}

test.each([0, 1, 2, 3, 4, 5, 6, 7, 8])(
  'a send that nobody awaits, %i microtasks after the callback has returned, commits or is an unhandled rejection',
  async (microtasks) => {
    const unhandled = unhandledRejections()
    const sendLate = async (transaction: TransactionScope): Promise<void> => {
      for (let count = 0; count < microtasks; count++) await Promise.resolve()
      void transaction.send(record('late'))
    }
    await clock.settle(leadership.transact(async (transaction) => void sendLate(transaction)))
    await clock.advance(1_000)
    expect([...values(), ...unhandled]).toHaveLength(1)
  },
)

test('a late send is an unhandled rejection only if transact has not rejected in its place', async () => {
  const unhandled = unhandledRejections()
  const sendLate = (transaction: TransactionScope): void =>
    void pause(100).then(() => void transaction.sendOffsets(offsets))
  const own = new Error('never mind')
  const throwing = async (transaction: TransactionScope): Promise<void> => {
    sendLate(transaction)
    throw own
  }
  expect(await failure(leadership.transact(throwing))).toBe(own)
  await clock.advance(1_000)
  expect(unhandled).toEqual([])
  await clock.settle(leadership.transact(async (transaction) => sendLate(transaction)))
  await clock.advance(1_000)
  expect(unhandled).toMatchObject([aborted(/after its callback had ended/, false)])
})

test('sends that nobody awaits commit in order with the bytes of their call, and those of a tick share a request', async () => {
  const produces = cluster.rule({ api: 'Produce', times: 9 }, { do: 'delay', ms: 100 })
  const value = Buffer.alloc(1)
  const work = async (transaction: TransactionScope): Promise<string> => {
    for (const names of ['ab', 'cd']) {
      for (const name of names) void transaction.send({ topic: 'orders', messages: [{ value: value.fill(name) }] })
      await pause(10)
    }
    void transaction.sendOffsets(offsets)
    return 'result'
  }
  expect(await clock.settle(leadership.transact(work))).toBe('result')
  expect(values()).toEqual([...'abcd'])
  expect(produces.treated).toHaveLength(2)
  expect(cluster.committedOffsets('g')).toMatchObject([{ offset: 7n, metadata: 'kept' }])
})

test('a callback that throws rejects its sends that wait, and the abort covers the one in flight', async () => {
  const slow = cluster.rule({ api: 'Produce' }, { do: 'delay', ms: 100 })
  const own = new Error('never mind')
  const sends: Promise<unknown>[] = []
  const work = async (transaction: TransactionScope): Promise<void> => {
    sends.push(transaction.send(record('in flight')))
    await slow.hit()
    sends.push(transaction.send(record('waits')), transaction.sendOffsets(offsets))
    throw own
  }
  expect(await failure(leadership.transact(work))).toBe(own)
  const rejected = { reason: aborted(/callback had ended/, false) }
  expect(await clock.settle(Promise.allSettled(sends))).toMatchObject([{ status: 'fulfilled' }, rejected, rejected])
  await clock.settle(leadership.send(record('next')))
  expect([values(), cluster.committedOffsets('g')]).toEqual([['next'], []])
})

test.each([
  ['the broker', { value: Buffer.alloc(1_100_000) }, 10],
  ['the client', { value: 'x', partition: 1 }, 3],
])('a send that %s refuses fails later sends and the commit, although it is caught', async (_, message, kafkaCode) => {
  const outcomes: unknown[] = []
  const work = async (transaction: TransactionScope): Promise<void> => {
    for (const one of [{ value: 'before' }, message, { value: 'after' }, { value: 'x', partition: -1 }])
      outcomes.push(await transaction.send({ topic: 'orders', messages: [one] }).catch((error: unknown) => error))
  }
  const refused = { code: 'REFUSED', kafkaCode }
  expect(await failure(leadership.transact(work))).toMatchObject(refused)
  expect(outcomes).toMatchObject([[{ offset: 0n }], refused, refused, { code: 'CONFIG' }])
  expect(values()).toEqual([])
})

test.each([
  [1_000, 500],
  [20_000, 4_000],
])('with timeoutMs %i, a missing topic is named within %i ms', async (timeoutMs, withinMs) => {
  const outcome = leadership
    .transact((transaction) => transaction.send(toMissing), { timeoutMs })
    .catch((error: unknown) => error)
  expect(await durationOf(outcome)).toBeLessThan(withinMs + 1)
  expect(await outcome).toMatchObject({ code: 'REFUSED', topic: 'gone', kafkaCode: 3 })
})

test('a topic whose lookup keeps failing is not called missing', async () => {
  cluster.rule({ api: 'Metadata', times: 1_000 }, { do: 'cut' })
  const sent = leadership.transact((transaction) => transaction.send(record('x')), { timeoutMs: 1_000 })
  expect(await failure(sent)).toMatchObject({
    code: 'TRANSPORT',
    retriable: true,
    message: expect.stringMatching(/metadata of topic 'orders'.* brokers are up/),
  })
})

test.each([
  ['send', (): Promise<unknown> => leadership.send(record('x'))],
  ['transact', (): Promise<unknown> => leadership.transact(async () => undefined)],
])("the leadership's %s within the callback is told to use the transaction", async (name, call) => {
  expect(await failure(leadership.transact(call))).toMatchObject(
    aborted(new RegExp(`^${name}\\(\\) .* 'pump'; use the transaction`), false),
  )
})

test('a task that the callback has started may use the leadership after the commit', async () => {
  const work = async () => ({ task: pause(100).then(() => leadership.send(record('later'))) })
  const { task } = await clock.settle(leadership.transact(work))
  expect(await clock.settle(task)).toHaveLength(1)
})

test.each([
  ['is fenced', { do: 'answer', errorCode: 90 }, { code: 'FENCED' }],
  ['is lost', { do: 'cut' }, { code: 'LEASE_EXPIRED' }],
  [
    'is refused',
    { do: 'answer', errorCode: 53 },
    { code: 'TERM_ENDED', message: expect.stringContaining('EndTxn(abort) answered') },
  ],
] as const)("an abort that %s ends the term, and the caller gets the callback's error", async (_, fault, reason) => {
  const own = new Error('never mind')
  cluster.rule({ api: 'EndTxn', times: 1_000 }, fault)
  const work = async (transaction: TransactionScope): Promise<void> => {
    await transaction.send(record('x'))
    throw own
  }
  expect(await failure(leadership.transact(work))).toBe(own)
  expect(leadership.signal.reason).toMatchObject(reason)
})
