/** What one term remembers and writes about the attempts of its messages. The store is a map. */
import { describe, expect, test } from 'vitest'
import type { PendingMessage } from '../../../src/fleet/durable/store/due-messages.js'
import { AttemptLog, type AttemptLogOptions } from '../../../src/fleet/messages/attempt-log.js'
import {
  type Attempts,
  attemptsIn,
  encodeAttempts,
  encodeAttemptsKey,
  noAttempts,
} from '../../../src/format/fleet/attempts.js'

const beganAt = 100_000
const failed: Attempts = { ...noAttempts, failures: 1 }
const messageOf = (id: string, { dueAt = 40_000, entity = 'bank/ann', isNamed = false } = {}) =>
  ({ id, entity, afterMs: 0, ref: { dueAt }, ...(isNamed && { isNamed }) }) as unknown as PendingMessage
const [a, b] = [messageOf('a'), messageOf('b')]

/** `inherited` is the record that an earlier term has left for the message `a`. */
function setUp(uncleanAt?: number, inherited?: Partial<Attempts>) {
  const world = { now: beganAt, term: 1n, isDown: false, isUndeleted: true }
  const records = new Map<string, Buffer>()
  if (inherited) records.set(encodeAttemptsKey(a), Buffer.from(encodeAttempts({ ...noAttempts, ...inherited })))
  const write = async ({ messages }: { messages: { key: string; value: string }[] }): Promise<void> => {
    if (world.isDown) throw new Error('down')
    for (const { key, value } of messages) records.set(key, Buffer.from(value))
  }
  const log = new AttemptLog({
    uncleanAt,
    term: { term: 1n },
    process: { name: 'this' },
    inbox: { attempted: new Set(inherited && ['a']), isUndeleted: () => world.isUndeleted },
    membership: {
      brokerNow: () => world.now,
      termOf: () => world.term,
      prepare: (sent: unknown) => sent,
      sendOnce: write,
    },
    store: {
      isUnwritable: () => false,
      loadDeadline: () => undefined,
      newest: (_: number, key: Uint8Array) => ({ value: records.get(Buffer.from(key).toString()) }),
    },
    commit: (_: string, sent: Parameters<typeof write>[0]) => write(sent),
  } as unknown as AttemptLogOptions)
  return {
    log,
    world,
    records,
    stored: (message: PendingMessage) => attemptsIn(records.get(encodeAttemptsKey(message))),
  }
}

describe('a large journal', () => {
  const journal = { calls: [{ key: 'list.0', result: JSON.stringify('x'.repeat(50_000)) }] }

  test('leaves the memory once it is stored, and comes back for an attempt', async () => {
    const { log, records } = setUp()
    log.keep(a, { journal, hasNewIds: false })
    await log.store(a, { ...log.of(a), failures: 1 })
    expect([log.of(a).journal?.calls, log.journalBytesOf(a) > 50_000]).toEqual([[], true])
    expect((await log.wholeOf(a)).journal).toEqual(journal)
    records.clear()
    await expect(log.wholeOf(a)).rejects.toThrow('is gone')
  })

  test('is written whole until a write has succeeded, and again when it is held', async () => {
    const { log, world, stored } = setUp()
    world.isDown = true
    await log.store(a, { ...failed, journal })
    expect((await log.wholeOf(a)).journal).toEqual(journal)
    world.isDown = false
    await log.storeAgain(a)
    await log.store(a, { ...failed, failures: 2, journal })
    expect(stored(a)).toMatchObject({ failures: 1, journal })
    await log.store(a, { ...failed, failures: 3, journal: { ...journal, held: 'why' } })
    expect(stored(a)).toMatchObject({ failures: 3, journal: { ...journal, held: 'why' } })
  })
})

describe('the age of an inner call', () => {
  test.each([
    [0, { mayHaveRun: false }],
    [5_000, {}],
    [65_000, { uncleanAt: beganAt }],
    [65_000, { failures: 1 }],
    [0, { dueAt: beganAt }],
    [0, { isNamed: true }],
    [65_000, { isNamed: true, failures: 1 }],
  ])('is %i ms, 5 s after a takeover and 65 s after the due time, with %o', (ageMs, changes) => {
    const { uncleanAt, failures, mayHaveRun, ...fields } = {
      uncleanAt: undefined,
      failures: 0,
      mayHaveRun: true,
      ...changes,
    }
    const { log, world } = setUp(uncleanAt)
    const message = messageOf('a', fields)
    log.setCounts(message, { ...noAttempts, failures })
    world.now += 5_000
    if (mayHaveRun) log.trackFirstRun(message, { attempt: 1, round: 0 })
    expect(log.ageOfCall(message, 'pay', 'derived', mayHaveRun)).toBe(ageMs)
  })

  test.each<[string, number, number | undefined, PendingMessage, Partial<Attempts>]>([
    ['a death', 760_000, beganAt, a, {}],
    ['a death, for a named timer', 760_000, beganAt, messageOf('a', { isNamed: true }), {}],
    ['a death that followed a pause', 710_000, beganAt, a, { postponed: { count: 1, until: 90_000 } }],
    ['a death during a pause', 0, beganAt, a, { postponed: { count: 1, until: 110_000 } }],
    ['a failure at an earlier owner', 760_000, undefined, a, failed],
    ['a clean handover', 0, undefined, a, {}],
  ])('that only a later attempt reaches is, after %s, %i ms', (_, ageMs, uncleanAt, message, before) => {
    const { log, world } = setUp(uncleanAt)
    log.setCounts(message, { ...noAttempts, ...before })
    log.trackFirstRun(message, { attempt: 1, round: before.postponed?.count ?? 0 })
    world.now += 700_000
    expect(log.ageOfCall(message, 'pay', 'derived', false)).toBe(ageMs)
  })

  test('begins anew when a forgotten message id is used again', () => {
    const { log, world } = setUp()
    const ages = () => [a, b].map((message) => log.ageOfCall(message, 'pay', 'derived', false))
    ages()
    world.now += 7
    expect(ages()).toEqual([7, 7])
    log.forget('a')
    expect(ages()).toEqual([0, 7])
  })

  test("is kept for a message's first 100 calls", () => {
    const { log, world } = setUp()
    for (let call = 1; call <= 101; call++) log.ageOfCall(a, String(call), 'derived', false)
    world.now += 7
    expect(['1', '100', '101'].map((id) => log.ageOfCall(a, id, 'derived', false))).toEqual([7, 7, 0])
  })
})

