/** `client.read` and `client.table` on the cluster in memory. */
import { describe, expect, test } from 'vitest'
import type { ReadOptions } from '../../src/index.js'
import { ask, createTopics, numbers, openTransaction, recordOf, write } from '../support/input-topic.js'
import { clock, cluster, failure, until, useCluster, withOrders } from '../support/memory.js'
import { connect, follow, valuesOf } from './readers.js'

const toEnd = { until: 'end' } as const
const read = (options: ReadOptions = {}) => valuesOf(connect().client.read('in', { ...toEnd, ...options }))

describe('on one broker', () => {
  useCluster(withOrders)

  test.each<[string, ReadOptions, string[]]>([
    ['nothing', {}, ['0', '1', '2', 'other']],
    ['latest', { from: 'latest' }, []],
    ['a time', { from: new Date(15) }, ['1', '2']],
    ['a time behind all messages', { from: 1_000 }, []],
    ['an offset', { from: [{ partition: 0, offset: '2' }] }, ['2', 'other']],
    ['partitions', { partitions: [1] }, ['other']],
  ])('%s chooses the messages', async (_, options, expected) => {
    createTopics(2)
    for (const n of [0, 1, 2]) {
      cluster.append('in', 0, { records: [{ ...recordOf(String(n)), timestamp: BigInt(10 + 10 * n) }] })
    }
    write(1, ['other'])
    expect((await read(options)).sort()).toEqual(expected)
  })

  test('batches keep to maxMessages, and each nextOffset resumes behind its batch', async () => {
    createTopics(1)
    write(0, numbers(7))
    const ends: [number, string][] = []
    const loop = connect().client.read('in', { ...toEnd, maxMessages: 3 })
    await valuesOf(loop, ({ messages, nextOffset }) => ends.push([messages.length, nextOffset]))
    expect(ends).toEqual([
      [3, '3'],
      [3, '6'],
      [1, '7'],
    ])
    expect(await read({ from: [{ partition: 0, offset: '3' }] })).toEqual(numbers(4, 3))
  })

  test.each([true, false])(
    'a reading waits for an open transaction, and ends on its marker (commit: %s)',
    async (commits) => {
      createTopics(2)
      const end = await openTransaction('other', { partition: 0, values: ['open'] })
      write(0, ['behind'])
      const { values, ended } = follow(connect().client.read('in', toEnd))
      await clock.advance(2_000)
      expect(values).toEqual([])
      await end(commits)
      expect(await clock.settle(ended)).toBeUndefined()
      expect(values).toEqual(commits ? ['open', 'behind'] : ['behind'])
      expect(await read()).toEqual(values)
    },
  )

  test('the ends are those of the call', async () => {
    createTopics(1)
    write(0, numbers(3))
    const loop = connect().client.read('in', { ...toEnd, maxMessages: 1 })
    await clock.advance(100)
    expect(await valuesOf(loop, () => write(0, ['late']))).toEqual(numbers(3))
  })

  test('a reading ends where compaction has removed the last records', async () => {
    createTopics(1)
    write(0, ['kept'])
    // Compaction drops a record without a key at once, whereas a marker would stay for a day.
    cluster.append('in', 0, { records: [recordOf('dropped', null)] })
    cluster.clean('in', 0)
    expect(await read()).toEqual(['kept'])
  })

  test('a reading ends, with a warning, when retention removes all that was left to read', async () => {
    createTopics(1)
    write(0, numbers(5))
    const { client, warnings } = connect()
    const slow = cluster.rule({ api: 'Fetch' }, { do: 'delay', ms: 500 })
    const { values, ended } = follow(client.read('in', toEnd))
    await clock.settle(slow.hit())
    await ask({ api: 'DeleteRecords', topic: 'in', partition: 0, offset: 5n })
    expect(await clock.settle(ended)).toBeUndefined()
    expect(values).toEqual([])
    expect(warnings.join()).toContain('5 records were removed')
  })

  test('a partition that is added is read from its oldest message', async () => {
    createTopics(1)
    const { values } = follow(connect().client.read('in', { from: 'latest' }))
    await clock.advance(100)
    await ask({ api: 'CreatePartitions', topic: 'in', count: 2 })
    write(1, ['added'])
    await until(() => values.length > 0, 11_000)
    expect(values).toEqual(['added'])
  })

  test('a waiting loop throws the reason of its signal, or CLOSED with its client', async () => {
    createTopics(1)
    const { client } = connect()
    const stop = new AbortController()
    const [stopped, closed] = [follow(client.read('in', { signal: stop.signal })), follow(client.read('in'))]
    await clock.advance(100)
    stop.abort('enough')
    expect(await stopped.ended).toBe('enough')
    await clock.settle(client.close())
    expect(await closed.ended).toMatchObject({ code: 'CLOSED' })
  })

  test('a loop that was left fetches no more', async () => {
    createTopics(1)
    write(0, ['one'])
    const loop = connect().client.read('in')
    await clock.settle(loop.next())
    await loop.return?.()
    await clock.advance(6_000)
    const { treated } = cluster.rule({ times: 1e6 }, { do: 'delay', ms: 0 })
    await clock.advance(30_000)
    expect(treated).toEqual([])
  })

  test('an error names the missing topic, partition or permission', async () => {
    createTopics(1)
    const { client } = connect()
    const named = (text: string) => expect.stringContaining(text)
    expect(await failure(client.table('absent'))).toMatchObject({ code: 'REFUSED', message: named("'absent'") })
    expect(await failure(client.table('in', { partitions: [1] }))).toMatchObject({ message: named('no partition 1') })
    await expect(read({ from: [{ partition: 1, offset: 0 }] })).rejects.toThrow('from names the partition 1')
    cluster.rule({ api: 'Fetch', times: 1e6 }, { do: 'answer', errorCode: 29 })
    write(0, ['one'])
    expect(await failure(client.table('in'))).toMatchObject({ code: 'UNAUTHORIZED', message: named("'in'") })
  })

  test.each([
    [{ from: 'beginning' }, 'from'],
    [{ from: new Date(Number.NaN) }, 'from'],
    [{ from: [{ partition: 0, offset: '-1' }] }, 'from[0].offset'],
    [{ from: [{ topic: 'out', partition: 0, offset: 0 }] }, 'from[0].topic'],
    [{ until: 'latest' }, 'until'],
    [{ partitions: [] }, 'partitions'],
    [{ maxMessages: 0 }, 'maxMessages'],
    [{ groupId: 'billing' }, 'groupId'],
  ])('%j is refused at the call', (options, name) => {
    expect(() => connect().client.read('in', options as ReadOptions)).toThrow(name)
  })

  test('a table keeps a key that is written again and compacted while it is read', async () => {
    createTopics(1)
    write(0, ['a'])
    write(0, ['b'])
    const slow = cluster.rule({ api: 'Fetch' }, { do: 'delay', ms: 2_000 })
    const table = connect().client.table('in')
    await clock.settle(slow.hit())
    write(0, ['a'])
    await clock.advance(10)
    cluster.clean('in', 0)
    expect([...(await clock.settle(table)).keys()]).toEqual(['b', 'a'])
  })

  test('a table has the newest value of each key, also of one that has moved to another partition', async () => {
    createTopics(2)
    const at = (timestamp: bigint, key: string | null, value: string | null) => ({ ...recordOf(value, key), timestamp })
    cluster.append('in', 1, { records: [at(1n, 'moved', 'old'), at(1n, 'deleted', 'old'), at(1n, 'a', 'long value')] })
    cluster.append('in', 1, { records: [at(1n, 'a', 'short'), at(1n, null, 'no key')] })
    cluster.append('in', 0, { records: [at(2n, 'moved', 'new'), at(2n, 'deleted', null)] })
    const table = await clock.settle(connect().client.table('in'))
    expect(Object.fromEntries([...table].map(([key, value]) => [key, String(value)]))).toEqual({
      moved: 'new',
      a: 'short',
    })
  })
})

describe('on three brokers', () => {
  useCluster({ ...withOrders, brokers: 3 })

  test('a partition whose leader is frozen holds up no other', async () => {
    createTopics(2)
    cluster.moveLeader('in', 0, 2)
    cluster.moveLeader('in', 1, 1)
    await clock.advance(1_000)
    const { values } = follow(connect().client.read('in'))
    await clock.advance(100)
    cluster.pauseBroker(2)
    write(1, ['free'])
    await until(() => values.length > 0, 1_000)
    cluster.resumeBroker(2)
    write(0, ['held'])
    await until(() => values.length > 1)
    expect(values).toEqual(['free', 'held'])
  })
})
