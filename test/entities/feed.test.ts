/** `feed`: exactly once, dead letters, and the pause at the bound for due messages. */
import { Registry } from 'prom-client'
import { beforeEach, describe, expect, test } from 'vitest'
import { coordinationError } from '../../src/base/errors.js'
import { membersTable } from '../../src/cli/output/fleet-text.js'
import { connect, defineEntity } from '../../src/entities/index.js'
import { type FedRecord, Fleet } from '../../src/fleet/index.js'
import { internalsOfFleet } from '../../src/fleet/internals.js'
import type { GuardedRecord } from '../../src/index.js'
import { collectMetrics } from '../../src/metrics/index.js'
import { testEntities } from '../../src/testing/index.js'
import { scrape } from '../metrics/scrape.js'
import { ask, createTopics, group, numbers, recordOf, write } from '../support/input-topic.js'
import { clock, cluster, failure, pause, record, until, values, written } from '../support/memory.js'
import { Account, type Accounts, connected, defineAccount, processOf, script, served, useAccounts } from './accounts.js'

useAccounts()
beforeEach(() => createTopics(2))

/** Its entity writes the record's value to `orders`. */
const copy = ({ value }: Pick<FedRecord, 'value'>): GuardedRecord =>
  Account.message('bob').run(script((_, turn) => turn.send(record(String(value)))))
const sorted = (): readonly string[] => values().toSorted((a, b) => Number(a) - Number(b))
const fed = (): number =>
  cluster.committedOffsets('mandate-feed-accounts').reduce((sum, { offset }) => sum + Number(offset), 0)

/** Writes the next number to each partition, twice a second. */
async function trickle(all: string[], partitions: number, seconds: number): Promise<void> {
  for (let step = 0; step < 2 * seconds; step++) {
    for (let partition = 0; partition < partitions; partition++) {
      write(partition, [String(all.length)])
      all.push(String(all.length))
    }
    await clock.advance(500)
  }
}

test.each(['serve', 'connect', 'connect by name'])(
  'feeds old and new records without a warning, after %s',
  async (how) => {
    const [a, b] = [processOf('a'), processOf('b')]
    let accounts = await served(a)
    if (how === 'connect') accounts = connected(b)
    if (how === 'connect by name') accounts = connect<typeof Account>({ client: b.client, name: 'accounts' })
    write(0, ['2', '0'])
    const feeding = accounts.feed(
      'in',
      async ({ value }) =>
        String(value) === '0' ? undefined : numbers(Number(value)).map(() => Account.message('bob').deposit(1)),
      { from: 'earliest' },
    )
    await clock.advance(4_000)
    write(1, ['3'])
    await clock.advance(1_000)
    expect(await clock.settle(accounts.get('bob').balance())).toBe(5)
    expect([...a.warnings, ...b.warnings]).toEqual([])
    await clock.settle(Promise.all([accounts.fleet.leave(), feeding]))
  },
)

test('warns when a group without offsets meets old records', async () => {
  const a = processOf('a')
  write(0, ['0'])
  void (await served(a)).feed('in', copy)
  await until(() => values().length === 1)
  expect(a.warnings).toEqual([expect.stringContaining("'mandate-feed-accounts' has no offset")])
})

test('a signal stops the feed, also while its function hangs, and the next feed goes on there', async () => {
  const [accounts, stop] = [await served(), new AbortController()]
  write(0, ['0', '1'])
  const slow = (one: FedRecord) => pause(one.offset === '0' ? 2_000 : 1e9).then(() => copy(one))
  const feeding = accounts.feed('in', slow, { signal: stop.signal })
  await clock.advance(70_000)
  expect(values()).toEqual(['0'])
  expect(accounts.fleet.health().problem).toMatch(/offset 1 of in-0.*has not settled/)
  stop.abort()
  await clock.settle(feeding)
  void accounts.feed('in', copy)
  await clock.advance(5_000)
  expect([values(), accounts.fleet.health().isHealthy]).toEqual([['0', '1'], true])
})

test('each record counts once while members notice added partitions at different times, and one crashes', async () => {
  const link = cluster.link()
  const [a, b, c] = [processOf('a', { kafka: link }), processOf('b'), processOf('c')]
  const all: string[] = []
  for (const one of [a, b]) {
    void (await served(one)).feed('in', copy, { from: 'earliest' })
    await trickle(all, 2, 3)
  }
  await ask({ api: 'CreatePartitions', topic: 'in', count: 5 })
  void (await served(c)).feed('in', copy, { from: 'earliest' })
  await trickle(all, 5, 14)
  expect(sorted()).toEqual(all)
  expect([a, b, c].flatMap(({ warnings }) => warnings)).toEqual([])
  link.cut()
  await trickle(all, 5, 2)
  await clock.advance(20_000)
  expect(sorted()).toEqual(all)
})

test('takes over from a loop of lead with the same group, in a rolling deploy', async () => {
  const { fleet } = await served()
  const all: string[] = []
  void fleet.lead('in', 2, async (shard) => {
    for await (const { messages, offsets } of shard.read('in', group)) await shard.send(messages.map(copy), { offsets })
  })
  await trickle(all, 2, 4)
  void (await served(processOf('b'))).feed('in', copy, group)
  await trickle(all, 2, 4)
  void fleet.leave()
  await trickle(all, 2, 4)
  expect(sorted()).toEqual(all)
})

