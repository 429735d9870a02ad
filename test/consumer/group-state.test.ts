/** What a reader learns of its group: whether it has consumers of any protocol, and its offsets. */
import { beforeEach, describe, expect, test } from 'vitest'
import { sharedReading } from '../../src/consumer/reading.js'
import { RequestFailure } from '../../src/kafka/requests/connection.js'
import type { Source, StallCause } from '../../src/kafka/requests/source.js'
import { ask, createTopics, offsetsAt, openTransaction } from '../support/input-topic.js'
import { clock, cluster, failure, useCluster } from '../support/memory.js'
import { type Changes, responding, servicesOn } from './responses.js'

useCluster()
beforeEach(() => createTopics(2))

const groupWith = (changes: Changes = {}) => sharedReading(servicesOn(responding(changes))).group('billing')
const source = (fields: Partial<Source> = {}): Source => ({
  topic: 'in',
  partition: 0,
  signal: new AbortController().signal,
  reportStall: () => undefined,
  ...fields,
})
const commit = (offset: bigint) => ask({ api: 'OffsetCommit', generationId: -1, memberId: '', ...offsetsAt(offset) })
const members = [{ memberId: 'other' }]
const consumers = (errorCode: number, list: typeof members = []): Changes => ({
  ConsumerGroupDescribe: () => ({ errorCode, members: list }),
})
const streams = (errorCode: number, state = ''): Changes => ({ StreamsGroupDescribe: () => ({ errorCode, state }) })
const unsupported = (): never => {
  throw new RequestFailure('unsupported', 'the broker lacks this request', { written: false })
}
const listed = (type: string, state: string): Changes => ({
  ListGroups: () => ({
    errorCode: 0,
    groups: [
      { groupId: 'other', type, state: 'Stable' },
      { groupId: 'billing', type, state },
    ],
  }),
})

describe('the check for consumers', () => {
  test.each<[string, boolean, Changes]>([
    ['members of the new protocol', true, consumers(0, members)],
    ['an empty group of the new protocol', false, consumers(0)],
    ['members with a forbidden topic', true, consumers(29)],
    ['a running Streams group', true, streams(0, 'Stable')],
    ['an empty Streams group', false, streams(0, 'Empty')],
    ['a dead Streams group', false, streams(0, 'Dead')],
    ['a running Streams group with a forbidden topic', true, { ...streams(29), ...listed('Streams', 'Stable') }],
    ['an empty Streams group with a forbidden topic', false, { ...streams(29), ...listed('Streams', 'Empty') }],
    ['a list that ignores the filter of types', false, listed('Classic', 'Empty')],
    ['a forbidden list', false, { ListGroups: () => ({ errorCode: 31 }) }],
  ])('answers for %s: %s', async (_, expected, changes) => {
    expect(await clock.settle(groupWith(changes).hasConsumers())).toBe(expected)
  })

  test.each<[string, Changes, object]>([
    [
      'a share group',
      listed('Share', 'Empty'),
      {
        code: 'CONFIG',
        option: 'groupId',
        message: expect.stringMatching(/'billing' is a share group.*another groupId/),
      },
    ],
    [
      'a share group on a broker without Streams groups',
      { ...listed('Share', 'Empty'), StreamsGroupDescribe: unsupported },
      { code: 'CONFIG', option: 'groupId' },
    ],
    ['a forbidden group', consumers(30), { code: 'UNAUTHORIZED', operation: 'Read', resource: "group 'billing'" }],
    [
      'a hidden Streams group that is not listed',
      streams(29),
      { message: expect.stringMatching(/ListGroups.*'billing'/) },
    ],
  ])('fails for %s', async (_, changes, error) => {
    expect(await failure(groupWith(changes).hasConsumers())).toMatchObject(error)
  })
})

describe('an offset', () => {
  const failed = (errorCode: number) => [
    { topic: 'in', partitions: [{ partition: 0, errorCode, offset: -1n, metadata: null }] },
  ]

  test.each([
    ['is left out', []],
    ['has a passing error', failed(3)],
  ])('that %s is asked for again', async (_, topics) => {
    await commit(7n)
    let responses = 0
    const group = groupWith({ OffsetFetch: () => (responses++ < 2 ? { topics } : {}) })
    expect(await clock.settle(group.stableOffset(source()))).toMatchObject({ offset: 7n })
  })

  test('of a forbidden topic does not count as missing', async () => {
    const group = groupWith({ OffsetFetch: () => ({ topics: failed(29) }) })
    expect(await failure(group.stableOffset(source()))).toMatchObject({ code: 'UNAUTHORIZED', resource: "topic 'in'" })
  })

  test('comes from a request after the call, which waiting readers share', async () => {
    const group = groupWith()
    const slow = cluster.rule({ api: 'OffsetFetch', times: 9 }, { do: 'delayAnswer', ms: 100 })
    const first = group.stableOffset(source())
    await clock.advance(50)
    await commit(7n)
    const later = [{}, { partition: 1 }, { topic: 'out' }].map((place) => group.stableOffset(source(place)))
    expect((await clock.settle(Promise.all([first, ...later]))).map(({ offset }) => offset)).toEqual([
      -1n,
      7n,
      -1n,
      -1n,
    ])
    expect(slow.treated).toHaveLength(2)
  })

  test('in an open transaction is waited for with growing pauses, beside the decided ones', async () => {
    const end = await openTransaction('other', 3n)
    const group = groupWith()
    expect(await clock.settle(group.offsetsOf(source(), [0, 1], 'give'))).toMatchObject([
      { errorCode: 88 },
      { errorCode: 0 },
    ])
    const stalls: (StallCause | undefined)[] = []
    const offsets = group.offsetsOf(source({ reportStall: (cause) => stalls.push(cause) }), [1, 0], 'wait')
    await clock.advance(5_000)
    await end(true)
    expect(await clock.settle(offsets)).toMatchObject([{ offset: -1n }, { offset: 3n }])
    expect(stalls[0]?.reason).toBe('undecided-offset')
    expect(stalls.length).toBeLessThan(50)
  })
})

test.each([
  [4, false, true],
  [5, false, false],
  [4, true, false],
])(
  'a broker with EndTxn %i and transaction.version (%s) may forget offsets (%s), and only its failure is not remembered',
  async (maxVersion, hasFeature, expected) => {
    let responses = 0
    const features = new Map<string, number>(hasFeature ? [['transaction.version', 0]] : [])
    const group = groupWith({
      ApiVersions() {
        if (responses++ === 0) throw new Error('broken')
        return { features, apis: [{ apiKey: 26, minVersion: 0, maxVersion }] }
      },
    })
    expect(await failure(group.mayForgetOffsets())).toMatchObject({ message: 'broken' })
    for (const _ of [1, 2]) expect(await clock.settle(group.mayForgetOffsets())).toBe(expected)
    expect(responses).toBe(2)
  },
)

test('a partition has one loop at a time, and a loop that has ended cannot take it again', () => {
  const group = groupWith()
  const free = group.reserve(source())
  const message = expect.stringMatching(/in-0.*'billing'.*its own groupId/)
  expect(() => group.reserve(source())).toThrow(expect.objectContaining({ code: 'CONFIG', option: 'groupId', message }))
  free()
  group.trackFirstStart(source())
  group.reserve(source())
  expect(group.isFirstStart(source())).toBe(false)
})
