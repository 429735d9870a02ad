/** `shard.read` and `shard.table` on the cluster in memory. A name in brackets is a public report of the same case in another client. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import type { Batch, Shard } from '../../../src/fleet/index.js'
import type { RequestMatch } from '../../../src/testing/memory/fault-rules.js'
import { Partition } from '../../../src/testing/memory/partition.js'
import { copy, lead, leaseMs } from '../../fleet/shards/leaders.js'
import { aborted } from '../../support/aborted.js'
import {
  ask,
  copied,
  createTopics,
  group,
  numbers,
  offsetOf,
  offsetsAt,
  openTransaction,
  recordOf,
  write,
} from '../../support/input-topic.js'
import { clock, cluster, failure, until, useCluster, withOrders } from '../../support/memory.js'

useCluster(withOrders)

const storeOffset = (offset: bigint) =>
  ask({ api: 'OffsetCommit', generationId: -1, memberId: '', ...offsetsAt(offset) })
const fetches: RequestMatch = { when: ({ request }) => request.api === 'Fetch' && request.isolation === 1 }
/** A list that grows with each request. */
const watch = (match: RequestMatch) => cluster.rule({ ...match, times: 1e6 }, { do: 'delay', ms: 0 }).treated
const collect =
  (batches: Batch[], topics: string | string[] = 'in', options = group) =>
  async (shard: Shard) => {
    for await (const batch of shard.read(topics, options)) batches.push(batch)
  }

describe('messages', () => {
  test("have kafkajs's shape, and come from each topic", async () => {
    createTopics(2)
    const headers = ['twice', 'twice', 'constructor'].map((name, index) => [name, Buffer.of(index)] as const)
    cluster.append('in', 1, { records: [{ ...recordOf(null, 'key'), headers }] })
    write(0, ['other'], 'out')
    const batches: Batch[] = []
    lead('a', 2, collect(batches, ['in', 'out']))
    await until(() => batches.length === 2)
    expect(batches).toContainEqual({
      topic: 'in',
      partition: 1,
      messages: [
        {
          key: Buffer.from('key'),
          value: null,
          headers: { twice: [Buffer.of(0), Buffer.of(1)], constructor: Buffer.of(2) },
          offset: '0',
          timestamp: '5',
          attributes: 0,
        },
      ],
      offsets: { consumerGroupId: 'billing', topics: [{ topic: 'in', partitions: [{ partition: 1, offset: '1' }] }] },
    })
  })

  test('of aborted transactions are left out, in whatever order these ended', async () => {
    createTopics(1)
    const first = await openTransaction('first', { partition: 0, values: ['aborted'] })
    const second = await openTransaction('second', { partition: 0, values: ['aborted'] })
    write(0, ['0'])
    await second(false)
    await first(false)
    await (await openTransaction('first', { partition: 0, values: ['1'] }))(true)
    lead('a', 1, copy)
    await until(() => offsetOf(0) === 7n)
    expect(copied()).toEqual(['0', '1'])
  })

  test('reach two groups that read one partition', async () => {
    createTopics(1)
    const batches: Batch[] = []
    lead('a', 1, (shard) => Promise.all([copy(shard), collect(batches, 'in', { groupId: 'audit' })(shard)]))
    await clock.advance(3_000)
    write(0, ['0'])
    await until(() => copied().length === 1 && batches.length === 1)
  })

  test('are fetched only as fast as the work takes them, and a slow shard holds up no other', async () => {
    createTopics(2)
    for (let count = 0; count < 20; count++) write(0, ['x'.repeat(300_000)])
    const requests = watch(fetches)
    lead('a', 2, (shard) => copy(shard, () => shard.number === 0 && aborted(shard.signal)))
    await clock.advance(5_000)
    write(1, ['quick'])
    await until(() => copied().length === 1, 30)
    const asked = requests
      .flatMap(({ request }) => (request.api === 'Fetch' ? request.topics : []))
      .flatMap(({ partitions }) => partitions)
    expect(asked.findLast(({ partition }) => partition === 0)?.offset).toBeLessThan(4n)
    expect(requests.length).toBeLessThan(40)
  })
})