test('goes on if the topic has fewer partitions than it has counted', async () => {
  const feeding = (await served()).feed('in', copy)
  await clock.advance(200)
  cluster.deleteTopic('in')
  cluster.createTopic('in')
  await Promise.race([feeding, clock.advance(5_000)])
  write(0, ['0'])
  await until(() => values().length === 1)
})

test('waits for Kafka at its start', async () => {
  const accounts = await served()
  write(0, ['0'])
  cluster.stopBroker(1)
  void accounts.feed('in', copy)
  await clock.advance(60_000)
  cluster.startBroker(1)
  await until(() => values().length === 1, 60_000)
})

test('refuses bad arguments and missing topics', async () => {
  const { feed } = await served()
  const byEntity = new Fleet({
    client: processOf('b').client,
    name: 'other',
    placement: 'load',
    durable: { initial: () => ({}) },
  })
  expect(await failure(byEntity.feed('in', copy))).toMatchObject({ code: 'CONFIG', option: 'placement' })
  expect(await failure(feed('in', undefined as never))).toMatchObject({ option: 'toMessages' })
  expect(await failure(feed('in', copy, { groupId: '' }))).toMatchObject({ option: 'groupId' })
  expect(await failure(feed('in', copy, { deadLetters: 'in' }))).toMatchObject({ option: 'deadLetters' })
  expect(await failure(feed('in', copy, { from: 'none' }))).toMatchObject({ option: 'from' })
  expect(await failure(feed('typo', copy))).toMatchObject({ code: 'REFUSED', topic: 'typo' })
  expect(await failure(feed('in', copy, { deadLetters: 'typo' }))).toMatchObject({ code: 'REFUSED', topic: 'typo' })
})

test('runs in testEntities', async () => {
  const Counter = defineEntity({
    name: 'counters',
    initial: () => ({ n: 0 }),
    methods: { add: (state) => ++state.n, emit: (_state, name: string, turn) => turn.send(record(name)) },
  })
  await using world = await testEntities([Counter])
  const counters = world.of(Counter)
  void counters.feed('orders', ({ value }) => Counter.message(String(value)).add())
  await counters.get('a').emit('b')
  await counters.get('a').emit('b')
  expect(await counters.get('b').add()).toBe(3)
})

describe('a function that throws', () => {
  test('makes a dead letter with the origin and the error, also of a record that is too large to copy', async () => {
    write(1, ['0', 'bad', '1'])
    cluster.append('in', 1, { records: [recordOf('x'.repeat(1_048_400), null)] })
    const strict = (one: FedRecord) => (Number.isNaN(Number(one.value)) ? Account.message('').deposit(1) : copy(one))
    void (await served()).feed('in', strict, { deadLetters: 'out' })
    await clock.advance(5_000)
    expect(values()).toEqual(['0', '1'])
    const letters = (await written('out')).map(({ key, value, headers }) =>
      Object.fromEntries(Object.entries({ key, value, ...headers }).map(([name, bytes]) => [name, String(bytes)])),
    )
    const origin = {
      'mandate-origin-topic': 'in',
      'mandate-origin-partition': '1',
      'mandate-error': expect.stringContaining('name'),
    }
    expect(letters.sort((a, b) => String(a.key).localeCompare(String(b.key)))).toMatchObject([
      { ...origin, key: 'bad', value: 'bad', 'mandate-origin-offset': '1' },
      { ...origin, value: '', 'mandate-origin-offset': '3', 'mandate-omitted-bytes': '1048400' },
    ])
  })

  test.each([
    ['without deadLetters', new Error('Oops'), undefined],
    ["at a registry's outage", coordinationError('REGISTRY', 'Oops', { retriable: true } as never), 'out'],
    ['at a reader that is too old', coordinationError('SCHEMA', 'Oops', { incompatible: true }), 'out'],
    ['at a network error', new TypeError('Oops', { cause: { code: 'ECONNREFUSED' } }), 'out'],
    ['at a retriable error', Object.assign(new Error('Oops'), { retriable: true }), 'out'],
  ])('stops only its partition, at the record, %s', async (_, error, deadLetters) => {
    const accounts = await served()
    let isBroken = true
    write(0, ['0', '1', '2'])
    write(1, ['3'])
    void accounts.feed('in', (one) => (isBroken && one.offset === '1' ? Promise.reject(error) : copy(one)), {
      deadLetters,
    })
    await clock.advance(10_000)
    expect([sorted(), fed()]).toEqual([['0', '3'], 2])
    expect(accounts.fleet.health().problem).toMatch(/offset 1 of in-0.*Oops/)
    isBroken = false
    await clock.advance(11_000)
    expect([sorted(), values('out'), accounts.fleet.health().isHealthy]).toEqual([numbers(4), [], true])
  })
})

