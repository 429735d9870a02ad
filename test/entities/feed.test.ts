/** `feed`: exactly once, and dead letters. */
import { beforeEach, describe, expect, test } from 'vitest'
import { coordinationError } from '../../src/base/errors.js'
import { connect, defineEntity } from '../../src/entities/index.js'
import { type FedRecord, Fleet } from '../../src/fleet/index.js'
import { testEntities } from '../../src/testing/index.js'
import { ask, createTopics, group, numbers, recordOf, write } from '../support/input-topic.js'
import { clock, cluster, failure, pause, record, until, values, written } from '../support/memory.js'
import { Account, connected, processOf, served, useAccounts } from './accounts.js'
import { copy, fed } from './fed-accounts.js'

useAccounts()
beforeEach(() => createTopics(2))

const sorted = (): readonly string[] => values().toSorted((a, b) => Number(a) - Number(b))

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

test("in testEntities, gets the records of a leader of the world's client", async () => {
  const Counter = defineEntity({ name: 'counters', initial: () => ({ n: 0 }), methods: { add: (state) => ++state.n } })
  await using world = await testEntities([Counter])
  void world.of(Counter).feed('orders', ({ value }) => Counter.message(String(value)).add())
  const producer = await world.client.acquire('producer')
  await producer.send(record('a'))
  await world.advance(1_000)
  expect(await world.of(Counter).get('a').add()).toBe(2)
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
