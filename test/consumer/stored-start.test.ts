/** Where the next leader goes on: what an offset's metadata says, and when the position counts. */
import { beforeEach, describe, expect, test } from 'vitest'
import { groupLookup } from '../../src/consumer/group-lookup.js'
import { offsetMetadataOf } from '../../src/consumer/start.js'
import { notesPartitions } from '../../src/format/notes/topic.js'
import { keyPartition } from '../../src/format/partition.js'
import type { GroupReadOptions } from '../../src/index.js'
import { OperatingFailure } from '../../src/kafka/requests/failures.js'
import type { ArrivedRequest } from '../../src/testing/memory/fault-rules.js'
import { copy, lead } from '../fleet/shards/leaders.js'
import {
  ask,
  createTopics,
  group,
  numbers,
  offsetOf,
  openTransaction,
  recordOf,
  write,
} from '../support/input-topic.js'
import { clock, cluster, until, useCluster, watchedClient } from '../support/memory.js'
import { connectTo, redpanda } from '../system/other-servers/seam.js'
import { connect, follow, leader, valuesOf } from './readers.js'
import { type Changes, responding, servicesOn } from './responses.js'

useCluster()
beforeEach(() => {
  createTopics(1)
  write(0, numbers(3))
})

const notes = '__coordination_notes'
const seeing = (changes: Changes) => watchedClient({ kafka: responding(changes) })
const storedMetadata = (): string => cluster.committedOffsets('billing')[0]?.metadata ?? ''

/** One term that reads to the end and commits. */
async function term({ client, warnings } = connect(), options: Partial<GroupReadOptions> = {}) {
  const leadership = await clock.settle(client.acquire('copier'))
  const batches = leadership.read('in', { ...group, from: 'earliest', until: 'end', ...options })
  const values = await valuesOf(batches, ({ offsets }) => leadership.send([], { offsets }))
  await clock.settle(client.close())
  await clock.advance(50)
  return { values, warnings }
}

function overwrite(offset: bigint, metadata: string | null): Promise<unknown> {
  const topics = [{ topic: 'in', partitions: [{ partition: 0, offset, metadata }] }]
  return ask({ api: 'OffsetCommit', ...group, generationId: -1, memberId: '', topics })
}

function makeAgain(): void {
  cluster.deleteTopic('in')
  cluster.createTopic('in')
  write(0, numbers(5, 10))
}

describe('the metadata of an offset', () => {
  const landmark = { lastOffset: 1n, producerId: 2n, maxTimestamp: 3n }

  test.each([
    ['mandate c id notes partitions=12', 'c', { topicId: 'id', landmark }, 'notes'],
    ['mandate-landmark c 1:2:3 partitions=12', 'c', { landmark }, undefined],
    ['mandate-count c notes partitions=12', 'c', {}, 'notes'],
    [null, undefined, { topicId: 'id' }, 'notes'],
  ])('keeps the released form %s', (offsetMetadata, clusterId, known, topic) => {
    const position = { offset: 2n, leaderEpoch: 0, topicId: undefined, firstPartitions: 12, ...known }
    expect(offsetMetadataOf(clusterId, position, topic)).toBe(offsetMetadata)
  })

  test.each([
    ['id', {}],
    ['last batch', redpanda],
  ])('tells a new topic from the old one by its %s', async (_, server) => {
    await term(connectTo(server))
    const offsetMetadata = storedMetadata()
    makeAgain()
    await overwrite(3n, offsetMetadata)
    expect(await term(connectTo(server))).toEqual({
      values: numbers(5, 10),
      warnings: [expect.stringContaining('recreated')],
    })
  })

  test("is the user's own if a send names one, and an offset that no loop reads is committed as it is", async () => {
    const { leadership } = await leader()
    await valuesOf(leadership.read('in', { ...group, until: 'end' }))
    const topics = ['in', 'out'].map((topic) => ({
      topic,
      partitions: [{ partition: 0, offset: '2', metadata: topic }],
    }))
    await clock.settle(leadership.send([], { offsets: { consumerGroupId: 'billing', topics } }))
    await clock.advance(50)
    expect(cluster.committedOffsets('billing')).toMatchObject(
      ['in', 'out'].map((metadata) => ({ offset: 2n, metadata })),
    )
  })

  test('is committed again at a start if it lacks the partition count', async () => {
    await term()
    const offsetMetadata = storedMetadata()
    await overwrite(3n, offsetMetadata.replace(' partitions=1', ''))
    await term()
    expect(storedMetadata()).toBe(offsetMetadata)
  })
})

test("kafkajs's reset to earliest wins over the position and over from", async () => {
  await term()
  await overwrite(-2n, null)
  expect(await term(connect(), { from: 'latest' })).toEqual({ values: numbers(3), warnings: [] })
})

test("from 'none' names what is missing, and takes the offset 0", async () => {
  await expect(term(connect(), { from: 'none' })).rejects.toThrow(/'billing' has no offset for in-0.*check the groupId/)
  await overwrite(0n, null)
  expect((await term(connect(), { from: 'none' })).values).toEqual(numbers(3))
})

