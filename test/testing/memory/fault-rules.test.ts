/** Faults laid over single requests: each kind, which request it takes, and that it lets the others pass. */
import { expect, test } from 'vitest'
import { RequestFailure } from '../../../src/kafka/requests/connection.js'
import type { Fault } from '../../../src/testing/memory/fault-rules.js'
import { modelOf } from './model.js'

const topic = 'topic'

/** What comes of one Produce under the fault, after how long, and whether it was applied. */
async function under(fault: Fault): Promise<readonly [outcome: unknown, ms: number, applied: boolean]> {
  const { clock, cluster, client } = modelOf()
  cluster.createTopic(topic)
  await clock.settle(client.leader(topic))
  const rule = cluster.rule({ api: 'Produce' }, fault)
  const startedAt = clock.monotonicNow()
  const outcome = await clock.settle(
    client.produce(topic, ['one']).then(
      ({ errorCode }) => errorCode,
      (error: unknown) => (error instanceof RequestFailure ? error.kind : error),
    ),
  )
  const ms = clock.monotonicNow() - startedAt
  expect(rule.treated).toHaveLength(1)
  const applied = cluster.position(topic, 0).endOffset === 1n
  // The fault was for one request.
  expect(await clock.settle(client.produce(topic, ['two']))).toMatchObject({ errorCode: 0 })
  return [outcome, ms, applied]
}

const requestMs = 15_000

test.each([
  [{ do: 'answer', errorCode: 7 }, [7, 0, false]],
  [{ do: 'delay', ms: 40 }, [0, 40, true]],
  [{ do: 'drop' }, ['timeout', requestMs, false]],
  [{ do: 'cut' }, ['closed', 0, false]],
  [{ do: 'dropAnswer' }, ['timeout', requestMs, true]],
  [{ do: 'delayAnswer', ms: 40 }, [0, 40, true]],
  [{ do: 'cutAnswer' }, ['closed', 0, true]],
] as const)('%o', async (fault, expected) => {
  expect(await under(fault)).toEqual(expected)
})

test('a delayed request is applied when it arrives, a delayed response before', async () => {
  const { clock, cluster, client } = modelOf()
  cluster.createTopic(topic)
  await clock.settle(client.leader(topic))
  cluster.rule({ api: 'Produce' }, { do: 'delay', ms: 100 })
  cluster.rule({ api: 'Produce' }, { do: 'delayAnswer', ms: 100 })
  const first = client.produce(topic, ['one'])
  await clock.advance(99)
  expect(cluster.position(topic, 0).endOffset).toBe(0n)
  await clock.settle(first)
  const second = client.produce(topic, ['two'])
  await clock.advance(99)
  expect(cluster.position(topic, 0).endOffset).toBe(2n)
  await clock.settle(second)
})

test('a rule skips, counts, matches, and is told of what it met', async () => {
  const { clock, cluster, client } = modelOf()
  cluster.createTopic(topic)
  const codes = async (values: readonly string[]): Promise<number[]> => {
    const told: number[] = []
    for (const value of values) told.push((await clock.settle(client.produce(topic, [value]))).errorCode)
    return told
  }
  const rule = cluster.rule({ api: 'Produce', skip: 1, times: 2 }, { do: 'answer', errorCode: 7 })
  const second = rule.hit(2)
  expect(await codes(['a', 'b', 'c', 'd'])).toEqual([0, 7, 7, 0])
  expect(rule.treated).toHaveLength(2)
  expect(await second).toBe(rule.treated[1])
  expect(await rule.hit()).toMatchObject({ nodeId: 1, version: 9, clientId: null, request: { api: 'Produce' } })

  const chosen = cluster.rule(
    { when: ({ request }) => request.api === 'Produce' && request.acks === -1, times: 100 },
    { do: 'answer', errorCode: 19 },
  )
  // Laid later, and never reached by what the first one takes.
  const later = cluster.rule({ api: 'Produce' }, { do: 'answer', errorCode: 7 })
  expect(await codes(['e'])).toEqual([19])
  chosen.remove()
  expect(await codes(['f', 'g'])).toEqual([7, 0])
  expect(later.treated).toHaveLength(1)
})

