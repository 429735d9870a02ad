/** Sequence numbers: by which a partition knows a repetition, a gap and a new epoch. */
import { expect } from 'vitest'
import { freshName } from '../../../support/kafka-suites.js'
import { type ContractClient, later, type ProducerIdAndEpoch } from '../client.js'
import { type ContractCase, verifiesRecords } from './case.js'

const rememberedBatches = 5

/** Produces within a transaction, and returns code and offset. */
async function put(
  client: ContractClient,
  at: { readonly id: string; readonly idAndEpoch: ProducerIdAndEpoch; readonly topic: string },
  baseSequence: number,
  count: number = 1,
): Promise<readonly [number, bigint]> {
  const values = Array.from({ length: count }, (_, index) => `${baseSequence + index}`)
  const { id: transactionalId, idAndEpoch, topic } = at
  const { errorCode, baseOffset } = await client.produce(topic, values, { transactionalId, idAndEpoch, baseSequence })
  return [errorCode, baseOffset]
}

export const sequenceCases: readonly ContractCase[] = [
  {
    name: 'responds to a repeated batch with the offset that it has, and appends nothing',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      const at = { id, idAndEpoch, topic }
      await client.begin(id, idAndEpoch, topic)
      expect(await put(client, at, 0, 3)).toEqual([0, 0n])
      expect(await put(client, at, 3, 2)).toEqual([0, 3n])
      expect(await put(client, at, 0, 3)).toEqual([0, 0n])
      expect(await put(client, at, 3, 2)).toEqual([0, 3n])
      expect(await client.end(topic)).toBe(5n)
      await client.ended(id, idAndEpoch, true)
      // A transaction later it is a repetition all the same; and what was asked for first there, must come first.
      await client.begin(id, idAndEpoch, topic)
      expect(await put(client, at, 3, 2)).toEqual([0, 3n])
      if (verifiesRecords(client.target.facts)) expect(await put(client, at, 5)).toEqual([45, -1n])
      await client.ended(id, idAndEpoch, true)
      expect(await client.end(topic)).toBe(7n)
      await client.begin(id, idAndEpoch, topic)
      expect(await put(client, at, 5)).toEqual([0, 7n])
      await client.ended(id, idAndEpoch, true)
    },
  },
  {
    name: 'refuses a gap, and a batch that is longer or shorter than the one it seems to repeat, with 45',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      const at = { id, idAndEpoch, topic }
      await client.begin(id, idAndEpoch, topic)
      expect(await put(client, at, 0, 2)).toEqual([0, 0n])
      expect(await put(client, at, 3)).toEqual([45, -1n])
      expect(await put(client, at, 0, 3)).toEqual([45, -1n])
      expect(await put(client, at, 1)).toEqual([45, -1n])
      expect(await put(client, at, 2)).toEqual([0, 2n])
      await client.ended(id, idAndEpoch, true)
    },
  },
  {
    name: 'knows the last five batches of a producer, and refuses an older one with 45',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      const at = { id, idAndEpoch, topic }
      await client.begin(id, idAndEpoch, topic)
      for (let sequence = 0; sequence <= rememberedBatches; sequence += 1) {
        expect(await put(client, at, sequence)).toEqual([0, BigInt(sequence)])
      }
      expect(await put(client, at, 1)).toEqual([0, 1n])
      expect(await put(client, at, 0)).toEqual([45, -1n])
      await client.ended(id, idAndEpoch, true)
    },
  },
  {
    name: 'wants a new epoch to begin with sequence 0, with 45 for any other',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const first = await client.bumped(id)
      await client.begin(id, first, topic)
      expect(await put(client, { id, idAndEpoch: first, topic }, 0)).toEqual([0, 0n])
      await client.ended(id, first, true)
      const at = { id, idAndEpoch: await client.bumped(id), topic }
      await client.begin(id, at.idAndEpoch, topic)
      expect(await put(client, at, 1)).toEqual([45, -1n])
      expect(await put(client, at, 0)).toEqual([0, 2n])
      await client.ended(id, at.idAndEpoch, true)
    },
  },
  {
    name: 'wants sequence 0 behind an abort marker that raised the epoch',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const first = await client.bumped(id)
      await client.begin(id, first, topic)
      expect(await put(client, { id, idAndEpoch: first, topic }, 0)).toEqual([0, 0n])
      const at = { id, idAndEpoch: await client.bumped(id), topic }
      await client.begin(id, at.idAndEpoch, topic)
      expect(await put(client, at, 1)).toEqual([45, -1n])
      expect(await put(client, at, 0)).toEqual([0, 2n])
      await client.ended(id, at.idAndEpoch, true)
    },
  },
  {
    name: 'takes any sequence of a producer that the partition does not know',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      await client.begin(id, idAndEpoch, topic)
      expect(await put(client, { id, idAndEpoch, topic }, 7)).toEqual([0, 0n])
      expect(await put(client, { id, idAndEpoch, topic }, 8)).toEqual([0, 1n])
      await client.ended(id, idAndEpoch, true)
    },
  },
  {
    name: 'tells of each producer its epoch, the time of its last batch and where its transaction began',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      const producers = async (): Promise<unknown> => {
        const request = { api: 'DescribeProducers', topic, partitions: [0, 7] } as const
        const { partitions } = await client.send(await client.leader(topic), request)
        expect(partitions.find(({ partition }) => partition === 7)).toMatchObject({ errorCode: 3, producers: [] })
        return partitions.find(({ partition }) => partition === 0)
      }
      expect(await producers()).toEqual({ partition: 0, errorCode: 0, producers: [] })
      await client.produce(topic, ['plain'])
      expect(await producers()).toEqual({ partition: 0, errorCode: 0, producers: [] })
      await client.begin(id, idAndEpoch, topic)
      expect(await put(client, { id, idAndEpoch, topic }, 0)).toEqual([0, 1n])
      const one = { ...idAndEpoch, lastSequence: 0, lastTimestamp: expect.any(BigInt), transactionStart: 1n }
      expect(await producers()).toEqual({ partition: 0, errorCode: 0, producers: [one] })
      await client.ended(id, idAndEpoch, true)
      expect(await producers()).toMatchObject({ producers: [{ ...idAndEpoch, transactionStart: -1n }] })
      const next = await client.bumped(id)
      await client.begin(id, next, topic)
      expect(await client.bump(id)).toMatchObject({ errorCode: 51 })
      await client.finished(id)
      const { producerEpoch } = await client.describe(id)
      expect(await producers()).toMatchObject({
        producers: [{ ...later(next, 0), producerEpoch, transactionStart: -1n }],
      })
    },
  },
]