test('a time is chosen once, so a successor with a later time skips nothing', async () => {
  const from = clock.wallNow()
  cluster.append('in', 0, { records: [{ ...recordOf('new'), timestamp: BigInt(Math.ceil(from)) }] })
  const { client, leadership } = await leader()
  await valuesOf(leadership.read('in', { ...group, from, until: 'end' }))
  await clock.settle(client.close())
  expect((await term(connect(), { from: from + 1_000 })).values).toEqual(['new'])
})

describe('a position', () => {
  const withEndTxn = (maxVersion: number): Changes => ({
    ApiVersions: ({ apis }) => ({
      features: new Map(),
      apis: apis.map((api) => (api.apiKey === 26 ? { ...api, maxVersion } : api)),
    }),
  })

  test.each([
    ['wins over an older offset before Kafka 4.0', 4, 1n, notes, ['3', '4']],
    ['loses to a newer offset', 4, 4n, notes, ['4']],
    ['loses to an offset whose copy is in another topic', 4, 1n, 'other', numbers(4, 1)],
    ['loses to any offset from Kafka 4.0 on', 5, 1n, notes, numbers(4, 1)],
  ])('%s', async (_, version, offset, topic, values) => {
    await term()
    write(0, ['3', '4'])
    await overwrite(offset, storedMetadata().replace(notes, topic))
    expect((await term(seeing(withEndTxn(version)))).values).toEqual(values)
  })

  test('that cannot be read for a while is waited for', async () => {
    await term()
    await ask({ api: 'DeleteGroups', ...group })
    const { leadership } = await leader()
    const when = ({ request }: ArrivedRequest) => request.api === 'Fetch' && request.topics[0]?.topic === notes
    const { treated } = cluster.rule({ when, times: 9 }, { do: 'cut' })
    expect(await valuesOf(leadership.read('in', { ...group, until: 'end' }))).toEqual([])
    expect(treated).toHaveLength(9)
  })

  test('of a deleted topic is not reported as a lost offset', async () => {
    await term()
    makeAgain()
    expect(await term()).toEqual({ values: numbers(5, 10), warnings: [expect.stringContaining('recreated')] })
  })

  test('counts only for its own group', async () => {
    const partitionOf = (groupId: string) => keyPartition(Buffer.from(groupId), notesPartitions)
    const groupId = numbers(1_000).find((name) => partitionOf(name) === partitionOf('billing')) ?? ''
    await term()
    expect(await term(connect(), { groupId })).toEqual({ values: numbers(3), warnings: [] })
  })

  test.each([
    ['READ', 8, false],
    ['WRITE', 16, false],
    ['READ and WRITE', 24, true],
  ])('is stored with %s (%i) on its topic: %s', async (_, authorizedOperations, isStored) => {
    const { values, warnings } = await term(
      seeing({
        Metadata: ({ topics }) => ({
          topics: topics.map((one) => (one.topic === notes ? { ...one, authorizedOperations } : one)),
        }),
      }),
    )
    expect([values, cluster.committed(notes).length > 0]).toEqual([numbers(3), isStored])
    expect(warnings).toEqual(
      isStored ? [] : [expect.stringMatching(`'copier'.*READ and WRITE on topic '${notes}'.*grant both`)],
    )
  })

  test('is not given up because Kafka was unreachable', async () => {
    const reader = seeing({
      Metadata(_, { topics, withAuthorizedOperations }) {
        if (withAuthorizedOperations && topics.includes(notes)) throw new OperatingFailure('no route')
        return {}
      },
    })
    const message = expect.stringMatching(`'${notes}' could not be looked up.*no route.*try again`)
    await expect(term(reader)).rejects.toMatchObject({ code: 'TRANSPORT', retriable: true, message })
    expect(reader.warnings.join()).not.toContain('stored only')
  })
})

test("a lookup gives the start of a group's shards, the time of their last commit and the bounds of the log", async () => {
  const { client } = lead('a', 1, copy)
  await until(() => offsetOf(0) === 3n)
  const committedAt = clock.wallNow()
  await clock.settle(client.close())
  await clock.advance(5_000)
  await ask({ api: 'CreatePartitions', topic: 'in', count: 2 })
  await ask({ api: 'DeleteGroups', ...group })
  await openTransaction('other', { partition: 0, values: ['open'] })
  const lookup = groupLookup(servicesOn(), {
    ...group,
    topic: 'in',
    signal: new AbortController().signal,
    reportStall: () => undefined,
  })
  const of = (partition: number) =>
    clock.settle(
      Promise.all([
        lookup.start(partition),
        lookup.committedAt(partition),
        lookup.bound(partition, 'stable'),
        lookup.bound(partition, 'latest'),
      ]),
    )
  expect(await of(0)).toMatchObject([{ offset: 3n, leaderEpoch: 0 }, expect.closeTo(committedAt, -2), 3n, 4n])
  expect(await of(1)).toEqual([undefined, undefined, 0n, 0n])
})

test('groups that have lost their offsets and start together each go on at their own position', async () => {
  const groups = ['a', 'b', 'c']
  for (const groupId of groups) {
    await term(connect(), { groupId })
    await ask({ api: 'DeleteGroups', groupId })
    write(0, [groupId])
  }
  const { leadership } = await leader()
  const loops = groups.map((groupId) => follow(leadership.read('in', { groupId, until: 'end' })))
  await clock.settle(Promise.all(loops.map(({ ended }) => ended)))
  expect(loops.map(({ values }) => values.join(''))).toEqual(['abc', 'bc', 'c'])
})
