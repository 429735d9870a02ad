/** Batches that a broker refuses, and those of strangers that it should and does not. */
import { expect } from 'vitest'
import { freshName } from '../../../support/kafka-suites.js'
import { later } from '../client.js'
import { type ContractCase, isBefore, verifiesRecords } from './case.js'

const highestEpoch = 32_767
const wedgeTries = 25

export const refusalCases: readonly ContractCase[] = [
  {
    name: 'refuses a record without a key on a compacted topic with 87, and names it by its index',
    body: async (client) => {
      const topic = await client.topic({ 'cleanup.policy': 'compact' })
      const [good, bad] = [{ key: Buffer.from('k'), value: Buffer.from('v') }, { value: Buffer.from('v') }]
      const refused = await client.produce(topic, [good, bad, good, bad])
      expect(refused).toMatchObject({ errorCode: 87, baseOffset: -1n })
      expect(refused.errorMessage).not.toBeNull()
      expect(refused.recordErrors.map(({ batchIndex }) => batchIndex)).toEqual([1, 3])
      expect(await client.produce(topic, [good])).toMatchObject({ errorCode: 0, baseOffset: 0n })
    },
  },
  {
    name: 'refuses a batch above the limit of its topic with 10',
    body: async (client) => {
      const topic = await client.topic({ 'max.message.bytes': '1000' })
      expect(await client.produce(topic, ['x'.repeat(1_000)])).toMatchObject({ errorCode: 10, baseOffset: -1n })
      expect(await client.produce(topic, ['x'.repeat(800)])).toMatchObject({ errorCode: 0, baseOffset: 0n })
    },
  },
  {
    name: 'refuses records from more than an hour ahead with 32 and names them, but for a topic that it stamps itself',
    // Before 4.0 a record may be of any time.
    where: (facts) => !isBefore(facts, 4),
    body: async (client) => {
      const [topic, stamped] = [await client.topic(), await client.topic({ 'message.timestamp.type': 'LogAppendTime' })]
      const value = Buffer.from('v')
      const ahead = { value, timestamp: client.now() + 7_200_000n }
      const refused = await client.produce(topic, [{ value }, ahead])
      expect(refused).toMatchObject({ errorCode: 32, baseOffset: -1n })
      expect(refused.recordErrors.map(({ batchIndex }) => batchIndex)).toEqual([1])
      expect(await client.produce(stamped, [ahead])).toMatchObject({ errorCode: 0 })
      expect(await client.produce(topic, [{ value, timestamp: 0n }])).toMatchObject({ errorCode: 0 })
      expect(await client.produce(topic, [{ value, timestamp: -1n }])).toMatchObject({ errorCode: 0 })
      expect(await client.produce(topic, [{ value, timestamp: client.now() + 3_000_000n }])).toMatchObject({
        errorCode: 0,
      })
    },
  },
  {
    name: 'refuses a batch of a producer without a sequence with 87',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      await client.begin(id, idAndEpoch, topic)
      const refused = await client.produce(topic, ['x'], { transactionalId: id, idAndEpoch, baseSequence: -1 })
      expect(refused).toMatchObject({ errorCode: 87, baseOffset: -1n })
      await client.ended(id, idAndEpoch, false)
    },
  },
  {
    name: 'refuses what is written to its own topics with 17',
    body: async (client) => {
      const node = await client.leader('__consumer_offsets')
      const record = { key: Buffer.from('k'), value: Buffer.from('v') }
      expect(await client.produce('__consumer_offsets', [record], { node })).toMatchObject({ errorCode: 17 })
    },
  },
  {
    name: 'asks for the transaction of a batch before it looks at its records',
    where: verifiesRecords,
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic({ 'cleanup.policy': 'compact' })]
      const idAndEpoch = await client.bumped(id)
      const early = { transactionalId: id, idAndEpoch }
      expect(await client.produce(topic, ['without a key'], early)).toMatchObject({ errorCode: 48 })
      await client.bumped(id)
      expect(await client.produce(topic, ['x'.repeat(2_000_000)], early)).toMatchObject({ errorCode: 47 })
    },
  },
  {
    name: 'wants no more replicas in sync than a partition has',
    body: async (client) => {
      const topic = await client.topic({ 'min.insync.replicas': '2' }, { replicationFactor: 1 })
      // Older brokers take the setting as it is.
      const response = isBefore(client.target.facts, 3.7) ? { errorCode: 19 } : { errorCode: 0, baseOffset: 0n }
      expect(await client.produce(topic, ['x'])).toMatchObject(response)
    },
  },
  {
    name: 'takes a forged transactional batch without a producer id for anybody who names an id, and shows it at once',
    body: async (client) => {
      const topic = await client.topic()
      const forged = { transactional: true, baseSequence: -1 }
      const named = await client.produce(topic, ['forged'], { transactionalId: freshName('id'), ...forged })
      expect(named).toMatchObject({ errorCode: 0, baseOffset: 0n })
      expect(await client.produce(topic, ['forged'], { transactionalId: null, ...forged })).toMatchObject({
        errorCode: 53,
      })
      expect((await client.log(topic)).map(({ producerId, transactional }) => [producerId, transactional])).toEqual([
        [-1n, true],
      ])
      expect((await client.stable(topic)).offset).toBe(1n)
    },
  },
  {
    name: 'refuses a transactional batch without its transactional id with 53, and under another id',
    body: async (client) => {
      const [id, other, topic] = [freshName('id'), freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      await client.bumped(other)
      const forged = { idAndEpoch, transactional: true }
      expect(await client.produce(topic, ['x'], { transactionalId: null, ...forged })).toMatchObject({ errorCode: 53 })
      if (verifiesRecords(client.target.facts))
        expect(await client.produce(topic, ['x'], { transactionalId: other, ...forged })).toMatchObject({
          errorCode: 49,
        })
      expect(await client.log(topic)).toEqual([])
    },
  },
  {
    name: 'takes an idempotent batch in the name of a transaction’s holder, with its next sequence, and shows it at once',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      await client.begin(id, idAndEpoch, topic)
      await client.write(id, idAndEpoch, topic, ['own'])
      const forged = { idAndEpoch, transactional: false, baseSequence: 1 }
      expect(await client.produce(topic, ['too early'], forged)).toMatchObject({ errorCode: 48 })
      await client.ended(id, idAndEpoch, true)
      expect(await client.produce(topic, ['forged'], forged)).toMatchObject({ errorCode: 0, baseOffset: 2n })
      expect((await client.log(topic))[2]).toMatchObject({ ...idAndEpoch, transactional: false })
      expect((await client.stable(topic)).offset).toBe(3n)
      await client.begin(id, idAndEpoch, topic)
      // What its holder sends next is taken for a repetition of the forged one.
      expect(await client.produce(topic, ['lost'], { transactionalId: id, idAndEpoch, baseSequence: 1 })).toMatchObject(
        {
          errorCode: 0,
          baseOffset: 2n,
        },
      )
      await client.ended(id, idAndEpoch, true)
    },
  },
  {
    name: 'refuses the holder with 47 behind an idempotent batch of its next epoch, until the bump after next',
    where: verifiesRecords,
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      const forged = { idAndEpoch: later(idAndEpoch), transactional: false, baseSequence: 0 }
      expect(await client.produce(topic, ['forged'], forged)).toMatchObject({ errorCode: 0 })
      const elsewhere = await client.topic()
      await client.begin(id, idAndEpoch, elsewhere)
      await client.ended(id, idAndEpoch, true)
      const next = await client.bumped(id)
      const last = await client.bumped(id)
      await client.begin(id, last, topic)
      expect(await client.produce(topic, ['old'], { transactionalId: id, idAndEpoch: next })).toMatchObject({
        errorCode: 47,
      })
      expect(await client.write(id, last, topic, ['mine'])).toBe(1n)
      await client.ended(id, last, true)
    },
  },
  {
    name: 'never ends a transaction over a partition where somebody wrote under the highest epoch, and never bumps the epoch again',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      const forged = {
        idAndEpoch: { ...idAndEpoch, producerEpoch: highestEpoch },
        transactional: false,
        baseSequence: 0,
      }
      expect(await client.produce(topic, ['poison'], forged)).toMatchObject({ errorCode: 0 })
      await client.begin(id, idAndEpoch, topic)
      expect(await client.produce(topic, ['mine'], { transactionalId: id, idAndEpoch })).toMatchObject({
        errorCode: 47,
      })
      expect(await client.endTransaction(id, idAndEpoch, true)).toBe(0)
      for (let tries = 0; tries < wedgeTries; tries += 1) {
        expect(await client.bump(id)).toMatchObject({ errorCode: 51 })
        await client.wait(20)
      }
      expect(await client.describe(id)).toMatchObject({
        state: 'PrepareCommit',
        topics: [{ topic, partitions: [0] }],
      })
      expect(await client.log(topic)).toHaveLength(1)
    },
  },
]