test.each([
  [{ apis: 'EndTxn' }, { do: 'drop' }, 'Unknown option apis for cluster.rule. Did you mean api?'],
  [{ api: 'EndTransaction' }, { do: 'drop' }, `api is "EndTransaction", wanted 'ApiVersions', `],
  [{}, { do: 'drop_answer' }, `fault.do is "drop_answer", wanted 'answer', 'delay', `],
  [{}, { do: 'drop', ms: 5 }, "Unknown option ms for the fault 'drop'. Allowed: do"],
  [{}, { do: 'delay' }, 'ms is undefined, wanted milliseconds from 0'],
  [{}, { do: 'delay', ms: Number.NaN }, 'ms is NaN, wanted milliseconds from 0'],
  [{ times: 0 }, { do: 'drop' }, 'times is 0, wanted how many requests are treated, 1 or more'],
  [{ times: 'x' }, { do: 'drop' }, 'times is "x", wanted'],
  [{ skip: -1 }, { do: 'drop' }, 'skip is -1, wanted'],
])('a rule of which nothing would come is refused: %j %j', (match, fault, words) => {
  const { cluster } = modelOf()
  expect(() => cluster.rule(match as object, fault as never)).toThrow(words)
})

test('every API has a response that is a code', async () => {
  const { clock, cluster, client } = modelOf()
  cluster.createTopic(topic)
  const idAndEpoch = await clock.settle(client.bumped('id'))
  const group = 'group'
  const node = await clock.settle(client.leader(topic))
  const requests: readonly (readonly [api: string, ask: () => Promise<unknown>])[] = [
    ['InitProducerId', async () => (await client.bump('id')).errorCode],
    ['AddPartitionsToTxn', async () => (await client.addPartitions('id', idAndEpoch, [topic]))[0]],
    ['AddOffsetsToTxn', () => client.addOffsets('id', idAndEpoch, group)],
    ['TxnOffsetCommit', () => client.commitOffset('id', idAndEpoch, group, topic, 1n, { node })],
    ['Produce', async () => (await client.produce(topic, ['x'])).errorCode],
    ['EndTxn', () => client.endTransaction('id', idAndEpoch, true)],
    ['Fetch', async () => (await client.fetch(topic, 0n)).errorCode],
    ['ListOffsets', async () => (await client.listed(topic, 'latest')).errorCode],
    ['DescribeTransactions', async () => (await client.describe('id')).errorCode],
    ['DescribeConfigs', async () => (await client.send(node, { api: 'DescribeConfigs', topic })).errorCode],
    ['DescribeAcls', async () => (await client.send(node, { api: 'DescribeAcls', topic })).errorCode],
    ['ApiVersions', async () => (await client.send(node, { api: 'ApiVersions' })).errorCode],
    [
      'Metadata',
      async () => (await client.send(node, { api: 'Metadata', topics: [topic] })).topics.map((one) => one.errorCode)[0],
    ],
    [
      'DescribeProducers',
      async () => {
        const request = { api: 'DescribeProducers', topic, partitions: [0] } as const
        return (await client.send(node, request)).partitions[0]?.errorCode
      },
    ],
    [
      'FindCoordinator',
      async () => (await client.send(node, { api: 'FindCoordinator', keyType: 'group', key: group })).errorCode,
    ],
    [
      'FindCoordinators',
      async () => {
        const request = { api: 'FindCoordinators', keyType: 'group', keys: [group] } as const
        return (await client.send(node, request)).coordinators[0]?.errorCode
      },
    ],
    [
      'ListTransactions',
      async () => (await client.send(node, { api: 'ListTransactions', states: [], longerThanMs: -1 })).errorCode,
    ],
    ['CreateTopics', async () => (await client.create('another', { partitions: 1, replicationFactor: 1 })).errorCode],
  ]
  for (const [api, ask] of requests) {
    const rule = cluster.rule({ when: ({ request }) => request.api === api }, { do: 'answer', errorCode: 123 })
    expect([api, await clock.settle(ask())]).toEqual([api, 123])
    rule.remove()
  }
})
