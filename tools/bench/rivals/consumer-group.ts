/**
 * Kafka by a consumer group for each role, as teams build it by hand: the topic has one partition, and the member that it is assigned to
 * leads.
 */
import type { Kafka, Producer } from 'kafkajs'
import { kafkaAt } from '../../../test/support/kafkajs.js'
import { makeTopics } from '../../../test/support/topics.js'
import type { OpenRival } from './rival.js'

const rolesTopic = 'bench-group-roles'
const dataTopic = 'bench-group-data'

interface Writer {
  write(value: Buffer): Promise<unknown>
  close(): Promise<void>
}

/** Kafka knows nothing of the group when it accepts a write of a plain producer. */
export const openPlainGroup: OpenRival = (options) =>
  openGroup(options, async (kafka) => {
    const producer = kafka.producer()
    await producer.connect()
    return {
      write: (value) => producer.send({ topic: dataTopic, messages: [{ value }] }),
      close: () => producer.disconnect(),
    }
  })

/**
 * Each leader takes the transactional id of its role before it leads, so Kafka refuses the transactions of the leader that it replaced.
 */
export const openTransactionalGroup: OpenRival = (options) =>
  openGroup(options, async (kafka, role) => {
    const producer = kafka.producer({ transactionalId: role, idempotent: true, maxInFlightRequests: 1 })
    await producer.connect()
    // kafkajs asks for the producer epoch with the first transaction.
    await (await producer.transaction()).abort()
    return {
      write: (value) => writeInTransaction(producer, value),
      close: () => producer.disconnect(),
    }
  })

async function writeInTransaction(producer: Producer, value: Buffer): Promise<void> {
  const transaction = await producer.transaction()
  try {
    await transaction.send({ topic: dataTopic, messages: [{ value }] })
    await transaction.commit()
  } catch (error) {
    if (transaction.isActive()) await transaction.abort().catch(() => {})
    throw error
  }
}

async function openGroup(
  { bench, member, leaseMs }: Parameters<OpenRival>[0],
  openWriter: (kafka: Kafka, role: string) => Promise<Writer>,
): ReturnType<OpenRival> {
  const kafka = kafkaAt(bench.brokers, { clientId: member })
  const topics = [rolesTopic, dataTopic].map((topic) => ({ topic, numPartitions: 1 }))
  await makeTopics(bench.brokers, topics)
  const closings = new Set<() => Promise<void>>()
  return {
    async campaign(role) {
      // kafkajs sends heartbeats between its fetches only.
      const intervals = { sessionTimeout: leaseMs, heartbeatInterval: leaseMs / 6, maxWaitTimeInMs: leaseMs / 12 }
      const consumer = kafka.consumer({ groupId: role, ...intervals })
      let isAssigned = false
      const assigned = new Promise<void>((resolve, reject) => {
        consumer.on('consumer.group_join', ({ payload }) => {
          isAssigned = payload.memberAssignment[rolesTopic]?.includes(0) === true
          if (isAssigned) resolve()
        })
        consumer.on('consumer.crash', ({ payload }) => {
          isAssigned = false
          reject(payload.error)
        })
      })
      await consumer.connect()
      await consumer.subscribe({ topic: rolesTopic })
      await consumer.run({ eachMessage: async () => {} })
      await assigned
      const writer = await openWriter(kafka, role)
      const resign = async (): Promise<void> => {
        closings.delete(resign)
        await consumer.disconnect()
        await writer.close()
      }
      closings.add(resign)
      return { isLeading: () => isAssigned, write: writer.write, resign }
    },
    async close() {
      await Promise.all([...closings].map((close) => close()))
    },
  }
}