describe('each message has its effect once', () => {
  test('when the member leaves in the middle of a batch (PostHog/posthog#80897)', async () => {
    createTopics(1)
    write(0, numbers(10))
    let calls = 0
    const work = (shard: Shard) =>
      copy(shard, (messages) => {
        calls += messages
        return sleep(clock, 3_000)
      })
    const a = lead('a', 1, work)
    await until(() => calls === 3)
    lead('b', 1, work)
    await clock.advance(1_000)
    write(0, ['10'])
    await clock.settle(a.fleet.leave())
    await until(() => offsetOf(0) === 11n, 60_000)
    expect([calls, copied()]).toEqual([11, numbers(11)])
  })

  test('and without delay when a shard comes to a member whose Fetch waits', async () => {
    createTopics(2)
    const a = lead('a', 2, copy)
    lead('b', 2, copy)
    await clock.advance(5_000)
    await watchNextFetches()
    await clock.settle(a.client.close())
    for (const partition of a.starts) write(partition, ['0'])
    await until(() => copied().length === 1, 50)
  })

  test('when a member that was cut off sends its batch late', async () => {
    createTopics(1)
    const errors: unknown[] = []
    const a = lead('a', 1, (shard) => copy(shard, () => a.link.silence()).catch((error) => errors.push(error)))
    await clock.advance(1_500)
    lead('b', 1, copy)
    write(0, numbers(3))
    await until(() => copied().length === 3, 2 * leaseMs)
    const starts = a.starts.length
    a.link.heal()
    await clock.advance(leaseMs)
    expect([a.starts.length, copied()]).toEqual([starts, numbers(3)])
    expect(errors.at(-1)).toMatchObject({ code: 'LEASE_EXPIRED' })
  })

  const apis = [
    'Fetch',
    'OffsetFetch',
    'DescribeGroups',
    'ListOffsets',
    'Produce',
    'TxnOffsetCommit',
    'EndTxn',
  ] as const
  test.each(apis)('when responses to %s are lost', async (api) => {
    createTopics(1)
    lead('a', 1, copy)
    await clock.advance(500)
    let count = 0
    const rule = cluster.rule({ api, when: () => count++ % 3 === 0, times: 5 }, { do: 'cutAnswer' })
    for (const value of numbers(10)) {
      write(0, [value])
      await clock.advance(200)
    }
    await until(() => offsetOf(0) === 10n, leaseMs)
    expect(copied()).toEqual(numbers(10))
    expect(rule.treated).not.toEqual([])
  })

  test('when the work throws while its send is in flight', async () => {
    createTopics(1)
    write(0, ['0'])
    const a = lead('a', 1, async (shard) => {
      for await (const { messages, offsets } of shard.read('in', group)) {
        cluster.rule({ api: 'AddPartitionsToTxn' }, { do: 'delay', ms: 1_000 })
        void shard.send({ topic: 'out', messages: messages.map(({ value }) => ({ value })) }, { offsets })
        throw new Error('too early')
      }
    })
    await clock.advance(6_000)
    expect([a.starts.length, copied()]).toEqual([2, ['0']])
  })

  test('when a batch takes ten leases (apache/kafka#6810)', async () => {
    createTopics(1)
    write(0, numbers(5_000))
    const a = lead('a', 1, (shard) => copy(shard, (messages) => sleep(clock, 20 * messages)))
    await clock.advance(52_000)
    expect(cluster.transactionalId('billing/a')?.state).toBe('CompleteCommit')
    await until(() => offsetOf(0) === 5_000n, 51_000)
    expect([a.starts.length, copied().length]).toEqual([1, 5_000])
  })
})

/** Resolves when each of two members has just sent a Fetch. */
function watchNextFetches(): Promise<void> {
  const requests = watch(fetches)
  return until(() => requests.length === 2)
}

