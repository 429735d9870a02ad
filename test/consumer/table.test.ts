/** A table, and a pass over one partition, while the log changes under them. */
import { describe, expect, test } from 'vitest'
import { type PassOptions, passOver } from '../../src/consumer/partition-pass.js'
import { ask, createTopics, numbers, recordOf, write } from '../support/input-topic.js'
import { clock, cluster, failure, pause, useCluster, watchedClient } from '../support/memory.js'
import { connect } from './readers.js'
import { fetched, responding, servicesOn } from './responses.js'

useCluster()

/** Each response has one batch. `between` runs after each. */
const batchByBatch = (between: () => void = () => undefined) =>
  responding(
    fetched(({ batches }) => {
      between()
      return { batches: batches.slice(0, 1) }
    }),
  )

async function pass(options: Partial<PassOptions> = {}, kafka = batchByBatch()): Promise<string[]> {
  const keys: string[] = []
  const all = { topic: 'in', subject: {}, signal: new AbortController().signal, ...options }
  for await (const records of passOver(servicesOn(kafka), 0, all)) keys.push(...records.map(({ key }) => String(key)))
  return keys
}

const tableKeys = async () => [...(await watchedClient({ kafka: batchByBatch() }).client.table('in')).keys()]

describe.each([
  ['a table', tableKeys, ['c']],
  ['a pass', () => pass(), ['a', 'c']],
])('%s', (_, read, afterRetention) => {
  /** Reads one of three records, makes the change, and reads on. */
  async function interruptedBy(change: () => unknown): Promise<unknown> {
    createTopics(1)
    for (const key of ['a', 'b', 'c']) write(0, [key])
    const slow = cluster.rule({ api: 'Fetch', skip: 1 }, { do: 'delay', ms: 1_500 })
    const outcome = read().catch((error: unknown) => error)
    await clock.settle(slow.hit())
    await change()
    return await clock.settle(outcome)
  }

  test('goes on behind what retention removes', async () => {
    expect(await interruptedBy(() => ask({ api: 'DeleteRecords', topic: 'in', partition: 0, offset: 2n }))).toEqual(
      afterRetention,
    )
  })

  test('can be tried again if its topic is recreated', async () => {
    const error = await interruptedBy(() => {
      cluster.deleteTopic('in')
      cluster.createTopic('in')
      write(0, numbers(5))
    })
    expect(error).toMatchObject({
      code: 'TRANSPORT',
      retriable: true,
      message: expect.stringMatching(/in-0.*recreated; try again/),
    })
  })

  test('is refused if its topic is deleted', async () => {
    expect(await interruptedBy(() => cluster.deleteTopic('in'))).toMatchObject({
      code: 'REFUSED',
      topic: 'in',
      partition: -1,
      kafkaCode: 3,
      message: expect.stringMatching(/'in' was deleted.*read again/),
    })
  })

  test('asks nothing after its end', async () => {
    await interruptedBy(() => undefined)
    const { treated } = cluster.rule({}, { do: 'delay', ms: 0 })
    await clock.advance(11_000)
    expect(treated).toEqual([])
  })
})

test('a pass keeps to its partition, its start and its signal', async () => {
  createTopics(2)
  for (const partition of [0, 1]) write(partition, numbers(3))
  expect(await clock.settle(pass({ from: 1n }))).toEqual(['1', '2'])
  expect(await failure(pass({ signal: AbortSignal.abort('enough') }))).toBe('enough')
})

test.each(['Metadata', 'ListOffsets', 'Fetch'] as const)(
  "a pass ends at the caller's limit while it waits for %s",
  async (api) => {
    createTopics(1)
    write(0, ['a'])
    cluster.rule({ api }, { do: 'delay', ms: 500 })
    const limit = <T>(wait: Promise<T>): Promise<T> =>
      Promise.race([wait, pause(100).then(() => Promise.reject(new Error('late')))])
    expect(await failure(pass({ limit }))).toMatchObject({ message: 'late' })
  },
)

