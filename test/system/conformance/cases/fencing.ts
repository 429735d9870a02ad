/** What a deposed holder is told, by request and version, and what one is told whose id is not known (R7). */
import { expect } from 'vitest'
import { freshName } from '../../../support/kafka-suites.js'
import { type ContractClient, later, noIdAndEpoch, only, type ProducerIdAndEpoch } from '../client.js'
import { type ContractCase, isBefore, verifiesOffsets, verifiesRecords } from './case.js'
import { isDoubleFence } from './epoch-bumps.js'

interface Standing {
  readonly id: string
  readonly idAndEpoch: ProducerIdAndEpoch
  readonly topic: string
}

/** Every code that a holder of `idAndEpoch` is told, by request and version. */
async function codesOf(client: ContractClient, { id, idAndEpoch, topic }: Standing): Promise<Record<string, number>> {
  const { other, facts } = client.target
  const node = await client.coordinator(id)
  const leader = await client.leader(topic)
  const identity = { transactionalId: id, ...idAndEpoch }
  const topics = [{ topic, partitions: [0] }]
  const endOf = async (committed: boolean, version: number): Promise<number> =>
    (await other.ask(node, { api: 'EndTxn', ...identity, committed }, version)).errorCode
  const addOf = async (version: number): Promise<number> => {
    const response = await other.ask(node, { api: 'AddPartitionsToTxn', ...identity, topics }, version)
    return only(only(response.topics).partitions).errorCode
  }
  const batch = {
    ...idAndEpoch,
    baseSequence: 0,
    transactional: true,
    records: [{ key: null, value: Buffer.from('late'), headers: [], timestamp: 0n }],
  }
  const produced = [{ topic, partitions: [{ partition: 0, batch }] }]
  const produce = { api: 'Produce', transactionalId: id, acks: -1, timeoutMs: 10_000, topics: produced } as const
  const produceOf = async (version: number): Promise<number> =>
    only(only((await other.ask(leader, produce, version)).topics).partitions).errorCode
  const group = freshName('group')
  const knowsVersion5 = !isBefore(facts, 4)
  return {
    'AddPartitionsToTxn 3': only(await client.addPartitions(id, idAndEpoch, [topic])),
    'AddPartitionsToTxn 1': await addOf(1),
    'AddOffsetsToTxn 3': await client.addOffsets(id, idAndEpoch, group),
    'Produce 9': (await client.produce(topic, ['late'], { transactionalId: id, idAndEpoch })).errorCode,
    'Produce 7': await produceOf(7),
    ...(isBefore(facts, 3.8) ? {} : { 'Produce 11': await produceOf(11) }),
    'EndTxn 4, commit': await client.endTransaction(id, idAndEpoch, true),
    'EndTxn 4, abort': await client.endTransaction(id, idAndEpoch, false),
    'EndTxn 1, commit': await endOf(true, 1),
    'EndTxn 1, abort': await endOf(false, 1),
    ...(knowsVersion5 ? { 'EndTxn 5, commit': await endOf(true, 5), 'EndTxn 5, abort': await endOf(false, 5) } : {}),
    'TxnOffsetCommit 3': await client.commitOffset(id, idAndEpoch, group, topic, 1n),
  }
}

/** The codes of a fence. A broker that does not verify a write refuses it only where the partition has seen a newer epoch. */
function fenceOf({ target: { facts } }: ContractClient, hasSeenNewerEpoch = true): Record<string, number> {
  const produced = hasSeenNewerEpoch || verifiesRecords(facts) ? 47 : 0
  return {
    'AddPartitionsToTxn 3': 90,
    'AddPartitionsToTxn 1': 47,
    'AddOffsetsToTxn 3': 90,
    'Produce 9': produced,
    'Produce 7': produced,
    ...(isBefore(facts, 3.8) ? {} : { 'Produce 11': 47 }),
    'EndTxn 4, commit': 90,
    'EndTxn 4, abort': 90,
    'EndTxn 1, commit': 47,
    'EndTxn 1, abort': 47,
    ...(isBefore(facts, 4) ? {} : { 'EndTxn 5, commit': 90, 'EndTxn 5, abort': 90 }),
    'TxnOffsetCommit 3': verifiesOffsets(facts) ? 47 : 0,
  }
}

