/** Transactions of the other Kafka clients for Node.js. Each holds all records that are in flight. */
import { randomBytes } from 'node:crypto'
import type { Subject } from '../measure.js'
import { placeOn } from '../place.js'
import { inTransactions, type Load, repeating } from '../writes.js'
import { called, confluent, platformatic } from './node-clients.js'

const timeoutMs = 30_000

function platformaticWriter(load: Load): Subject {
  return {
    name: `${platformatic.name}, retries after 1 ms`,
    missing: platformatic.missing,
    async open({ brokers }) {
      const { topic, transactionalId } = await placeOn(brokers)
      const producer = new (platformatic.load().Producer)({
        clientId: 'bench',
        bootstrapBrokers: brokers,
        transactionalId,
        idempotent: true,
        retries: 1_000,
        retryDelay: 1,
      })
      const value = randomBytes(load.bytes)
      const messages = Array.from({ length: load.inFlight }, () => ({ topic, value }))
      const transact = async (): Promise<void> => {
        const transaction = await producer.beginTransaction()
        await transaction.send({ messages })
        await transaction.commit()
      }
      return await inTransactions(load, repeating(transact), () => producer.close())
    },
  }
}

function confluentWriter(load: Load): Subject {
  return {
    name: `${confluent.name}, retries after 1 ms`,
    missing: confluent.missing,
    async open({ brokers }) {
      const { topic, transactionalId } = await placeOn(brokers)
      // No delivery reports: the commit fails unless all records are stored.
      const producer = new (confluent.load().Producer)({
        'bootstrap.servers': brokers.join(),
        'transactional.id': transactionalId,
        // The commit sends all records at once, so they share a batch.
        'linger.ms': 100,
        'retry.backoff.ms': 1,
        'retry.backoff.max.ms': 1,
        'socket.nagle.disable': true,
      })
      await called((done) => producer.connect({ topic }, done))
      await called((done) => producer.initTransactions(timeoutMs, done))
      const value = randomBytes(load.bytes)
      const transact = async (): Promise<void> => {
        await called((done) => producer.beginTransaction(done))
        for (let left = load.inFlight; left > 0; left--) producer.produce(topic, null, value)
        await called((done) => producer.commitTransaction(timeoutMs, done))
      }
      return await inTransactions(load, repeating(transact), async () => {
        await called((done) => producer.disconnect(done))
      })
    },
  }
}

export const nodeWriters = (load: Load): readonly Subject[] => [platformaticWriter(load), confluentWriter(load)]