test('a pass follows a key however often the cleaner overtakes it', async () => {
  createTopics(1)
  let round = 0
  const rewrite = (): void => {
    if (round++ > 40) return
    for (const key of [`cold ${round}`, 'hot']) write(0, [key])
    cluster.clean('in', 0)
  }
  rewrite()
  expect(await clock.settle(pass({}, batchByBatch(rewrite)))).toContain('hot')
})

test('a table keeps values that grow or are empty, and decides between partitions by time and then by number', async () => {
  createTopics(2)
  const at = (timestamp: bigint, key: string, value: string | null) => ({ ...recordOf(value, key), timestamp })
  cluster.append('in', 0, {
    records: [at(1n, 'grown', 'a'), at(1n, 'grown', 'abc'), at(1n, 'empty', ''), at(1n, '\ufffd', 'text')],
  })
  cluster.append('in', 0, {
    records: [at(1n, 'moved', 'old'), at(3n, 'moved', 'new'), at(1n, 'tie', '0'), at(1n, 'gone', 'old')],
  })
  cluster.append('in', 1, { records: [at(2n, 'moved', 'mid'), at(1n, 'tie', '1'), at(2n, 'gone', null)] })
  const table = await clock.settle(connect().client.table('in', { partitions: [1, 0] }))
  expect(Object.fromEntries([...table].map(([key, value]) => [key, String(value)]))).toEqual({
    grown: 'abc',
    empty: '',
    '\ufffd': 'text',
    moved: 'new',
    tie: '1',
  })
})

test('a key that is no text is FORMAT, also with an empty value', async () => {
  createTopics(1)
  cluster.append('in', 0, { records: [{ ...recordOf(''), key: Buffer.of(0xff) }] })
  expect(await failure(connect().client.table('in'))).toMatchObject({ code: 'FORMAT', part: 'key' })
})

describe('a table that meets a hole', () => {
  async function holed() {
    cluster.createTopic('in', { configs: { 'delete.retention.ms': '1000' } })
    for (const key of ['a', 'b', 'b']) write(0, [key])
    await clock.advance(5_000)
    cluster.clean('in', 0)
    return watchedClient({ kafka: batchByBatch() })
  }

  test.each([
    [900, 1, 1],
    [1_100, 1, 2],
  ])('and takes %i ms %i time is read %i times if tombstones stay for 1 s', async (ms, times, readings) => {
    const { client, warnings } = await holed()
    cluster.rule({ api: 'Fetch', times }, { do: 'delay', ms })
    const { treated } = cluster.rule({ api: 'ListOffsets', times: 99 }, { do: 'delay', ms: 0 })
    expect([...(await clock.settle(client.table('in'))).keys()]).toEqual(['a', 'b'])
    expect([treated.length, warnings]).toEqual([2 * readings, []])
  })

  test('is refused if both readings take longer than tombstones stay', async () => {
    const { client } = await holed()
    cluster.rule({ api: 'Fetch', times: 99 }, { do: 'delay', ms: 1_100 })
    expect(await failure(client.table('in'))).toMatchObject({
      code: 'TOPIC',
      topic: 'in',
      setting: 'delete.retention.ms',
      message: expect.stringMatching(/'in' was read twice.*Raise delete.retention.ms .* \d+ ms/),
    })
  })

  test('asks only once for settings that it may not read, and assumes a day', async () => {
    const { client, warnings } = await holed()
    cluster.rule({ api: 'Fetch', times: 9 }, { do: 'delay', ms: 1_100 })
    const { treated } = cluster.rule({ api: 'DescribeConfigs', times: 9 }, { do: 'answer', errorCode: 29 })
    for (const _ of [1, 2]) await clock.settle(client.table('in'))
    expect([treated.length, warnings]).toEqual([1, []])
  })

  test('can be cancelled while it asks for the settings, and does without them if no response comes', async () => {
    const { client } = await holed()
    const lost = cluster.rule({ api: 'DescribeConfigs', times: 99 }, { do: 'drop' })
    const stop = new AbortController()
    const table = client.table('in', { signal: stop.signal })
    await clock.settle(lost.hit())
    stop.abort('enough')
    expect(await failure(table)).toBe('enough')
    expect((await clock.settle(client.table('in'))).size).toBe(2)
  })
})
