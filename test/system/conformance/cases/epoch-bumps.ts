/** InitProducerId: what bumps the epoch, what repeats, what is refused, and what an exhausted epoch makes (R1, R2, R4). */
import { expect } from 'vitest'
import { freshName } from '../../../support/kafka-suites.js'
import { later, noIdAndEpoch } from '../client.js'
import { type ContractCase, isBefore } from './case.js'

const lastEpoch = 32_766
/** So many ids are not handed out by any cluster of these tests. */
const foreign = 1_000_000_000n

export const bumpCases: readonly ContractCase[] = [
  {
    name: 'gives epoch 0 for an id that it does not know, and one more each time',
    body: async (client) => {
      const id = freshName('id')
      const first = await client.bumped(id)
      expect(first.producerEpoch).toBe(0)
      expect(await client.bumped(id)).toEqual(later(first))
      expect(await client.bumped(id)).toEqual(later(first, 2))
      const { producerId } = await client.bumped(freshName('id'))
      expect(producerId).not.toBe(first.producerId)
    },
  },
  {
    name: 'bumps the epoch that is current, and responds alike to a repetition of that request, whatever came between',
    body: async (client) => {
      const id = freshName('id')
      const topic = await client.topic()
      const first = await client.bumped(id)
      expect(await client.bumped(id, first)).toEqual(later(first))
      expect(await client.bumped(id, first)).toEqual(later(first))
      await client.begin(id, later(first), topic)
      await client.ended(id, later(first), true)
      expect(await client.bumped(id, first)).toEqual(later(first))
      expect(await client.bumped(id, later(first))).toEqual(later(first, 2))
    },
  },
  {
    name: 'refuses an expected epoch that is older, later or of another producer id, with 90 and in version 3 with 47',
    body: async (client) => {
      const id = freshName('id')
      const first = await client.bumped(id)
      await client.bumped(id, first)
      await client.bumped(id, later(first))
      const wrong = [first, later(first, 3), { producerId: foreign, producerEpoch: 2 }]
      for (const expected of wrong) {
        expect(await client.bump(id, expected)).toEqual({ errorCode: 90, ...noIdAndEpoch })
        const request = { api: 'InitProducerId', transactionalId: id, transactionTimeoutMs: 60_000 } as const
        const response = await client.target.other.ask(await client.coordinator(id), { ...request, ...expected }, 3)
        expect(response).toEqual({ errorCode: 47, ...noIdAndEpoch })
      }
      expect(await client.bumped(id)).toEqual(later(first, 3))
    },
  },
  {
    name: 'refuses the previous epoch once somebody bumped without expecting one',
    body: async (client) => {
      const id = freshName('id')
      const first = await client.bumped(id)
      await client.bumped(id)
      expect(await client.bump(id, first)).toMatchObject({ errorCode: 90 })
    },
  },
  {
    name: 'gives epoch 0 for an id that it does not know, whatever epoch was expected',
    body: async (client) => {
      const bumped = await client.bumped(freshName('id'), { producerId: foreign, producerEpoch: 7 })
      expect(bumped.producerEpoch).toBe(0)
      expect(bumped.producerId).not.toBe(foreign)
    },
  },
  {
    name: 'aborts an open transaction even for an epoch that it refuses afterwards',
    body: async (client) => {
      const id = freshName('id')
      const topic = await client.topic()
      const first = await client.bumped(id)
      const current = await client.bumped(id)
      await client.begin(id, current, topic)
      await client.write(id, current, topic, ['open'])
      expect(await client.bump(id, first)).toMatchObject({ errorCode: 51 })
      const { state, producerEpoch } = await client.finished(id)
      expect(state).toBe('CompleteAbort')
      expect(producerEpoch).toBe(isDoubleFence(client.target.facts) ? 3 : 2)
      expect(await client.bump(id, first)).toMatchObject({ errorCode: 90 })
    },
  },
  {
    name: 'responds with 51 to an epoch bump over an open transaction until its abort marker is there, then two epochs on',
    body: async (client) => {
      const id = freshName('id')
      const topic = await client.topic()
      const first = await client.bumped(id)
      await client.begin(id, first, topic)
      await client.write(id, first, topic, ['open'])
      expect(await client.bump(id)).toEqual({ errorCode: 51, ...noIdAndEpoch })
      const by = isDoubleFence(client.target.facts) ? 3 : 2
      expect(await client.bumped(id)).toEqual(later(first, by))
      const [, marker] = await client.log(topic)
      expect(marker).toMatchObject({ control: 'abort', ...later(first, by - 1) })
    },
  },
  {
    name: 'bumps the epoch in version 1 as in 4',
    body: async (client) => {
      const id = freshName('id')
      const first = await client.bumped(id)
      const request = {
        api: 'InitProducerId',
        transactionalId: id,
        transactionTimeoutMs: 60_000,
        ...noIdAndEpoch,
      } as const
      const response = await client.target.other.ask(await client.coordinator(id), request, 1)
      expect(response).toEqual({ errorCode: 0, ...later(first) })
    },
  },
  {
    name: 'refuses a transaction timeout of nothing, or above its maximum, with 50',
    body: async (client) => {
      const id = freshName('id')
      for (const timeoutMs of [0, -1, 900_001]) {
        expect(await client.bump(id, noIdAndEpoch, { timeoutMs })).toEqual({ errorCode: 50, ...noIdAndEpoch })
      }
      expect(await client.bumped(id, noIdAndEpoch, 900_000)).toMatchObject({ producerEpoch: 0 })
    },
  },
  {
    name: 'refuses a producer id without an epoch, an epoch without an id, and no transactional id at all, with 42',
    body: async (client) => {
      const id = freshName('id')
      const { producerId } = await client.bumped(id)
      const node = await client.coordinator(id)
      expect(await client.bump(id, { producerId, producerEpoch: -1 })).toMatchObject({ errorCode: 42 })
      expect(await client.bump(id, { producerId: -1n, producerEpoch: 0 })).toMatchObject({ errorCode: 42 })
      expect(await client.bump('', noIdAndEpoch, { node })).toMatchObject({ errorCode: 42 })
      expect(await client.bumped(id)).toEqual({ producerId, producerEpoch: 1 })
    },
  },
  {
    name: 'gives another producer id, at epoch 0, once 32766 was handed out, and knows the old one no more',
    where: ({ ages }) => ages,
    body: async (client) => {
      const id = freshName('id')
      const topic = await client.topic()
      const { producerId } = await client.bumped(id)
      await client.target.age(id, lastEpoch - 1)
      const last = await client.bumped(id)
      expect(last).toEqual({ producerId, producerEpoch: lastEpoch })
      const next = await client.bumped(id)
      expect(next.producerEpoch).toBe(0)
      expect(next.producerId).not.toBe(producerId)
      expect(await client.endTransaction(id, last, true)).toBe(49)
      expect(await client.addPartitions(id, last, [topic])).toEqual([49])
      expect(await client.produce(topic, ['old'], { transactionalId: id, idAndEpoch: last })).toMatchObject({
        errorCode: 49,
      })
      expect(await client.bump(id, last)).toMatchObject({ errorCode: 90 })
    },
  },
  {
    name: 'responds alike to a repeated compare-and-swap where the epoch was exhausted between',
    where: ({ ages, kafka }) => ages && kafka === undefined,
    body: async (client) => {
      const id = freshName('id')
      const { producerId } = await client.bumped(id)
      await client.target.age(id, lastEpoch)
      const last = { producerId, producerEpoch: lastEpoch }
      const next = await client.bumped(id, last)
      expect(next.producerEpoch).toBe(0)
      expect(next.producerId).not.toBe(producerId)
      expect(await client.bumped(id, last)).toEqual(next)
    },
  },
]

/** 4.0.0 raises the epoch twice when it fences (KAFKA-19367). */
export function isDoubleFence(facts: Parameters<typeof isBefore>[0]): boolean {
  return facts.transactionVersion === 2 && isBefore(facts, 4.1)
}
