/** What the running loops of one client share: the Fetch of each broker, and a check of topics and groups. */
import { describe, expect, test } from 'vitest'
import { sharedReading } from '../../src/consumer/reading.js'
import type { ApiRequest } from '../../src/kafka/requests/api-table.js'
import { ask, createTopics, group, numbers, openTransaction, write } from '../support/input-topic.js'
import { clock, cluster, failure, freshCluster, until, useCluster, watchedClient } from '../support/memory.js'
import { connectTo, redpanda } from '../system/other-servers/seam.js'
import { connect, follow, leader, valuesOf } from './readers.js'
import { type Changes, fetched, responding, servicesOn } from './responses.js'

useCluster()

const grow = (topic: string, count: number) => ask({ api: 'CreatePartitions', topic, count })

describe('the check every 10 s', () => {
  test('asks once for all loops, and goes on until the last has ended', async () => {
    createTopics(1)
    const reading = sharedReading(servicesOn())
    const checks: string[] = []
    const stops = ['a', 'b'].map((name) =>
      reading.watch({
        group: reading.group('billing'),
        topics: ['in'],
        consumersCame: () => undefined,
        topicChecked: () => checks.push(name),
      }),
    )
    const { treated } = cluster.rule({ api: 'DescribeGroups', times: 99 }, { do: 'delay', ms: 0 })
    for (const stop of stops) {
      await clock.advance(10_100)
      stop()
    }
    await clock.advance(20_000)
    expect([checks, treated.length]).toEqual([['a', 'b', 'b'], 2])
  })

  test('opens each added partition once, and only in loops that follow all of its topic', async () => {
    createTopics(1)
    await openTransaction('other', { partition: 0, values: ['open'] })
    const { client } = connect()
    const loops = [
      client.read('out'),
      client.read('in', { partitions: [0] }),
      client.read('in', { until: 'end' }),
      client.read(['out', 'in']),
    ].map((loop) => follow(loop).values)
    await clock.advance(100)
    for (const count of [3, 5]) {
      await grow('in', count)
      for (const partition of [count - 2, count - 1]) write(partition, [String(partition)])
      await clock.advance(11_000)
    }
    expect(loops.map((values) => values.sort())).toEqual([[], [], [], numbers(4, 1)])
  })

  test('lets an endless loop wait for a deleted topic', async () => {
    createTopics(1)
    const { client, warnings } = connect()
    const { values } = follow(client.read('in'))
    await clock.advance(100)
    cluster.deleteTopic('in')
    await clock.advance(21_000)
    cluster.createTopic('in')
    write(0, ['new'])
    await until(() => values.length > 0)
    expect(warnings.at(-1)).toMatch(/^The offset 0 of in-0 is gone.*continues at 0/)
  })

  test('ends the loops whose group consumers have joined, but none that still waits for its start', async () => {
    createTopics(1)
    const joined = new Set(['before'])
    const kafka = responding({
      DescribeGroups: (_, { groupId }) =>
        joined.has(groupId) ? { state: 'Stable', members: [{ memberId: 'm' }] } : {},
    })
    const leadership = await clock.settle(watchedClient({ kafka }).client.acquire('copier'))
    const others = ['never', 'before'].map((groupId) => follow(leadership.read('in', { groupId })))
    const { ended } = follow(leadership.read('in', group))
    await clock.advance(1_000)
    joined.add('billing')
    await clock.advance(10_000)
    expect(await Promise.race([ended, Promise.resolve('still reads')])).toMatchObject({
      code: 'TRANSPORT',
      retriable: true,
      message: expect.stringMatching(/joined the group 'billing'.*stop them/),
    })
    joined.clear()
    write(0, ['a'])
    await until(() => others.every(({ values }) => values.length === 1))
  })
})

