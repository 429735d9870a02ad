/** Messages and timers on real brokers, as a reader that shares no code with the library finds them in the state topic. */
import { expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { keyPartition } from '../../../src/format/partition.js'
import type { CoordinationClient } from '../../../src/index.js'
import { eventually } from '../../support/eventually.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { useAdmin, useLiveClients } from '../../support/live.js'
import { committedRecords, guardedTopic, oneRecord, valuesOf } from '../../support/live-member.js'
import { headerText, readCommittedLog } from '../../support/raw-log.js'
import { makeTopics } from '../../support/topics.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'

const partitions = 2

for (const { name: kindName, kind } of kinds()) {
  describeWithKafka(`messages on ${kindName}`, kind, (cluster) => {
    const [liveClient, admin] = [useLiveClients(cluster), useAdmin(cluster)]
    const topic = freshName('coordination')
    const newClient = (): CoordinationClient => liveClient({ runtime: unmeasuredRuntime, topic, partitions: 2 })
    const stateTopicOf = (name: string): string => `${topic}_fleet-${name}`

    /** A member of a new fleet whose entities keep the bodies that they receive. */
    async function inboxes() {
      const name = freshName('inboxes')
      const receive = (state: string[], body: string): void => void state.push(body)
      const durable = { initial: (): string[] => [], partitions, receive }
      const fleet = new Fleet({ client: newClient(), name, placement: 'partition', durable })
      await fleet.join()
      /** The committed records of messages, and the states, once `count` messages are deleted. */
      const afterReceiving = (count: number) =>
        eventually(async () => {
          const records = await committedRecords(cluster().bootstrap, stateTopicOf(name))
          const ofMessages = records.filter(({ key }) => String(key).startsWith('/m/'))
          const deleted = ofMessages.filter(({ value }) => value === null)
          expect(deleted).toHaveLength(count)
          // A slow run lasts long enough for the owner to write its watermark.
          const states = records.filter(({ key }) => !/^\/(m\/|received$)/.test(String(key)))
          const bodies = Object.fromEntries(states.map(({ key, value }) => [String(key), JSON.parse(String(value))]))
          return { sent: ofMessages.filter(({ value }) => value !== null), deleted, bodies }
        })
      return { name, afterReceiving }
    }

    test('a leader, a shard, a job and an entity of another fleet send', async () => {
      const [{ name, afterReceiving }, input] = await Promise.all([inboxes(), guardedTopic(cluster().bootstrap)])
      const client = newClient()
      const to = new Fleet({ client, name })
      const [role, job, others] = [freshName('leader'), freshName('job'), freshName('others')]
      const stop = new AbortController()
      const { signal } = stop
      const running: Promise<unknown>[] = []
      onTestFinished(async () => {
        stop.abort()
        await Promise.allSettled(running)
      })

      const leader = await client.acquire(role)
      const undone = leader.transact(async (transaction) => {
        await transaction.send(to.message('of-leader', 'undone'))
        throw new Error('Undone')
      })
      await expect(undone).rejects.toThrow('Undone')
      await leader.send(['1', '2'].flatMap((body) => [to.message('of-leader', body), oneRecord(input, body)]))
      await client.runOncePer(await client.acquire(job), 60_000, async (leadership) => {
        await leadership.send(to.message('of-job', 'run'))
      })
      const other = new Fleet({ client, name: others, durable: { initial: () => ({}), partitions: 1 } })
      await other.join()
      await using entity = await other.open('acme')
      await entity.update((_, turn) => turn.send(to.message('of-entity', turn.name)))
      const feed: Parameters<typeof other.lead>[2] = async (shard) => {
        for await (const { messages, offsets } of shard.read(input, { groupId: others, from: 'earliest' })) {
          const records = messages.map(({ value }) => to.message('of-shard', String(value)))
          await shard.send(records, { offsets })
        }
      }
      running.push(other.lead('feed', 1, feed, { signal }))

      const { sent, bodies } = await afterReceiving(6)
      expect(bodies).toEqual({
        'of-leader': ['1', '2'],
        'of-job': ['run'],
        'of-entity': ['acme'],
        'of-shard': ['1', '2'],
      })
      const senders = sent.map((record) => [String(record.key).split('/').at(-1), headerText(record, 'mandate-role')])
      expect(Object.fromEntries(senders)).toEqual({
        'of-leader': role,
        'of-job': job,
        'of-entity': `${others}/acme`,
        'of-shard': `${others}//feed/0`,
      })
      await eventually(async () => {
        const [stored] = await admin().fetchOffsets({ groupId: others, topics: [input] })
        expect(Number(stored?.partitions[0]?.offset)).toBeGreaterThanOrEqual(2)
      })
    })

    test("no timer is early by the broker's timestamps, and the earlier one comes first", async () => {
      const { name, afterReceiving } = await inboxes()
      const client = newClient()
      const [to, leader] = [new Fleet({ client, name }), await client.acquire(freshName('leader'))]
      const delays = [1, 300, 700, 1_200]
      await leader.send(delays.toReversed().map((afterMs) => to.message('acme', String(afterMs), { afterMs })))

      const { sent, deleted, bodies } = await afterReceiving(delays.length)
      expect(bodies).toEqual({ acme: delays.map(String) })
      const deletedAt = new Map(deleted.map(({ key, timestamp }) => [String(key), timestamp]))
      for (const { key, timestamp } of sent) {
        const afterMs = BigInt(String(key).split('/')[2] ?? '')
        expect(deletedAt.get(String(key)), String(key)).toBeGreaterThanOrEqual(timestamp + afterMs)
      }
    })

    test('a state topic that has gained partitions gets its messages by the stored count', async () => {
      const { name, afterReceiving } = await inboxes()
      const grown = stateTopicOf(name)
      await admin().createPartitions({ topicPartitions: [{ topic: grown, count: 5 }] })
      await eventually(async () => {
        expect((await admin().fetchTopicMetadata({ topics: [grown] })).topics[0]?.partitions).toHaveLength(5)
      })
      const client = newClient()
      const [to, leader] = [new Fleet({ client, name }), await client.acquire(freshName('leader'))]
      const names = Array.from({ length: 12 }, (_, number) => `e${number}`)
      const positions = await leader.send(names.map((entity) => to.message(entity, entity)))

      const placesAmong = (count: number): number[] => names.map((entity) => keyPartition(Buffer.from(entity), count))
      expect(placesAmong(5)).not.toEqual(placesAmong(partitions))
      expect(positions.map(({ partition }) => partition)).toEqual(placesAmong(partitions))
      const { bodies } = await afterReceiving(names.length)
      expect(bodies).toEqual(Object.fromEntries(names.map((entity) => [entity, [entity]])))
    })

    test('a state topic that is missing, empty or owned by entity is refused, and nothing is written', async () => {
      const { bootstrap } = cluster()
      const client = newClient()
      const [missing, empty, byEntity] = [freshName('missing'), freshName('empty'), freshName('by-entity')]
      const [output, leader] = await Promise.all([
        guardedTopic(bootstrap),
        client.acquire(freshName('leader')),
        makeTopics(bootstrap, [{ topic: stateTopicOf(empty), numPartitions: partitions }]),
        new Fleet({ client: newClient(), name: byEntity, durable: { initial: () => ({}), partitions } }).join(),
      ])
      const refused = async (name: string, setting: string): Promise<void> => {
        const sent = leader.send([oneRecord(output, name), new Fleet({ client, name }).message('acme', 1)])
        await expect(sent).rejects.toMatchObject({ code: 'TOPIC', topic: stateTopicOf(name), setting })
      }
      await Promise.all([refused(missing, 'existence'), refused(empty, 'existence'), refused(byEntity, 'placement')])
      await leader.send(oneRecord(output, 'afterwards'))

      expect(valuesOf(await readCommittedLog(bootstrap, output))).toEqual(['afterwards'])
      expect(await admin().listTopics()).not.toContain(stateTopicOf(missing))
      expect(await readCommittedLog(bootstrap, stateTopicOf(empty))).toEqual([])
      const keys = (await readCommittedLog(bootstrap, stateTopicOf(byEntity))).map(({ key }) => String(key))
      expect(keys).toEqual(['/partitions'])
    })
  })
}