describe("the group's offset", () => {
  test('steps over markers and aborted records, so the lag is 0 (confluentinc/librdkafka#3917)', async () => {
    createTopics(2)
    lead('a', 2, copy)
    await clock.advance(1_500)
    for (const partition of [0, 1]) await (await openTransaction('shop', { partition, values: ['0'] }))(partition === 0)
    await until(() => offsetOf(0) === 2n && offsetOf(1) === 2n, 100)
    expect(copied()).toEqual(['0'])
  })

  test('never passes a message that the work has not committed', async () => {
    createTopics(1)
    write(0, ['0'])
    lead('a', 1, collect([]))
    await clock.advance(1_500)
    await (await openTransaction('shop', { partition: 0, values: ['aborted'] }))(false)
    await clock.advance(61_000)
    expect(offsetOf(0)).toBe(0n)
  })

  test('moves without any output (wso2/product-integrator-mi#4947)', async () => {
    createTopics(1)
    write(0, numbers(1_001))
    const a = lead('a', 1, async (shard) => {
      for await (const { offsets } of shard.read('in', { ...group, maxMessages: 1_001 }))
        await shard.send([], { offsets }).then(() => a.link.cut())
    })
    await until(() => offsetOf(0) === 1_001n)
    lead('b', 1, copy)
    write(0, ['next'])
    await until(() => offsetOf(0) === 1_002n, 2 * leaseMs)
    expect(copied()).toEqual(['next'])
  })

  test('of a quiet partition is committed again each day (confluentinc/librdkafka#1442)', async () => {
    const setTimer = clock.setTimer.bind(clock)
    const dayMs = 1_000
    vi.spyOn(clock, 'setTimer').mockImplementation((ms, callback) => setTimer(ms === 86_400_000 ? dayMs : ms, callback))
    createTopics(1)
    write(0, ['old'])
    await storeOffset(1n)
    const commits = watch({ api: 'TxnOffsetCommit' })
    const a = lead('a', 1, copy)
    await until(() => commits.length === 2, 62_000)
    await clock.advance(7.5 * dayMs)
    // The cluster in memory lets no offset expire by itself.
    await ask({ api: 'DeleteGroups', ...group })
    await clock.advance(dayMs)
    expect(commits).toHaveLength(10)
    await clock.settle(a.client.close())
    lead('a', 1, copy)
    write(0, ['new'])
    await until(() => offsetOf(0) === 2n)
    expect(copied()).toEqual(['new'])
  })

  test.each([
    { offset: 500n, start: 1_000n, end: 1_010, words: '500 records were removed' },
    { offset: 5_000n, start: 0n, end: 10, words: 'the topic was recreated' },
  ])(
    '$offset outside the log is reported and replaced at once (criteo/kafka-sharp#27)',
    async ({ offset, start, end, words }) => {
      createTopics(1)
      write(0, numbers(end))
      await ask({ api: 'DeleteRecords', topic: 'in', partition: 0, offset: start })
      await storeOffset(offset)
      const a = lead('a', 1, (shard) => copy(shard, () => sleep(clock, 1_000)))
      await until(() => offsetOf(0) === start)
      await until(() => offsetOf(0) === BigInt(end))
      expect(copied()).toEqual(numbers(10, Number(start)))
      expect(a.warnings.join()).toContain(
        `Group 'billing': offset ${offset} of in-0 is gone, the log runs from ${start} to ${end}: ${words}`,
      )
    },
  )

  test('does not count in a topic that is made again while it is read', async () => {
    createTopics(1)
    write(0, numbers(2))
    lead('a', 1, copy)
    await until(() => offsetOf(0) === 2n)
    cluster.deleteTopic('in')
    await clock.advance(1_000)
    cluster.createTopic('in')
    write(0, numbers(5, 2))
    await until(() => offsetOf(0) === 5n)
    expect(copied()).toEqual(numbers(7))
  })

  test('goes back to the cut when a leader change truncated the partition', async () => {
    createTopics(1)
    write(0, numbers(5))
    const a = lead('a', 1, copy)
    await until(() => offsetOf(0) === 5n)
    // The cluster in memory has no unclean election, so the records behind the cut stand for new ones.
    const divergence = vi.spyOn(Partition.prototype, 'divergence').mockImplementation(function (this: Partition) {
      if (this.topic !== 'in') return undefined
      divergence.mockRestore()
      return { epoch: 0, endOffset: 3n }
    })
    await until(() => copied().length > 5)
    expect(copied().slice(5)).toEqual(['3', '4'])
    expect(a.warnings.join()).toContain('a leader change truncated the partition. Reading continues at 3')
  })

  test('may lie in a hole, and a partition may be empty (kafka4beam/brod#263)', async () => {
    createTopics(2)
    for (const values of [numbers(400), numbers(100, 400), numbers(100, 400)]) write(0, values)
    cluster.clean('in', 0)
    write(1, numbers(500))
    await ask({ api: 'DeleteRecords', topic: 'in', partition: 1, offset: 500n })
    await storeOffset(450n)
    const requests = watch(fetches)
    lead('a', 2, copy)
    await clock.advance(5_000)
    write(1, ['500'])
    await until(() => offsetOf(1) === 501n)
    expect(copied()).toEqual(numbers(101, 400))
    expect(requests.length).toBeLessThan(40)
  })
})