describe('the Fetch of a broker', () => {
  function recorded(changes: Changes = {}) {
    const requests: ApiRequest<'FetchCommitted'>[] = []
    const kafka = responding({
      FetchCommitted(response, request) {
        requests.push(request)
        return changes.FetchCommitted?.(response, request) ?? {}
      },
    })
    return { ...watchedClient({ kafka }), requests }
  }

  test('waits briefly after a start and up to 500 ms later, within its limits of size, without further lookups', async () => {
    createTopics(2)
    write(0, ['a'])
    await clock.advance(5_000)
    const { client, requests } = recorded()
    follow(client.read('in'))
    await clock.advance(100)
    expect(requests.at(-1)?.maxWaitMs).toBeLessThan(50)
    const { treated } = cluster.rule({ api: 'Metadata' }, { do: 'delay', ms: 0 })
    await clock.advance(5_000)
    expect(treated).toEqual([])
    const partitions = [
      { partition: 1, offset: 0n, lastFetchedEpoch: -1 },
      { partition: 0, offset: 1n, lastFetchedEpoch: 0, currentLeaderEpoch: 0 },
    ]
    expect(requests.at(-1)).toMatchObject({
      maxWaitMs: 500,
      minBytes: 1,
      maxBytes: 8 * 2 ** 20,
      partitionMaxBytes: 2 ** 20,
      skipsMarkers: true,
      topics: [{ topic: 'in', partitions }],
    })
  })

  test('does not wait for an idle loop while another one of its partition is behind', async () => {
    createTopics(1)
    for (const value of numbers(10)) write(0, [value])
    const { client, requests } = recorded(fetched(({ batches }) => ({ batches: batches.slice(0, 1) })))
    follow(client.read('in', { from: 'latest' }))
    await clock.advance(3_000)
    requests.length = 0
    expect(await valuesOf(client.read('in', { until: 'end' }))).toEqual(numbers(10))
    expect(requests.filter(({ minBytes }) => minBytes > 0)).toEqual([])
  })

  test('ends every loop if it is refused as a whole', async () => {
    createTopics(1)
    const { client } = recorded({ FetchCommitted: () => ({ errorCode: 31, topics: [] }) })
    const errors = await clock.settle(Promise.all(['in', 'out'].map((topic) => follow(client.read(topic)).ended)))
    expect(errors).toMatchObject(Array(2).fill({ code: 'UNAUTHORIZED' }))
  })

  test('names the request and the topic if only that topic is forbidden', async () => {
    createTopics(1)
    const { client } = recorded(fetched(() => ({ errorCode: 29 })))
    await expect(valuesOf(client.read('in'))).rejects.toThrow("Read on topic 'in' is not allowed: Fetch answered")
  })

  test('follows its partition to each new leader quickly, and repeats nothing', async () => {
    freshCluster({ brokers: 2, topics: ['in'] })
    const { client, warnings } = connect()
    const { values } = follow(client.read('in'))
    for (const value of numbers(10)) {
      cluster.moveLeader('in', 0, 1 + (Number(value) % 2))
      write(0, [value])
      await until(() => values.includes(value), 150)
    }
    expect([values, warnings]).toEqual([numbers(10), []])
  })

  test('goes on without an epoch that the leader lacks, if no record is missing', async () => {
    createTopics(1)
    write(0, ['a'])
    const diverged = fetched(() => ({ batches: [], divergingEpoch: { epoch: 0, endOffset: 1n } }))
    const { client, warnings } = recorded({
      FetchCommitted(response, request) {
        const asked = request.topics[0]?.partitions[0]
        return (
          (asked?.offset === 1n && asked.lastFetchedEpoch >= 0 && diverged.FetchCommitted?.(response, request)) || {}
        )
      },
    })
    const { values } = follow(client.read('in'))
    await clock.advance(100)
    write(0, ['b'])
    await clock.advance(1_000)
    expect([values, warnings]).toEqual([['a', 'b'], []])
  })

  test.each([
    ['its id', {}, 0],
    ['its last batch', redpanda, 0],
    ['its last batch, after a failed look at that', redpanda, 1],
  ])('that is late tells a new topic from the old one by %s', async (_, server, failures) => {
    createTopics(1)
    write(0, numbers(2))
    const { values } = follow(connectTo(server).client.read('in'))
    await clock.advance(100)
    await clock.settle(cluster.rule({ api: 'Fetch' }, { do: 'delay', ms: 1_500 }).hit())
    cluster.deleteTopic('in')
    cluster.createTopic('in')
    write(0, numbers(5, 2))
    if (failures > 0) cluster.rule({ api: 'Fetch' }, { do: 'cut' })
    await clock.advance(3_000)
    expect(values).toEqual(numbers(7))
  })
})

test('latest counts from the call, although the loop begins later', async () => {
  createTopics(1)
  write(0, ['old'])
  const loop = connect().client.read('in', { from: 'latest' })
  await clock.advance(100)
  write(0, ['new'])
  const { values } = follow(loop)
  await clock.advance(100)
  expect(values).toEqual(['new'])
})

test('a second table has a partition that was added a second before it', async () => {
  createTopics(1)
  const { client } = connect()
  await clock.settle(client.table('in'))
  await grow('in', 2)
  write(1, ['added'])
  await clock.advance(1_000)
  expect((await clock.settle(client.table('in'))).size).toBe(1)
})

test('a forbidden lookup of the topic is UNAUTHORIZED, as a forbidden Fetch is', async () => {
  createTopics(1)
  cluster.rule({ api: 'Metadata', times: 99 }, { do: 'answer', errorCode: 29 })
  expect(await failure(connect().client.table('in'))).toMatchObject({ code: 'UNAUTHORIZED', operation: 'Read' })
})

test('the error after a failed send names the role, the cause and how to skip the batch', async () => {
  createTopics(1)
  write(0, ['a'])
  const { leadership } = await leader()
  const { ended } = follow(leadership.read('in', group), ({ messages, offsets }) =>
    leadership.send({ topic: 'absent', messages }, { offsets }).catch(() => undefined),
  )
  expect(await clock.settle(ended)).toMatchObject({
    role: 'copier',
    cause: { code: 'REFUSED' },
    message: expect.stringMatching(/in-0.*send\(\[\], \{ offsets \}\).*'absent'/),
  })
})
