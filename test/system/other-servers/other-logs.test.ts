/** Logs that were made again or cut, on a server without topic ids or diverging epochs. */
import { describe, expect, test } from 'vitest'
import type { ArrivedRequest } from '../../../src/testing/memory/fault-rules.js'
import { seededRandom } from '../../../src/testing/seeded-random.js'
import { follow, valuesOf } from '../../consumer/readers.js'
import { rounds } from '../../support/form.js'
import { ask, group, numbers, recordOf } from '../../support/input-topic.js'
import { clock, cluster, until, useCluster, withOrders } from '../../support/memory.js'
import { connectTo, redpanda, redpandaFields } from './seam.js'

useCluster(withOrders)

/** Batches of 1 to 4 records, which have the time of their writing. */
function fill(values: readonly string[], random: () => number, keyOf = (value: string) => value): void {
  for (let from = 0; from < values.length; ) {
    const some = values.slice(from, from + 1 + Math.floor(random() * 4))
    const at = BigInt(Math.trunc(clock.wallNow()))
    const records = some.map((value) => ({ ...recordOf(value, keyOf(value)), timestamp: at + BigInt(value) }))
    cluster.append('in', 0, { records })
    from += some.length
  }
}

async function copyToEnd(memberId: string): Promise<{ values: string[]; warnings: string[] }> {
  const { client, warnings } = connectTo(redpanda, memberId)
  const leadership = await clock.settle(client.acquire('copier'))
  const loop = leadership.read('in', { ...group, from: 'earliest', until: 'end' })
  const values = await valuesOf(loop, ({ offsets }) => leadership.send([], { offsets }))
  await clock.settle(client.close())
  return { values, warnings }
}

function makeAgain(topic = 'in'): void {
  cluster.deleteTopic(topic)
  const configs = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }
  cluster.createTopic(topic, { partitions: 1, configs })
}

const lengths = [
  { name: 'shorter', more: -5 },
  { name: 'as long', more: 0 },
  { name: 'longer', more: 9 },
]

describe.each(numbers(rounds(4, 100), 1).map(Number))('seed %i', (seed) => {
  describe.each(lengths)('a topic that is made again $name', ({ more }) => {
    const random = seededRandom(seed)
    const length = 6 + Math.floor(random() * 20)
    const [before, after] = [numbers(length), numbers(length + more, 100)]

    test('is read from its start by a running loop', async () => {
      cluster.createTopic('in', { partitions: 1 })
      fill(before, random)
      const { client, warnings } = connectTo(redpanda)
      const { values } = follow(client.read('in', { from: 'earliest' }))
      await until(() => values.length === length)
      await clock.advance(50)
      makeAgain()
      fill(after, random)
      await clock.advance(5_000)
      fill(['999'], random)
      await until(() => values.includes('999'))
      expect(values).toEqual([...before, ...after, '999'])
      expect(warnings.join()).toContain('was recreated')
    })

    test('is read from its start by the next leader', async () => {
      cluster.createTopic('in', { partitions: 1 })
      fill(before, random)
      await copyToEnd('a')
      makeAgain()
      fill(after, random)
      const { values, warnings } = await copyToEnd('b')
      expect(values).toEqual(after)
      expect(warnings.join()).toContain('was recreated')
    })
  })

  test('compaction, retention and a deleted group repeat nothing', async () => {
    const random = seededRandom(seed)
    cluster.createTopic('in', { partitions: 1, configs: { 'cleanup.policy': 'compact,delete' } })
    for (let round = 0; round < 6; round++) {
      const key = () => String(Math.floor(random() * 6))
      const from = round * 10
      fill(numbers(10, from), random, key)
      if (round % 3 === 1) cluster.clean('in', 0)
      if (round === 2) await ask({ api: 'DeleteRecords', topic: 'in', partition: 0, offset: BigInt(from) })
      if (round === 3) await ask({ api: 'DeleteGroups', ...group })
      const kept = cluster.committed('in').map(({ value }) => String(value))
      expect((await copyToEnd(`m${round}`)).values).toEqual(kept.filter((value) => Number(value) >= from))
    }
  })
})

test('a log that was cut and has grown again is noticed with topic ids and without diverging epochs', async () => {
  cluster.createTopic('in', { partitions: 1 })
  fill(numbers(6), () => 0)
  // The cluster in memory has no unclean election: a new topic under the old id, in a newer epoch, stands for one.
  let epoch = 0
  const fields = { ...redpandaFields, topicId: () => 'same', partitionLeaderEpoch: () => epoch }
  const { values } = follow(connectTo({ fields }).client.read('in', { from: 'earliest' }))
  await until(() => values.length === 6)
  await clock.advance(50)
  epoch = 1
  makeAgain()
  const after = [...numbers(3), ...numbers(9, 100)]
  fill(after, () => 0.3)
  await until(() => values.includes('108'))
  expect(values.slice(6)).toEqual(after)
})

test('a new leader epoch costs no Fetch of an old batch where the broker reports cuts', async () => {
  cluster.createTopic('in', { partitions: 1 })
  fill(numbers(3), () => 0)
  let epoch = 0
  const sizes = new Set<unknown>()
  const maxBytes = (size: unknown): unknown => {
    sizes.add(size)
    return size
  }
  const { client } = connectTo({ fields: { partitionLeaderEpoch: () => epoch, lastFetchedEpoch: () => -1, maxBytes } })
  await clock.settle(client.acquire('role'))
  const { values } = follow(client.read('in', { from: 'earliest' }))
  await until(() => values.length === 3)
  epoch = 1
  for (const isolation of [0, 1]) {
    const isPoll = ({ request }: ArrivedRequest) => request.api === 'Fetch' && request.isolation === isolation
    cluster.rule({ when: isPoll }, { do: 'answer', errorCode: 6 })
  }
  await clock.advance(20_000)
  fill(numbers(3, 3), () => 0)
  await until(() => values.length === 6)
  expect([...sizes]).not.toContain(1)
})

describe.each(lengths)('a coordination topic that is made again $name', ({ more }) => {
  const topic = '__coordination_state'

  test.each(['polls', 'is cut off'])('ends a leadership with TOPIC while its client %s', async (state) => {
    const configs = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }
    cluster.createTopic(topic, { partitions: 1, configs })
    for (const value of numbers(8)) cluster.append(topic, 0, { records: [recordOf(value)] })
    const leadership = await clock.settle(connectTo(redpanda).client.acquire('role'))
    await clock.advance(100)
    if (state !== 'polls') {
      // The Fetch is on its way throughout the change, so no response is an error.
      const late = cluster.rule({ api: 'Fetch' }, { do: 'delay', ms: 1_500 })
      cluster.append(topic, 0, { records: [recordOf('wakes the poll')] })
      await clock.settle(late.hit())
      await clock.advance(50)
    }
    const length = Number(cluster.position(topic, 0).endOffset) + more
    makeAgain(topic)
    for (const value of numbers(length)) cluster.append(topic, 0, { records: [recordOf(value)] })
    await until(() => leadership.signal.aborted, 15_000)
    expect(leadership.signal.reason).toMatchObject({ code: 'TOPIC', topic })
  })
})
