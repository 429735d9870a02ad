/** The life of a transaction: begun, written, ended, ended again, ended late; and what the coordinator says of it (R6). */
import { expect } from 'vitest'
import type { ApiResponse } from '../../../../src/kafka/requests/api-table.js'
import { freshName } from '../../../support/kafka-suites.js'
import type { ContractClient, ProducerIdAndEpoch } from '../client.js'
import { idAndEpochOf, later, only } from '../client.js'
import { type ContractCase, isBefore, verifiesOffsets, verifiesRecords } from './case.js'
import { isDoubleFence } from './epoch-bumps.js'

export const transactionCases: readonly ContractCase[] = [
  {
    name: 'appends a marker to each partition that was enlisted, behind what was written there or alone',
    body: async (client) => {
      const id = freshName('id')
      const [written, empty] = [await client.topic(), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      await client.begin(id, idAndEpoch, written)
      await client.begin(id, idAndEpoch, empty)
      expect(await client.write(id, idAndEpoch, written, ['one', 'two'])).toBe(0n)
      await client.ended(id, idAndEpoch, true)
      await client.begin(id, idAndEpoch, written)
      expect(await client.write(id, idAndEpoch, written, ['three'], 2)).toBe(3n)
      await client.ended(id, idAndEpoch, false)
      expect((await client.log(written)).map(({ baseOffset, control }) => [baseOffset, control])).toEqual([
        [0n, undefined],
        [2n, 'commit'],
        [3n, undefined],
        [4n, 'abort'],
      ])
      expect((await client.log(empty)).map(({ baseOffset, control }) => [baseOffset, control])).toEqual([
        [0n, 'commit'],
      ])
      expect(await client.stable(written)).toEqual({
        offset: 5n,
        highWatermark: 5n,
        aborted: [{ producerId: idAndEpoch.producerId, firstOffset: 3n }],
      })
    },
  },
  {
    name: 'keeps the epoch through transactions that EndTxn 4 ends',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      for (let round = 0; round < 5; round += 1) {
        await client.begin(id, idAndEpoch, topic)
        await client.write(id, idAndEpoch, topic, [`${round}`], round)
        await client.ended(id, idAndEpoch, round % 2 === 0)
        expect(await client.describe(id)).toMatchObject(idAndEpoch)
      }
      expect((await client.log(topic)).map(({ producerEpoch }) => producerEpoch)).toEqual(Array(10).fill(0))
    },
  },
  {
    name: 'refuses to end a transaction that was not begun, with 48',
    body: async (client) => {
      const id = freshName('id')
      const idAndEpoch = await client.bumped(id)
      expect(await client.endTransaction(id, idAndEpoch, true)).toBe(48)
      expect(await client.endTransaction(id, idAndEpoch, false)).toBe(48)
      expect(await client.describe(id)).toMatchObject({ state: 'Empty', ...idAndEpoch })
    },
  },
  {
    name: 'responds to a repeated end alike, and the other end with 48, once the transaction is complete',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      for (const committed of [true, false]) {
        await client.begin(id, idAndEpoch, topic)
        await client.ended(id, idAndEpoch, committed)
        expect(await client.endTransaction(id, idAndEpoch, committed)).toBe(0)
        expect(await client.endTransaction(id, idAndEpoch, !committed)).toBe(48)
      }
      expect(await client.log(topic)).toHaveLength(2)
    },
  },
  {
    name: 'responds to a repeated end with 51 or 0 while it is in flight, and the other end with 48 or 51',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      await client.begin(id, idAndEpoch, topic)
      const responses = await Promise.all([
        client.endTransaction(id, idAndEpoch, true),
        client.endTransaction(id, idAndEpoch, true),
        client.endTransaction(id, idAndEpoch, false),
      ])
      expect(responses[0]).toBe(0)
      expect([51, 0]).toContain(responses[1])
      expect([48, 51]).toContain(responses[2])
      expect(await client.finished(id)).toMatchObject({ state: 'CompleteCommit' })
    },
  },
  {
    name: 'ends the next transaction of the same epoch by an EndTxn that comes late',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      await client.begin(id, idAndEpoch, topic)
      await client.write(id, idAndEpoch, topic, ['first'])
      await client.ended(id, idAndEpoch, true)
      await client.begin(id, idAndEpoch, topic)
      await client.write(id, idAndEpoch, topic, ['second'], 1)
      expect(await client.endTransaction(id, idAndEpoch, true)).toBe(0)
      expect([48, 51]).toContain(await client.endTransaction(id, idAndEpoch, false))
      await client.finished(id)
      expect(await client.endTransaction(id, idAndEpoch, false)).toBe(48)
      expect((await client.log(topic)).map(({ control }) => control)).toEqual([
        undefined,
        'commit',
        undefined,
        'commit',
      ])
    },
  },
  {
    name: 'begins nothing where one of the topics or partitions is not there: 3 for it, 55 for the others',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      expect(await client.addPartitions(id, idAndEpoch, [topic, freshName('missing')])).toEqual([55, 3])
      expect(await client.addPartitions(id, idAndEpoch, [topic], { partition: 7 })).toEqual([3])
      expect(await client.addPartitions(id, idAndEpoch, [topic, '__transaction_state'])).toEqual([55, 29])
      expect(await client.describe(id)).toMatchObject({ state: 'Empty', topics: [] })
      expect(await client.endTransaction(id, idAndEpoch, true)).toBe(48)
    },
  },
  {
    name: 'takes a partition that is enlisted already once more',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      await client.begin(id, idAndEpoch, topic)
      expect(await client.addPartitions(id, idAndEpoch, [topic])).toEqual([0])
      await client.ended(id, idAndEpoch, true)
      expect(await client.log(topic)).toHaveLength(1)
    },
  },
  {
    name: 'refuses a batch of a partition that is not enlisted, with 48 and from version 11 of Produce on with 120',
    where: verifiesRecords,
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const elsewhere = await client.topic()
      const idAndEpoch = await client.bumped(id)
      const { other } = client.target
      const batch = {
        ...idAndEpoch,
        baseSequence: 0,
        transactional: true,
        records: [{ key: null, value: Buffer.from('early'), headers: [], timestamp: 0n }],
      }
      const produce = async (version: number): Promise<number> => {
        const topics = [{ topic, partitions: [{ partition: 0, batch }] }]
        const request = { api: 'Produce', transactionalId: id, acks: -1, timeoutMs: 10_000, topics } as const
        return only(only((await other.ask(await client.leader(topic), request, version)).topics).partitions).errorCode
      }
      const early = (): Promise<{ readonly errorCode: number }> =>
        client.produce(topic, ['early'], { transactionalId: id, idAndEpoch })
      expect(await early()).toMatchObject({ errorCode: 48 })
      await client.begin(id, idAndEpoch, elsewhere)
      expect(await early()).toMatchObject({ errorCode: 48 })
      expect(await produce(7)).toBe(48)
      if (!isBefore(client.target.facts, 3.8)) expect(await produce(11)).toBe(120)
      expect(await client.log(topic)).toEqual([])
    },
  },
  {
    name: 'tells of each state its producer id, epoch, timeout, begin and partitions',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic({}, { partitions: 2 })]
      const { facts, runtime } = client.target
      expect(await client.describe(id)).toEqual({
        errorCode: 105,
        transactionalId: id,
        state: expect.any(String),
        timeoutMs: 0,
        startTimeMs: 0n,
        producerId: 0n,
        producerEpoch: 0,
        topics: [],
      })
      const idAndEpoch = await client.bumped(id, undefined, 54_321)
      const bumped = await client.describe(id)
      // Before 4.1 it is the time of the epoch bump.
      const noBegin = isBefore(facts, 4.1) ? expect.any(BigInt) : -1n
      const always = { errorCode: 0, transactionalId: id, timeoutMs: 54_321, ...idAndEpoch }
      expect(bumped).toEqual({ ...always, state: 'Empty', startTimeMs: noBegin, topics: [] })
      await client.begin(id, idAndEpoch, topic)
      expect(await client.addPartitions(id, idAndEpoch, [topic], { partition: 1 })).toEqual([0])
      const ongoing = await client.describe(id)
      expect(ongoing).toMatchObject({ ...always, state: 'Ongoing' })
      expect(ongoing.topics.map((one) => [one.topic, one.partitions.toSorted()])).toEqual([[topic, [0, 1]]])
      expect(Math.abs(Number(ongoing.startTimeMs) - runtime.wallNow())).toBeLessThan(30_000)
      await client.ended(id, idAndEpoch, true)
      const { startTimeMs } = ongoing
      expect(await client.describe(id)).toEqual({ ...always, state: 'CompleteCommit', startTimeMs, topics: [] })
      await client.begin(id, idAndEpoch, topic)
      await client.ended(id, idAndEpoch, false)
      const aborted = await client.describe(id)
      expect(aborted).toMatchObject({ ...always, state: 'CompleteAbort', topics: [] })
      expect(aborted.startTimeMs >= startTimeMs).toBe(true)
    },
  },
  {
    name: 'lists the transactions of the states and producers that are asked for, and of those that are old enough',
    body: async (client) => {
      const [open, ended, topic] = [freshName('id'), freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(open)
      await client.begin(open, idAndEpoch, topic)
      const other = await client.bumped(ended)
      await client.begin(ended, other, topic)
      await client.ended(ended, other, true)
      const list = async (
        id: string,
        states: readonly string[],
        longerThanMs: number,
        producerIds: readonly bigint[] = [],
      ): Promise<unknown> => {
        const response = await client.send(await client.coordinator(id), {
          api: 'ListTransactions',
          states,
          producerIds,
          longerThanMs,
        })
        expect(response.errorCode).toBe(0)
        return response.transactions.filter(({ transactionalId }) => transactionalId === id)
      }
      const ongoing = { transactionalId: open, producerId: idAndEpoch.producerId, state: 'Ongoing' }
      expect(await list(open, [], -1)).toEqual([ongoing])
      expect(await list(open, ['Ongoing', 'Empty'], -1)).toEqual([ongoing])
      expect(await list(open, ['CompleteCommit'], -1)).toEqual([])
      expect(await list(open, [], -1, [idAndEpoch.producerId])).toEqual([ongoing])
      expect(await list(open, [], -1, [other.producerId])).toEqual([])
      // ListTransactions 0 has no filter by duration.
      expect(await list(open, [], 3_600_000)).toEqual(isBefore(client.target.facts, 3.8) ? [ongoing] : [])
      expect(await list(ended, ['CompleteCommit'], -1)).toEqual([
        { transactionalId: ended, producerId: other.producerId, state: 'CompleteCommit' },
      ])
    },
  },
  {
    name: 'commits the offsets of a group with their transaction, and not with one that is aborted',
    body: async (client) => {
      const [id, topic, group] = [freshName('id'), await client.topic(), freshName('group')]
      const idAndEpoch = await client.bumped(id)
      const add = async (): Promise<void> => {
        const errorCode = await client.settled(
          () => client.addOffsets(id, idAndEpoch, group),
          (code) => code,
        )
        expect(errorCode).toBe(0)
      }
      const commit = (offset: bigint): Promise<number> =>
        client.settled(
          () => client.commitOffset(id, idAndEpoch, group, topic, offset),
          (code) => code,
        )
      expect(await commit(1n)).toBe(verifiesOffsets(client.target.facts) ? 48 : 0)
      await add()
      expect((await client.describe(id)).topics.map((one) => one.topic)).toEqual(['__consumer_offsets'])
      expect(await client.commitOffset(id, idAndEpoch, group, freshName('missing'), 1n)).toBe(3)
      expect(await commit(42n)).toBe(0)
      expect(await client.committedOffset(group, topic)).not.toBe(42n)
      await client.ended(id, idAndEpoch, true)
      const committed = await client.until(
        () => client.committedOffset(group, topic),
        (offset) => offset === 42n,
        'the committed offset',
      )
      expect(committed).toBe(42n)
      await add()
      expect(await commit(43n)).toBe(0)
      await client.ended(id, idAndEpoch, false)
      expect(await client.committedOffset(group, topic)).toBe(42n)
    },
  },
  {
    name: 'keeps of two transactions the offset that was written last, whichever ends last',
    body: async (client) => {
      const [topic, group] = [await client.topic(), freshName('group')]
      const begin = async (offset: bigint): Promise<() => Promise<unknown>> => {
        const id = freshName('id')
        const idAndEpoch = await client.bumped(id)
        await writeOffset(client, id, idAndEpoch, group, topic, offset)
        return () => client.ended(id, idAndEpoch, true)
      }
      const [endFirst, endSecond] = [await begin(7n), await begin(9n)]
      await endSecond()
      await endFirst()
      expect(await client.committedOffset(group, topic)).toBe(9n)
    },
  },
  {
    name: 'has a group from its first offset on, however the transaction ends, until it is deleted; then 69',
    body: async (client) => {
      const [id, topic, group] = [freshName('id'), await client.topic(), freshName('group')]
      const { other } = client.target
      const idAndEpoch = await client.bumped(id)
      const node = await client.coordinator(group, 'group')
      const isListed = async (): Promise<boolean> =>
        (await other.ask(node, { api: 'ListGroups' }, 1)).groups.some(({ groupId }) => groupId === group)
      const remove = async (): Promise<number> =>
        (await other.ask(node, { api: 'DeleteGroups', groupId: group }, 1)).errorCode
      const commit = (): Promise<void> => writeOffset(client, id, idAndEpoch, group, topic, 42n)
      expect(await remove()).toBe(69)
      await commit()
      expect(await isListed()).toBe(true)
      await client.ended(id, idAndEpoch, false)
      expect(await isListed()).toBe(true)
      expect(await remove()).toBe(0)
      expect(await isListed()).toBe(false)
      // Deleted under an open transaction, whose offsets go with it.
      await commit()
      expect(await remove()).toBe(0)
      await client.ended(id, idAndEpoch, true)
      expect(await isListed()).toBe(false)
      expect(await client.committedOffset(group, topic)).toBeUndefined()
      expect(await remove()).toBe(69)
    },
  },
  {
    name: 'keeps the leader epoch of an offset, committed in a transaction or outside, and -1 for none',
    body: async (client) => {
      const [id, topic, groupId] = [freshName('id'), await client.topic({}, { partitions: 4 }), freshName('group')]
      const [idAndEpoch, node] = [await client.bumped(id), await client.coordinator(groupId, 'group')]
      const at = { offset: 7n, metadata: '' }
      const taken = async (commit: () => Promise<ApiResponse<'TxnOffsetCommit'>>): Promise<void> => {
        const { topics } = await client.settled(commit, (response) => response.topics[0]?.partitions[0]?.errorCode ?? 0)
        expect(only(topics).partitions.filter(({ errorCode }) => errorCode !== 0)).toEqual([])
      }
      const outside = [{ topic, partitions: [{ ...at, partition: 2, leaderEpoch: 5 }] }]
      const member = { groupId, generationId: -1, memberId: '' }
      await taken(() => client.target.other.ask(node, { api: 'OffsetCommit', ...member, topics: outside }, 6))
      expect(
        await client.settled(
          () => client.addOffsets(id, idAndEpoch, groupId),
          (code) => code,
        ),
      ).toBe(0)
      const within = [
        {
          topic,
          partitions: [
            { ...at, partition: 0, leaderEpoch: 3 },
            { ...at, partition: 1 },
          ],
        },
      ]
      await taken(() =>
        client.send(node, { api: 'TxnOffsetCommit', transactionalId: id, ...idAndEpoch, groupId, topics: within }),
      )
      await client.ended(id, idAndEpoch, true)
      const { topics } = await client.until(
        () => client.send(node, { api: 'OffsetFetch', groupId, topics: [{ topic, partitions: [0, 1, 2, 3] }] }),
        (response) => response.topics[0]?.partitions.every(({ errorCode }) => errorCode === 0) === true,
        'stable offsets',
      )
      const epochs = only(topics).partitions.map(({ partition, leaderEpoch }) => [partition, leaderEpoch])
      expect(Object.fromEntries(epochs)).toEqual({ 0: 3, 1: -1, 2: 5, 3: -1 })
    },
  },
  {
    name: 'refuses the offsets of a group without a name with 24',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      expect(await client.commitOffset(id, idAndEpoch, '', topic, 1n)).toBe(24)
    },
  },
  {
    name: 'refuses an offset with metadata of more than 4096 characters with 12, and takes the others of the request',
    body: async (client) => {
      const [id, topic, group] = [freshName('id'), await client.topic({}, { partitions: 3 }), freshName('group')]
      const idAndEpoch = await client.bumped(id)
      const commit = async (lengths: readonly number[]): Promise<readonly number[]> => {
        const partitions = lengths.map((length, partition) => ({ partition, offset: 7n, metadata: 'ü'.repeat(length) }))
        const { topics } = await client.send(await client.coordinator(group, 'group'), {
          api: 'TxnOffsetCommit',
          transactionalId: id,
          ...idAndEpochOf(idAndEpoch),
          groupId: group,
          topics: [{ topic, partitions }],
        })
        // Kafka 3 responds in any order.
        const responses = only(topics).partitions.toSorted((a, b) => a.partition - b.partition)
        return responses.map(({ errorCode }) => errorCode)
      }
      await writeOffset(client, id, idAndEpoch, group, topic, 1n)
      expect(await commit([4_096, 4_097, 0])).toEqual([0, 12, 0])
      await client.ended(id, idAndEpoch, true)
      // Kafka 3.0 then shows none of the offsets. The library aborts after any refusal.
      if (isBefore(client.target.facts, 3.7)) return
      await client.until(
        () => client.committedOffset(group, topic),
        (offset) => offset === 7n,
        'the committed offset',
      )
    },
  },
  {
    name: 'begins an empty transaction for an empty list of partitions',
    body: async (client) => {
      const id = freshName('id')
      const idAndEpoch = await client.bumped(id)
      expect(await client.addPartitions(id, idAndEpoch, [])).toEqual([])
      expect(await client.describe(id)).toMatchObject({ state: 'Ongoing', topics: [] })
      await client.ended(id, idAndEpoch, true)
      expect(await client.describe(id)).toMatchObject({ state: 'CompleteCommit' })
    },
  },
  {
    name: 'aborts a transaction past its timeout under the next epoch, and fences who held it',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const { facts } = client.target
      // Waited out below, and yet long enough for what must be done before it is over.
      const timeoutMs = 4_000
      const idAndEpoch = await client.bumped(id, undefined, timeoutMs)
      await client.begin(id, idAndEpoch, topic)
      await client.write(id, idAndEpoch, topic, ['late'])
      const { startTimeMs } = await client.describe(id)
      const over = await client.until(
        () => client.describe(id),
        ({ state }) => state === 'CompleteAbort',
        'the abort of a transaction past its timeout',
      )
      const by = isDoubleFence(facts) ? 2 : 1
      expect(over).toMatchObject({ startTimeMs, timeoutMs, topics: [], producerId: idAndEpoch.producerId })
      expect(over.producerEpoch).toBe(by)
      const [, marker] = await client.log(topic)
      expect(marker).toMatchObject({ control: 'abort', producerId: idAndEpoch.producerId, producerEpoch: by })
      expect(await client.addPartitions(id, idAndEpoch, [topic])).toEqual([90])
      expect(await client.endTransaction(id, idAndEpoch, false)).toBe(90)
      expect(await client.produce(topic, ['late'], { transactionalId: id, idAndEpoch, baseSequence: 1 })).toMatchObject(
        {
          errorCode: 47,
        },
      )
      const next = later(idAndEpoch)
      for (let repeat = 0; repeat < 2; repeat += 1) {
        const swapped = await client.bump(id, idAndEpoch)
        if (facts.transactionVersion === 0 || by === 2) expect(swapped).toMatchObject({ errorCode: 90 })
        else expect(swapped).toEqual({ errorCode: 0, ...next })
      }
      expect(await client.bumped(id)).toEqual(later(idAndEpoch, by + 1))
    },
  },
]

/** Adds the group to the transaction and commits an offset in it. */
async function writeOffset(
  client: ContractClient,
  id: string,
  idAndEpoch: ProducerIdAndEpoch,
  group: string,
  topic: string,
  offset: bigint,
): Promise<void> {
  const codes = [
    () => client.addOffsets(id, idAndEpoch, group),
    () => client.commitOffset(id, idAndEpoch, group, topic, offset),
  ] as const
  for (const send of codes) expect(await client.settled(send, (code) => code)).toBe(0)
}
