/** Shards whose input gets more partitions while they run. */
import { expect, test } from 'vitest'
import type { Shard, ShardReadOptions } from '../../../src/fleet/index.js'
import { copy, lead } from '../../fleet/shards/leaders.js'
import { ask, copied, group, offsetOf, offsetsAt, write } from '../../support/input-topic.js'
import { clock, cluster, failure, until, useCluster } from '../../support/memory.js'

useCluster()

const mismatch = "'in' has 4 partitions, and is read by 2 shards"
const refusal = (words: string) => ({ code: 'CONFIG', message: expect.stringContaining(words) })
const grow = () => ask({ api: 'CreatePartitions', topic: 'in', count: 4 })

function createTopics(partitions: number): void {
  cluster.createTopic('in', { partitions })
  cluster.createTopic('out', { partitions: 4 })
}

/** Two shards have stored their starts in two partitions, and stopped. */
async function readBefore(): Promise<void> {
  createTopics(2)
  const { client } = lead('old', 2, copy)
  await until(() => offsetOf(0) === 0n && offsetOf(1) === 0n)
  await clock.settle(client.close())
}

test.each<ShardReadOptions['from']>(['earliest', 'latest'])(
  'shards go on after a throw and in a new process, and copy each record once through the deploy (from: %s)',
  async (from) => {
    createTopics(2)
    const written: string[] = []
    const writeTo = (partitions: number): void => {
      for (let partition = 0; partition < partitions; partition++) {
        written.push(String(written.length))
        write(partition, written.slice(-1))
      }
    }
    let throws = 0
    const work = async (shard: Shard): Promise<void> => {
      for await (const { messages, offsets } of shard.read('in', { ...group, from })) {
        if (throws-- > 0) throw new Error('The database is down')
        const copies = messages.map(({ value }) => ({ value, partition: shard.number }))
        await shard.send({ topic: 'out', messages: copies }, { offsets })
      }
    }
    const a = lead('a', 2, work)
    await until(() => offsetOf(0) === 0n && offsetOf(1) === 0n)
    writeTo(2)
    await until(() => copied().length === 2)
    await grow()
    // The client's cached count expires, and the running loops have not checked the topic yet.
    await clock.advance(2_000)
    expect(a.fleet.health().problem).toBeUndefined()
    throws = 2
    writeTo(4)
    await until(() => copied().length === 4)
    expect(a.starts).toHaveLength(4)
    expect(a.fleet.health().problem).toContain(mismatch)

    const b = lead('b', 2, work)
    await until(() => b.serving.size === 1)
    expect(a.fleet.health().problem).toContain(mismatch)
    writeTo(4)
    await until(() => copied().length === 6)
    expect(b.fleet.health().problem).toContain(mismatch)

    const c = lead('c', 4, work)
    for (const { client, led } of [a, b]) {
      writeTo(4)
      await clock.settle(Promise.all([client.close(), led]))
    }
    await until(() => c.serving.size === 4)
    writeTo(4)
    await clock.advance(11_000)
    expect([...copied()].sort()).toEqual(written.sort())
    expect(c.fleet.health().problem).toBeUndefined()
  },
)

test('a new group with too few shards is refused before it commits an offset of any topic', async () => {
  createTopics(4)
  cluster.createTopic('fits', { partitions: 2 })
  write(0, ['0'], 'fits')
  const asksForIn = ({ request }: { request: object }) => JSON.stringify(request, ['topics', 'topic']).includes('"in"')
  cluster.rule({ api: 'OffsetFetch', when: asksForIn, times: 1e6 }, { do: 'delay', ms: 1_000 })
  const commits = cluster.rule({ api: 'TxnOffsetCommit', times: 1e6 }, { do: 'delay', ms: 0 }).treated
  const { led } = lead('a', 2, async (shard) => {
    for await (const { offsets } of shard.read(['fits', 'in'], group)) await shard.send([], { offsets })
  })
  expect(await failure(led)).toMatchObject(refusal(mismatch))
  expect(commits).toEqual([])
})

test('an offset without a partition count is refused', async () => {
  await readBefore()
  await ask({ api: 'OffsetCommit', generationId: -1, memberId: '', ...offsetsAt(0n) })
  await grow()
  expect(await failure(lead('a', 2, copy).led)).toMatchObject(refusal(mismatch))
})

test('a table of a topic that has grown is refused', async () => {
  await readBefore()
  await grow()
  expect(await failure(lead('a', 2, (shard) => shard.table('in')).led)).toMatchObject(refusal(mismatch))
})

test.each([1, 3])(
  '%i shards are refused for a group that began with two partitions and has them still',
  async (shards) => {
    await readBefore()
    const words = `'in' has 2 partitions, and is read by ${shards} shards`
    expect(await failure(lead('a', shards, copy).led)).toMatchObject(refusal(words))
  },
)