describe('reading waits, and says why,', () => {
  test("while a transaction has the group's offset (redpanda-data/redpanda#6423)", async () => {
    createTopics(1)
    write(0, numbers(5))
    const end = await openTransaction('stranger', 3n)
    const a = lead('a', 1, copy)
    await clock.advance(7_000)
    expect(a.warnings.join()).toMatch(/group 'billing' for in-0.*'stranger'/)
    await end(true)
    await until(() => offsetOf(0) === 5n)
    expect(copied()).toEqual(['3', '4'])
  })

  test('behind an open transaction (softwaremill/klag-exporter#104)', async () => {
    const told: unknown[] = []
    const listener = (message: unknown) => told.push(message)
    subscribe('mandate:shard-waiting', listener)
    onTestFinished(() => void unsubscribe('mandate:shard-waiting', listener))
    createTopics(4)
    const end = await openTransaction('stranger', { partition: 3, values: ['aborted'] })
    write(3, numbers(1_000))
    const requests = watch(fetches)
    const a = lead('a', 4, copy)
    await clock.advance(8_000)
    expect(a.fleet.health().problem).toMatch(/waited for 6\d{3} ms, because a transaction is open at offset 0 of in-3/)
    expect(a.warnings.join()).toContain("'stranger'")
    expect(requests.length).toBeLessThan(40)
    await end(false)
    await until(() => offsetOf(3) === 1_002n)
    expect([copied(), a.fleet.health().isHealthy]).toEqual([numbers(1_000), true])
    expect(told).toMatchObject(
      ['began', 'ended'].map((state) => ({ shard: '/set/3', reason: 'open-transaction', state })),
    )
  })

  test('once a consumer has joined the group', async () => {
    createTopics(2)
    const a = lead('a', 2, copy)
    await clock.advance(1_500)
    const protocols = [{ name: 'range', metadata: Buffer.of() }]
    const timeouts = { sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000 }
    const { memberId } = await ask({
      api: 'JoinGroup',
      ...group,
      ...timeouts,
      memberId: '',
      clientId: 'old',
      protocolType: 'consumer',
      protocols,
    })
    await clock.advance(10_000)
    write(0, ['0'])
    await clock.advance(6_000)
    expect(
      a.warnings.filter((warning) => warning.includes("other consumers are active in the group 'billing'")),
    ).toHaveLength(1)
    expect(copied()).toEqual([])
    await ask({ api: 'LeaveGroup', ...group, memberId })
    await until(() => copied().length === 1)
  })

  test('until the topic exists', async () => {
    const a = lead('a', 1, copy)
    await until(() => a.warnings.join().includes("Topic 'in' does not exist"))
    createTopics(1)
    write(0, ['0'])
    await until(() => copied().length === 1)
  })
})

