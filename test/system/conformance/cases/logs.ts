/** What is in a log and how it is read: batches and markers as the seam shows them, ends, long polls, epochs of leaders. */
import { expect } from 'vitest'
import { freshName } from '../../../support/kafka-suites.js'
import { only } from '../client.js'
import type { ContractCase } from './case.js'

export const logCases: readonly ContractCase[] = [
  {
    name: 'lists the first offset at or after a time, and -1 where there is none',
    body: async (client) => {
      const [topic, now] = [await client.topic(), client.now()]
      expect(await client.listed(topic, 0n)).toEqual({ partition: 0, errorCode: 0, offset: -1n, leaderEpoch: -1 })
      for (const times of [[10n, 30n, 20n], [40n]]) {
        const records = times.map((ms) => ({ timestamp: now + ms }))
        expect(await client.produce(topic, records)).toMatchObject({ errorCode: 0 })
      }
      const found = []
      for (const ms of [-now, 10n, 11n, 20n, 31n, 40n, 41n]) found.push(await client.listed(topic, now + ms))
      expect(found.map(({ offset }) => offset)).toEqual([0n, 0n, 1n, 1n, 3n, 3n, -1n])
      expect(found.map(({ leaderEpoch }) => leaderEpoch)).toEqual([0, 0, 0, 0, 0, 0, -1])
    },
  },
  {
    name: 'shows records as they were produced, and a plain batch without a producer',
    body: async (client) => {
      const [topic, timestamp] = [await client.topic(), client.now()]
      const headers = [
        ['name', Buffer.from([0, 255])],
        ['nothing', null],
        ['name', Buffer.alloc(0)],
      ] as const
      const records = [
        { key: Buffer.from('k'), value: null, headers, timestamp: timestamp + 5n },
        { key: null, value: Buffer.alloc(0), timestamp: timestamp + 9n },
        { key: Buffer.alloc(0), value: Buffer.from('v'), timestamp },
      ]
      expect(await client.produce(topic, records)).toMatchObject({ errorCode: 0, baseOffset: 0n, recordErrors: [] })
      expect(await client.produce(topic, ['next'])).toMatchObject({ errorCode: 0, baseOffset: 3n })
      const [first, second] = await client.log(topic)
      expect(first).toMatchObject({
        baseOffset: 0n,
        lastOffset: 2n,
        partitionLeaderEpoch: 0,
        producerId: -1n,
        producerEpoch: -1,
        transactional: false,
        logAppendTime: false,
        maxTimestamp: timestamp + 9n,
        control: undefined,
      })
      const plain = (bytes: Uint8Array | null): number[] | null => (bytes === null ? null : [...bytes])
      const shown = first?.records.map((record) => ({
        offset: record.offset,
        key: plain(record.key),
        value: plain(record.value),
        headers: record.headers.map(([name, value]) => [name, plain(value)]),
      }))
      expect(shown).toEqual([
        {
          offset: 0n,
          key: [107],
          value: null,
          headers: [
            ['name', [0, 255]],
            ['nothing', null],
            ['name', []],
          ],
        },
        { offset: 1n, key: null, value: [], headers: [] },
        { offset: 2n, key: [], value: [118], headers: [] },
      ])
      expect(second).toMatchObject({ baseOffset: 3n, lastOffset: 3n })
    },
  },
  {
    name: 'stamps batches of a topic with LogAppendTime, and markers by its own clock in any topic',
    body: async (client) => {
      const id = freshName('id')
      const topics = [await client.topic({ 'message.timestamp.type': 'LogAppendTime' }), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      const old = client.now() - 600_000n
      for (const topic of topics) {
        await client.begin(id, idAndEpoch, topic)
        await client.produce(topic, [{ value: Buffer.from('x'), timestamp: old }], { transactionalId: id, idAndEpoch })
      }
      await client.ended(id, idAndEpoch, true)
      const isNow = (time: bigint | undefined): boolean =>
        Math.abs(Number(time) - client.target.runtime.wallNow()) < 30_000
      const logs = await Promise.all(topics.map((topic) => client.log(topic)))
      const [stamped, created] = logs
      expect(stamped?.map(({ logAppendTime }) => logAppendTime)).toEqual([true, true])
      expect(created?.map(({ logAppendTime }) => logAppendTime)).toEqual([false, false])
      expect(stamped?.map(({ maxTimestamp }) => isNow(maxTimestamp))).toEqual([true, true])
      expect(created?.[0]?.maxTimestamp).toBe(old)
      expect(isNow(created?.[1]?.maxTimestamp)).toBe(true)
    },
  },
  {
    name: 'shows a marker as one control batch of its producer, without records',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      for (const [round, committed] of [true, false].entries()) {
        await client.begin(id, idAndEpoch, topic)
        await client.write(id, idAndEpoch, topic, ['x'], round)
        await client.ended(id, idAndEpoch, committed)
      }
      const log = await client.log(topic)
      expect(log[0]).toMatchObject({ ...idAndEpoch, transactional: true, control: undefined })
      const marker = { ...idAndEpoch, partitionLeaderEpoch: 0, transactional: true, records: [] }
      expect(log[1]).toMatchObject({ ...marker, baseOffset: 1n, lastOffset: 1n, control: 'commit' })
      expect(log[3]).toMatchObject({ ...marker, baseOffset: 3n, lastOffset: 3n, control: 'abort' })
    },
  },
  {
    name: 'holds the last stable offset at the first open transaction, and shows everything above it all the same',
    body: async (client) => {
      const [open, other, topic] = [freshName('id'), freshName('id'), await client.topic()]
      const [first, second] = [await client.bumped(open), await client.bumped(other)]
      await client.produce(topic, ['before'])
      await client.begin(open, first, topic)
      expect((await client.stable(topic)).offset).toBe(1n)
      await client.write(open, first, topic, ['open'])
      await client.begin(other, second, topic)
      await client.write(other, second, topic, ['committed'])
      await client.ended(other, second, true)
      expect(await client.end(topic)).toBe(4n)
      expect(await client.stable(topic)).toMatchObject({ offset: 1n, highWatermark: 4n })
      expect((await client.log(topic)).map(({ control }) => control)).toEqual([
        undefined,
        undefined,
        undefined,
        'commit',
      ])
      await client.ended(open, first, false)
      expect(await client.stable(topic)).toEqual({
        offset: 5n,
        highWatermark: 5n,
        aborted: [{ producerId: first.producerId, firstOffset: 1n }],
      })
    },
  },
  {
    name: 'tells the ends of a partition, and of a leader epoch that is unknown 75',
    body: async (client) => {
      const topic = await client.topic()
      expect(await client.listed(topic, 'earliest')).toEqual({
        partition: 0,
        errorCode: 0,
        offset: 0n,
        leaderEpoch: 0,
      })
      expect(await client.listed(topic, 'latest')).toMatchObject({ errorCode: 0, offset: 0n })
      await client.produce(topic, ['one', 'two'])
      expect(await client.listed(topic, 'earliest')).toMatchObject({ errorCode: 0, offset: 0n })
      const latest = { partition: 0, errorCode: 0, offset: 2n, leaderEpoch: 0 }
      expect(await client.listed(topic, 'latest')).toEqual(latest)
      expect(await client.listed(topic, 'latest', { currentLeaderEpoch: 0 })).toEqual(latest)
      expect(await client.listed(topic, 'latest', { currentLeaderEpoch: 7 })).toMatchObject({ errorCode: 75 })
      expect(await client.fetch(topic, 0n, { currentLeaderEpoch: 0 })).toMatchObject({ errorCode: 0 })
      expect(await client.fetch(topic, 0n, { currentLeaderEpoch: 7 })).toMatchObject({ errorCode: 75, batches: [] })
    },
  },
  {
    name: 'responds with 3 for what is not there, on each request for a partition',
    body: async (client) => {
      const known = await client.topic()
      const node = await client.leader(known)
      const missing = freshName('missing')
      expect(await client.listed(missing, 'latest', { node })).toMatchObject({ errorCode: 3, offset: -1n })
      expect(await client.listed(known, 'latest', { node, partition: 7 })).toMatchObject({ errorCode: 3 })
      expect(await client.fetch(missing, 0n, { node })).toMatchObject({ errorCode: 3, batches: [] })
      expect(await client.fetch(known, 0n, { node, partition: 7 })).toMatchObject({ errorCode: 3, batches: [] })
      expect(await client.produce(missing, ['x'], { node })).toMatchObject({ errorCode: 3, baseOffset: -1n })
      const request = { api: 'DescribeProducers', topic: missing, partitions: [0] } as const
      expect((await client.send(node, request)).partitions).toEqual([{ partition: 0, errorCode: 3, producers: [] }])
    },
  },
  {
    name: 'responds to a Fetch at the end with nothing, and beyond it with 1',
    body: async (client) => {
      const topic = await client.topic()
      await client.produce(topic, ['one'])
      expect(await client.fetch(topic, 1n)).toEqual({
        partition: 0,
        errorCode: 0,
        highWatermark: 1n,
        logStartOffset: 0n,
        batches: [],
      })
      expect(await client.fetch(topic, 2n)).toMatchObject({ errorCode: 1, batches: [] })
      expect(await client.fetch(topic, -1n)).toMatchObject({ errorCode: 1, batches: [] })
    },
  },
  {
    name: 'tells a reader that read past the end of its leader epoch where that ended, and one of a later epoch 1',
    body: async (client) => {
      const topic = await client.topic()
      await client.produce(topic, ['one'])
      expect(await client.fetch(topic, 1n, { lastFetchedEpoch: 0 })).toMatchObject({ errorCode: 0, batches: [] })
      const cutBack = await client.fetch(topic, 5n, { lastFetchedEpoch: 0 })
      expect(cutBack).toMatchObject({ errorCode: 0, divergingEpoch: { epoch: 0, endOffset: 1n }, batches: [] })
      expect(await client.fetch(topic, 1n, { lastFetchedEpoch: 7 })).toMatchObject({ errorCode: 1 })
    },
  },
  {
    name: 'responds to a Fetch within a batch with the whole batch, and a batch that is too big alone',
    body: async (client) => {
      const topic = await client.topic()
      const long = 'x'.repeat(1_000)
      await client.produce(topic, [long, long])
      await client.produce(topic, [long, long])
      const offsets = async (offset: bigint, partitionMaxBytes: number): Promise<unknown> =>
        (await client.fetch(topic, offset, { partitionMaxBytes })).batches.map(({ baseOffset }) => baseOffset)
      expect(await offsets(1n, 100_000)).toEqual([0n, 2n])
      expect(await offsets(0n, 10)).toEqual([0n])
      expect(await offsets(3n, 10)).toEqual([2n])
    },
  },
  {
    name: 'holds a Fetch at the end until something is appended, a marker too, and responds to it at its time else',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const { runtime } = client.target
      const timed = async <T>(task: Promise<T>): Promise<readonly [T, number]> => {
        const startedAt = runtime.monotonicNow()
        return [await task, runtime.monotonicNow() - startedAt]
      }
      const [nothing, waitedMs] = await timed(client.fetch(topic, 0n, { maxWaitMs: 300 }))
      expect(nothing).toMatchObject({ errorCode: 0, batches: [] })
      expect(waitedMs).toBeGreaterThanOrEqual(290)
      const idAndEpoch = await client.bumped(id)
      await client.begin(id, idAndEpoch, topic)
      const waking = timed(client.fetch(topic, 0n, { maxWaitMs: 10_000 }))
      await client.wait(20)
      await client.write(id, idAndEpoch, topic, ['waited for'])
      const [woken, wokenMs] = await waking
      expect(only(woken.batches)).toMatchObject({ baseOffset: 0n })
      expect(wokenMs).toBeLessThan(8_000)
      const marking = timed(client.fetch(topic, 1n, { maxWaitMs: 10_000 }))
      await client.wait(20)
      expect(await client.endTransaction(id, idAndEpoch, true)).toBe(0)
      const [marked, markedMs] = await marking
      expect(only(marked.batches)).toMatchObject({ baseOffset: 1n, control: 'commit' })
      expect(markedMs).toBeLessThan(8_000)
      await client.finished(id)
    },
  },
  {
    name: 'begins a log anew above what is deleted, and responds with 1 below',
    body: async (client) => {
      const topic = await client.topic()
      await client.produce(topic, ['one'])
      await client.produce(topic, ['two'])
      const node = await client.leader(topic)
      const request = { api: 'DeleteRecords', topic, partition: 0, offset: 1n } as const
      expect(await client.target.other.ask(node, request, 1)).toMatchObject({ errorCode: 0, lowWatermark: 1n })
      expect(await client.listed(topic, 'earliest')).toMatchObject({ errorCode: 0, offset: 1n })
      expect(await client.fetch(topic, 0n)).toMatchObject({ errorCode: 1 })
      expect(await client.fetch(topic, 1n)).toMatchObject({ errorCode: 0, logStartOffset: 1n, highWatermark: 2n })
    },
  },
]
