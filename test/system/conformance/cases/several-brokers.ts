/** What takes several brokers: the wrong one asked, and leaders that change. */
import { expect } from 'vitest'
import { freshName } from '../../../support/kafka-suites.js'
import { only } from '../client.js'
import { type ContractCase, hasThreeBrokers } from './case.js'

export const severalBrokersCases: readonly ContractCase[] = [
  {
    name: 'refuses each request to a coordinator at another broker with 16',
    where: hasThreeBrokers,
    body: async (client) => {
      const [id, topic, group] = [freshName('id'), await client.topic(), freshName('group')]
      const idAndEpoch = await client.bumped(id)
      const node = await client.anotherBroker(await client.coordinator(id))
      expect(await client.bump(id, undefined, { node })).toMatchObject({ errorCode: 16, producerId: -1n })
      expect(await client.addPartitions(id, idAndEpoch, [topic], { node })).toEqual([16])
      const addOffsets = { api: 'AddOffsetsToTxn', transactionalId: id, ...idAndEpoch, groupId: group } as const
      expect(await client.send(node, addOffsets)).toMatchObject({ errorCode: 16 })
      expect(await client.endTransaction(id, idAndEpoch, true, { node })).toBe(16)
      expect(await client.describe(id, { node })).toMatchObject({ errorCode: 16, transactionalId: id })
      const list = { api: 'ListTransactions', states: [], longerThanMs: -1 } as const
      const listed = (await client.send(node, list)).transactions.map(({ transactionalId }) => transactionalId)
      expect(listed).not.toContain(id)
      const elsewhere = await client.anotherBroker(await client.coordinator(group, 'group'))
      expect(await client.commitOffset(id, idAndEpoch, group, topic, 1n, { node: elsewhere })).toBe(16)
    },
  },
  {
    name: 'refuses each request for a partition at a broker without a replica of it with 6',
    where: hasThreeBrokers,
    body: async (client) => {
      const topic = await client.topic({}, { replicationFactor: 1 })
      const node = await client.anotherBroker(await client.leader(topic))
      expect(await client.produce(topic, ['x'], { node })).toMatchObject({ errorCode: 6, baseOffset: -1n })
      expect(await client.listed(topic, 'latest', { node })).toMatchObject({ errorCode: 6, offset: -1n })
      expect(await client.fetch(topic, 0n, { node })).toMatchObject({ errorCode: 6, batches: [] })
      expect(await client.fetch(topic, 0n, { node, currentLeaderEpoch: 0 })).toMatchObject({ errorCode: 6 })
      const request = { api: 'DescribeProducers', topic, partitions: [0] } as const
      expect(only((await client.send(node, request)).partitions)).toMatchObject({ errorCode: 6, producers: [] })
    },
  },
  {
    name: 'is read, and tells its producers, at a replica that does not lead, which takes and lists nothing: 6',
    where: hasThreeBrokers,
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const idAndEpoch = await client.bumped(id)
      await client.begin(id, idAndEpoch, topic)
      await client.write(id, idAndEpoch, topic, ['first'])
      const node = await client.anotherBroker(await client.leader(topic))
      expect(await client.produce(topic, ['x'], { node })).toMatchObject({ errorCode: 6, baseOffset: -1n })
      expect(await client.listed(topic, 'latest', { node })).toMatchObject({ errorCode: 6, offset: -1n })
      expect(await client.listed(topic, 'latest', { node, currentLeaderEpoch: 7 })).toMatchObject({ errorCode: 75 })
      const read = await client.until(
        () => client.fetch(topic, 0n, { node, currentLeaderEpoch: 0 }),
        ({ batches }) => batches.length > 0,
        'a replica to show what is replicated',
      )
      expect(read).toMatchObject({ errorCode: 0, batches: [{ baseOffset: 0n }] })
      expect(await client.fetch(topic, 0n, { node, currentLeaderEpoch: 7 })).toMatchObject({ errorCode: 75 })
      expect(await client.fetch(topic, 50n, { node })).toMatchObject({ errorCode: 1 })
      const request = { api: 'DescribeProducers', topic, partitions: [0] } as const
      expect(only((await client.send(node, request)).partitions)).toMatchObject({
        errorCode: 0,
        producers: [idAndEpoch],
      })
      await client.ended(id, idAndEpoch, true)
    },
  },
  {
    name: 'raises the leader epoch when another broker leads, and refuses the old one with 74',
    where: hasThreeBrokers,
    body: async (client) => {
      const [id, topic] = [freshName('id'), await client.topic()]
      const old = await client.leader(topic)
      const idAndEpoch = await client.bumped(id)
      await client.begin(id, idAndEpoch, topic)
      await client.write(id, idAndEpoch, topic, ['before'])
      const next = await client.anotherBroker(old)
      await client.target.moveLeader(topic, 0, next.id)
      // Each broker learns of it in its own time.
      const leader = await client.until(
        () => {
          client.forgetPlaces()
          return client.leader(topic)
        },
        ({ id: leaderId }) => leaderId === next.id,
        'the new leader to be told',
      )
      expect(leader).toEqual(next)
      const latest = await client.settled(
        () => client.listed(topic, 'latest'),
        ({ errorCode }) => errorCode,
      )
      expect(latest).toMatchObject({ errorCode: 0, offset: 1n })
      const { topics } = await client.send('seed', { api: 'Metadata', topics: [topic] })
      const current = only(only(topics).partitions).leaderEpoch
      expect(current).toBeGreaterThan(0)
      expect(latest.leaderEpoch).toBe(current)
      expect(await client.listed(topic, 'latest', { currentLeaderEpoch: 0 })).toMatchObject({ errorCode: 74 })
      expect(await client.fetch(topic, 0n, { currentLeaderEpoch: 0 })).toMatchObject({ errorCode: 74 })
      expect(await client.listed(topic, 'latest', { currentLeaderEpoch: current })).toMatchObject({ errorCode: 0 })
      expect(await client.listed(topic, 'latest', { currentLeaderEpoch: current + 5 })).toMatchObject({ errorCode: 75 })
      const atOld = await client.until(
        () => client.listed(topic, 'latest', { node: old }),
        ({ errorCode }) => errorCode !== 0,
        'the old leader to know that it leads no more',
      )
      expect(atOld).toMatchObject({ errorCode: 6 })

      // The transaction goes on, and a repetition of what the old leader took is known as one.
      expect(await client.write(id, idAndEpoch, topic, ['before'])).toBe(0n)
      expect(await client.write(id, idAndEpoch, topic, ['after'], 1)).toBe(1n)
      await client.ended(id, idAndEpoch, true)
      const log = await client.log(topic)
      expect(log.map(({ partitionLeaderEpoch }) => partitionLeaderEpoch)).toEqual([0, current, current])
      const cutBack = await client.fetch(topic, 3n, { lastFetchedEpoch: 0 })
      expect(cutBack).toMatchObject({ errorCode: 0, divergingEpoch: { epoch: 0, endOffset: 1n } })
    },
  },
  {
    name: 'refuses a batch with 19 where too few replicas are in sync, and takes no part of it',
    where: hasThreeBrokers,
    body: async (client) => {
      const topic = await client.topic({ 'min.insync.replicas': '3' })
      await client.produce(topic, ['with all'])
      const { id } = await client.anotherBroker(await client.leader(topic))
      await client.target.stopBroker(id)
      try {
        const refused = await client.until(
          () => client.produce(topic, ['with two']),
          ({ errorCode }) => errorCode !== 0,
          'a broker to be missed',
        )
        expect(refused).toMatchObject({ errorCode: 19, baseOffset: -1n })
        const end = await client.end(topic)
        expect(await client.produce(topic, ['with two'])).toMatchObject({ errorCode: 19, baseOffset: -1n })
        expect(await client.end(topic)).toBe(end)
      } finally {
        await client.target.startBroker(id)
      }
      await client.until(
        () => client.produce(topic, ['with all again']),
        ({ errorCode }) => errorCode === 0,
        'the broker to be in sync again',
      )
    },
  },
]