test('added partitions are reported with both numbers, and later read from their start (IBM/sarama#1739)', async () => {
  cluster.createTopic('in', { partitions: 2 })
  cluster.createTopic('out', { partitions: 6 })
  write(0, numbers(500))
  const a = lead('a', 2, copy)
  await until(() => offsetOf(0) === 500n)
  await ask({ api: 'CreatePartitions', topic: 'in', count: 6 })
  write(5, ['501'])
  const words = "'in' has 6 partitions, and is read by 2 shards"
  await until(() => a.fleet.health().problem?.includes(words) === true, 11_000)
  write(0, ['500'])
  await until(() => offsetOf(0) === 501n)
  await clock.settle(a.client.close())
  lead('c', 6, copy)
  await until(() => offsetOf(5) === 1n)
  expect(copied()).toEqual(numbers(502))
})

test.each<[string, string | string[], object]>([
  ['topics is an empty list', [], group],
  ['topic is "a b"', 'a b', group],
  ['groupId is undefined', 'in', {}],
  ['Unknown option fromBeginning for shard.read', 'in', { ...group, fromBeginning: true }],
])('a bad argument of read ends lead: %s', async (words, topics, options) => {
  const { led } = lead('a', 1, collect([], topics, options as typeof group))
  expect(await failure(led)).toMatchObject({ code: 'CONFIG', message: expect.stringContaining(words) })
})

test('a table has the newest values in their order, also those behind an open transaction', async () => {
  createTopics(2)
  write(0, ['a', 'b', 'c'])
  const end = await openTransaction('stranger', { partition: 0, values: ['aborted'] })
  cluster.append('in', 0, { records: [recordOf('new', 'a'), recordOf(null, 'b'), recordOf('keyless', null)] })
  const tables: string[][] = []
  lead('a', 2, async (shard) => {
    tables.push([...(await shard.table('in'))].map(([key, value]) => `${key}=${value}`))
    await aborted(shard.signal)
  })
  await clock.advance(3_000)
  await end(false)
  expect(tables).toEqual([[], ['c=c', 'a=new']])
})

test('a table has the sends that were not awaited', async () => {
  createTopics(1)
  let table: Map<string, Buffer> | undefined
  lead('a', 1, async (shard) => {
    void shard.send({ topic: 'in', messages: [{ key: 'a', value: '1' }] })
    table = await shard.table('in')
  })
  await until(() => table !== undefined)
  expect(table?.size).toBe(1)
})

test('a table does not merge keys that are no text, and can be read when they are deleted', async () => {
  createTopics(1)
  const put = (value: string | null) =>
    cluster.append('in', 0, { records: [0x80, 0x81].map((byte) => ({ ...recordOf(value), key: Buffer.of(byte) })) })
  put('value')
  const sizes: number[] = []
  const a = lead('a', 1, async (shard) => sizes.push((await shard.table('in')).size))
  await until(() => a.warnings.join().includes('The key 0x80 in in-0 is not UTF-8'))
  put(null)
  await until(() => sizes.length > 0)
  expect(sizes).toEqual([0])
})

test('slow work is not blamed on a transaction that has ended', async () => {
  createTopics(1)
  write(0, ['0'])
  const a = lead('a', 1, (shard) => copy(shard, () => aborted(shard.signal)))
  await clock.advance(1_500)
  const first = await openTransaction('first', { partition: 0, values: ['x'.repeat(600_000)] })
  const second = await openTransaction('second', { partition: 0, values: ['1'] })
  await first(true)
  await second(true)
  await clock.advance(6_000)
  expect(a.fleet.health().problem).toBeUndefined()
})