describe('the bound for due messages', { timeout: 60_000 }, () => {
  const [bound, maxMessages] = [200, 20]
  const Patient = defineAccount({ retry: { pausesMs: [400_000] } })

  function feedBounded({ fleet, feed }: Accounts, toMessage: (one: FedRecord) => GuardedRecord): void {
    internalsOfFleet(fleet).participation.maxDue = bound
    void feed('in', toMessage, { maxMessages })
  }

  test('a feed ten times faster than its entities keeps the backlog bounded, also through a crash', async () => {
    const link = cluster.link()
    await served(processOf('a', { kafka: link }))
    await served(processOf('b'))
    const slow = script((_, turn) => pause(50).then(() => turn.send(record(''))))
    feedBounded(connected(), () => Account.message('bob').run(slow))
    let most = 0
    for (let second = 0; second < 150 && values().length < 1_000; second++) {
      if (second < 5) write(second % 2, numbers(200))
      if (second === 15) link.cut()
      await clock.advance(1_000)
      most = Math.max(most, fed() - values().length)
    }
    expect(values()).toHaveLength(1_000)
    expect(most).toBeGreaterThan(bound / 2)
    expect(most).toBeLessThanOrEqual(bound + maxMessages)
  })

  test('a pause is a notice that names the fullest entity, and a problem after five minutes', async () => {
    const [a, registry] = [processOf('a'), new Registry()]
    collectMetrics({ client: a.client, registry })
    const accounts = await served(a, {}, Patient)
    const { fleet } = accounts
    let isDead = true
    const call = script(() => isDead && Promise.reject(new Error('Down')))
    write(0, numbers(300))
    feedBounded(accounts, () => Account.message('bob').run(call))
    await clock.advance(30_000)
    expect(fleet.health()).toMatchObject({
      isHealthy: true,
      notices: [
        expect.stringContaining('in backoff or postponed hold 200'),
        expect.stringMatching(/'in' has paused.*'bob' \(200\)/),
      ],
    })
    expect(await clock.settle(fleet.backlog())).toMatchObject({
      due: 200,
      paused: 1,
      mostDue: [{ entity: 'bob', due: 200 }],
    })
    const table = membersTable(await clock.settle(fleet.members()))
    expect(table).toMatch(/longest queues: 'bob' \(200\).*in backoff after a failure, or postponed: 1;/s)
    expect(table, 'the 200 are overdue, but the figure leaves them out').not.toContain('overdue by')
    expect(await scrape(registry)).toMatchObject({ 'mandate_fleet_paused_entities{fleet="accounts"}': 1 })
    await clock.advance(280_000)
    expect(fleet.health().problem).toMatch(/'in' has paused/)
    expect(a.warnings.filter((text) => text.includes('has paused'))).toHaveLength(1)
    isDead = false
    await clock.settle(
      accounts.get('ann').run(script((_, turn) => turn.setTimer('far', Account.timer.deposit(1), { afterMs: 1e9 }))),
    )
    await clock.advance(120_000)
    expect([fed(), fleet.health().isHealthy, fleet.health().notices]).toEqual([300, true, undefined])
    expect(await clock.settle(fleet.backlog())).toMatchObject({ pending: 1, due: 0, paused: 0, mostDue: [] })
  })

  test('a restart of a lone member lets nothing more through', async () => {
    const failing = script(() => Promise.reject(new Error('Down')))
    write(0, numbers(1_000))
    for (let starts = 0; starts < 3; starts++) {
      const accounts = await served(processOf('a'), {}, Patient)
      feedBounded(accounts, () => Account.message('bob').run(failing))
      await clock.advance(20_000)
      expect(fed()).toBe(bound)
      await clock.settle(accounts.fleet.leave())
    }
  })

  test('timers that are not due do not count', async () => {
    write(0, numbers(500))
    feedBounded(await served(), () => Account.message('bob', { afterMs: 3_600_000 }).deposit(1))
    await until(() => fed() === 500, 30_000)
  })

  test('holds while nobody serves the entities, and a paused feed can leave', async () => {
    await clock.settle((await served()).fleet.leave())
    const accounts = connected()
    write(0, numbers(500))
    feedBounded(accounts, () => Account.message('bob').deposit(1))
    await clock.advance(90_000)
    expect([fed(), accounts.fleet.health().notices]).toEqual([bound, [expect.stringContaining('is unknown')]])
    await clock.settle(accounts.fleet.leave())
    feedBounded(await served(processOf('b')), () => Account.message('bob').deposit(1))
    await until(() => fed() === 500, 30_000)
  })

  test('1,000 dead customers and a backlog of 10,000 do not hold up a healthy customer', async () => {
    const accounts = await served(undefined, {}, Patient)
    const failing = script(() => Promise.reject(new Error('Down')))
    write(0, [...numbers(1_000), ...Array<string>(10_000).fill('0')])
    void accounts.feed('in', (one) =>
      String(one.key) === 'ok' ? copy(one) : Account.message(String(one.key)).run(failing),
    )
    await clock.advance(16_000)
    expect(await clock.settle(accounts.fleet.backlog())).toMatchObject({ due: 11_000, paused: 1_000 })
    write(0, ['ok'])
    await until(() => values().length === 1, 200)
  })
})