/** A batch that a broker took unverified stays open, so committed readers never see it. */
async function expectNoCommit(client: ContractClient, topic: string): Promise<void> {
  expect(await client.log(topic)).toHaveLength(verifiesRecords(client.target.facts) ? 0 : 1)
  expect((await client.stable(topic)).offset).toBe(0n)
}

export const fencingCases: readonly ContractCase[] = [
  {
    name: 'fences whoever held the id before the last epoch bump, by request and version',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      const successor = await client.bumped(id)
      expect(await codesOf(client, { id, idAndEpoch, topic })).toEqual(fenceOf(client, false))
      await expectNoCommit(client, topic)
      expect(await client.describe(id)).toMatchObject({ state: 'Empty', ...successor })
    },
  },
  {
    name: 'fences whoever had a transaction open that the epoch bump aborted, and leaves nothing of it to readers',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      await client.begin(id, idAndEpoch, topic)
      await client.write(id, idAndEpoch, topic, ['open'])
      await client.bumped(id)
      expect(await codesOf(client, { id, idAndEpoch, topic })).toEqual(fenceOf(client))
      const log = await client.log(topic)
      expect(log.map(({ control }) => control)).toEqual([undefined, 'abort'])
      expect((await client.stable(topic)).offset).toBe(2n)
    },
  },
  {
    name: 'fences the old holder in the middle of the new one’s transaction, which is not disturbed',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      await client.begin(id, idAndEpoch, topic)
      await client.write(id, idAndEpoch, topic, ['first'])
      await client.ended(id, idAndEpoch, true)
      const successor = await client.bumped(id)
      await client.begin(id, successor, topic)
      await client.write(id, successor, topic, ['second'])
      expect(await codesOf(client, { id, idAndEpoch, topic })).toEqual(fenceOf(client))
      await client.ended(id, successor, true)
      const log = await client.log(topic)
      expect(log.map(({ control, producerEpoch }) => [control, producerEpoch])).toEqual([
        [undefined, 0],
        ['commit', 0],
        [undefined, 1],
        ['commit', 1],
      ])
    },
  },
  {
    name: 'responds with 49 for an id that it does not know, and initializes it anew',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      // One that another id has, so that nothing of it can be guessed from its number.
      const idAndEpoch = await client.bumped(freshName('id'))
      const told = await codesOf(client, { id, idAndEpoch, topic })
      const refusals = Object.entries(fenceOf(client, false)).map(([request, code]) => [request, code === 0 ? 0 : 49])
      expect(told).toEqual(Object.fromEntries(refusals))
      await expectNoCommit(client, topic)
      expect(await client.describe(id)).toMatchObject({ errorCode: 105 })
    },
  },
  {
    name: 'fences a later epoch, responds with 49 to another producer id and 42 without a transactional id',
    body: async (client) => {
      const [id, topic, group] = [freshName('id'), await client.topic(), freshName('group')]
      const idAndEpoch = await client.bumped(id)
      const node = await client.coordinator(id)
      const [records, offsets] = [verifiesRecords(client.target.facts), verifiesOffsets(client.target.facts)]
      const [above, other] = [later(idAndEpoch), { ...idAndEpoch, producerId: idAndEpoch.producerId + 1_000_000n }]
      expect(await client.addPartitions(id, above, [topic])).toEqual([90])
      expect(await client.endTransaction(id, above, true)).toBe(90)
      expect(await client.produce(topic, ['x'], { transactionalId: id, idAndEpoch: above })).toMatchObject({
        errorCode: records ? 47 : 0,
      })
      expect(await client.commitOffset(id, above, group, topic, 1n)).toBe(offsets ? 47 : 0)
      expect(await client.addPartitions(id, other, [topic])).toEqual([49])
      expect(await client.addOffsets(id, other, group)).toBe(49)
      expect(await client.endTransaction(id, other, true)).toBe(49)
      expect(await client.produce(topic, ['x'], { transactionalId: id, idAndEpoch: other })).toMatchObject({
        errorCode: records ? 49 : 0,
      })
      expect(await client.commitOffset(id, other, group, topic, 1n)).toBe(offsets ? 49 : 0)
      expect(await client.addPartitions('', idAndEpoch, [topic], { node })).toEqual([42])
      expect(await client.endTransaction('', idAndEpoch, true, { node })).toBe(42)
      expect(await client.describe('', { node })).toMatchObject({ errorCode: 42 })
    },
  },
  {
    name: 'takes an EndTxn 5 one epoch below a finished transaction for a repetition, whoever finished it',
    where: (facts) => !isBefore(facts, 4),
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const deposed = await client.bumped(id)
      const successor = await client.bumped(id)
      const node = await client.coordinator(id)
      const late = (committed: boolean): Promise<unknown> =>
        client.target.other.ask(node, { api: 'EndTxn', transactionalId: id, ...deposed, committed }, 5)
      await client.begin(id, successor, topic)
      await client.ended(id, successor, false)
      expect(await late(false)).toEqual({ errorCode: 0, ...successor })
      expect(await late(true)).toMatchObject({ errorCode: 48 })
      await client.begin(id, successor, topic)
      await client.ended(id, successor, true)
      expect(await late(true)).toEqual({ errorCode: 0, ...successor })
      expect(await late(false)).toMatchObject({ errorCode: 48 })
    },
  },
  {
    name: 'raises the epoch with every EndTxn 5, and the epoch before it is fenced',
    where: (facts) => facts.transactionVersion === 2,
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const first = await client.bumped(id)
      const node = await client.coordinator(id)
      const end = (idAndEpoch: ProducerIdAndEpoch, committed: boolean): Promise<unknown> =>
        client.target.other.ask(node, { api: 'EndTxn', transactionalId: id, ...idAndEpoch, committed }, 5)
      await client.begin(id, first, topic)
      await client.write(id, first, topic, ['one'])
      expect(await end(first, true)).toEqual({ errorCode: 0, ...later(first) })
      expect(await client.finished(id)).toMatchObject({ state: 'CompleteCommit', ...later(first) })
      expect(await client.addPartitions(id, first, [topic])).toEqual([90])
      expect(await client.endTransaction(id, first, true)).toBe(90)
      // Nothing was begun: an abort raises the epoch all the same, a commit is refused.
      expect(await end(later(first), false)).toEqual({ errorCode: 0, ...later(first, 2) })
      await client.finished(id)
      expect(await end(later(first, 2), true)).toMatchObject({ errorCode: 48 })
      const [, marker] = await client.log(topic)
      expect(marker).toMatchObject({ control: 'commit', ...later(first) })
      expect(await client.bumped(id)).toEqual(later(first, 3))
    },
  },
  {
    name: 'refuses an EndTxn 5 that would end something with 35 where its transaction.version is 0',
    where: (facts) => facts.transactionVersion === 0 && !isBefore(facts, 4),
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      const request = { api: 'EndTxn', transactionalId: id, ...idAndEpoch, committed: true } as const
      await client.begin(id, idAndEpoch, topic)
      const response = await client.target.other.ask(await client.coordinator(id), request, 5)
      expect(response).toEqual({ errorCode: 35, ...noIdAndEpoch })
      expect(await client.describe(id)).toMatchObject({ state: 'Ongoing', ...idAndEpoch })
      expect(await client.log(topic)).toEqual([])
    },
  },
  {
    name: 'lets the epoch before a fence be swapped where its transaction.version is 2, and refuses it where it is 0',
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      await client.begin(id, idAndEpoch, topic)
      expect(await client.bump(id)).toMatchObject({ errorCode: 51 })
      await client.finished(id)
      const { facts } = client.target
      const response = await client.bump(id, idAndEpoch)
      if (facts.transactionVersion === 0) expect(response).toMatchObject({ errorCode: 90 })
      else if (isDoubleFence(facts)) expect(response).toMatchObject({ errorCode: 90 })
      else expect(response).toEqual({ errorCode: 0, ...later(idAndEpoch) })
    },
  },
]