test.each<[string, boolean, number | undefined, number, Attempts?]>([
  ['after a clean end', false, undefined, 0],
  ['that was due within a second of a death', true, 50_000, 51_000],
  ['that was due later', false, 50_000, 51_001],
  ['that runs early, just after a death', true, beganAt, 200_000],
  ['that was only announced', true, undefined, 0, noAttempts],
  ['that has failed', false, undefined, 0, failed],
  ['that was postponed', false, undefined, 0, { ...noAttempts, postponed: { count: 1 } }],
])('a message %s may have killed its owner: %s', (_, expected, uncleanAt, dueAt, attempts = undefined) => {
  const { log } = setUp(uncleanAt)
  if (attempts) log.setCounts(a, attempts)
  expect(log.mayHaveKilled(messageOf('a', { dueAt }))).toBe(expected)
})

describe('an inherited record', () => {
  test.each([
    { aloneIn: 'other', uncleanAt: beganAt, deaths: 1 },
    { aloneIn: 'other', uncleanAt: undefined, deaths: 0 },
    { aloneIn: 'this', uncleanAt: beganAt, deaths: 0 },
    { aloneIn: undefined, uncleanAt: beganAt, deaths: 0 },
  ])(
    'alone in $aloneIn, with an unclean end at $uncleanAt, counts $deaths deaths',
    async ({ aloneIn, uncleanAt, deaths }) => {
      const { log, stored } = setUp(uncleanAt, { unfinished: 1, aloneIn })
      await log.load([a])
      expect(stored(a)).toMatchObject({ deaths, unfinished: 1, aloneIn: undefined })
      expect(log.load([a, b])).toBeUndefined()
    },
  )

  test.each([
    [Number.POSITIVE_INFINITY, beganAt],
    [200_000, 200_000],
  ])('that is postponed until %d pauses until %d', async (until, expected) => {
    const { log } = setUp(undefined, { postponed: { count: 1, until } })
    await log.load([a])
    expect(log.of(a).postponed).toEqual({ count: 1, until: expected })
  })

  test('loses the pause of a policy that was removed', async () => {
    const { log } = setUp(undefined, { failures: 1, policy: { step: 1, error: 'no', nextAt: 200_000 } })
    await log.load([a])
    expect(log.of(a)).toEqual(failed)
  })
})

describe('an announcement', () => {
  test.each([
    ['of a pending message', true, a, {}],
    ['of a deleted message', false, a, { isUndeleted: false }],
    ['of a named timer', true, messageOf('a', { isNamed: true }), { isUndeleted: false }],
    ['of a lost term', false, a, { term: 2n }],
  ])('%s is withdrawn: %s', async (_, isWithdrawn, message, changes) => {
    const { log, world, stored } = setUp()
    await log.announce([message], 'any')
    expect(stored(message).unfinished).toBe(1)
    Object.assign(world, changes)
    await log.withdraw()
    expect(stored(message).unfinished).toBe(isWithdrawn ? 0 : 1)
  })

  test.each([
    ['stays after a failure in its batch', failed, [1, 1]],
    ['ends with a pause of its own entity', { ...noAttempts, postponed: { count: 1, until: 200_000 } }, [0, 1]],
  ])('%s', async (_, attempts, unfinished) => {
    const { log, stored } = setUp()
    const other = messageOf('c', { entity: 'bank/bob' })
    await log.announce([a, b], 'any')
    await log.announce([other], 'any')
    await log.store(a, attempts)
    expect([b, other].map((message) => stored(message).unfinished)).toEqual(unfinished)
  })

  test('is not written after stop, but new inner ids are', async () => {
    const { log, stored } = setUp()
    log.stop()
    await log.announce([a], 'any')
    expect(stored(a)).toEqual(noAttempts)
    log.keep(a, { journal: undefined, hasNewIds: true })
    await log.withdraw()
    expect(stored(a).postponed).toEqual({ count: 1, firstRound: 0 })
  })
})

test('counts whose write has failed are kept until they are stored', async () => {
  const { log, world, stored } = setUp()
  await log.announce([a], 'any')
  world.isDown = true
  await log.store(a, failed)
  await expect(log.storeAgain(a)).rejects.toThrow('down')
  world.isDown = false
  await log.storeAgain(a)
  expect([stored(a), log.isUnstored(a), log.withdraw()]).toEqual([failed, false, undefined])
})

test('a forgotten message leaves nothing to write', async () => {
  const { log, world } = setUp()
  await log.announce([a], 'any')
  world.isDown = true
  await log.store(a, failed)
  log.forget('a')
  expect([log.mayHaveRecord(a), log.isUnstored(a), log.withdraw()]).toEqual([false, false, undefined])
})
