/** Transactions of the other Kafka clients for Node.js. Each holds all records that are in flight. */
import { randomBytes } from 'node:crypto'
import type { Subject } from '../measure.js'
import { type Place, placeOn } from '../place.js'
import { inTransactions, type Load, repeating } from '../writes.js'
import { type Confluent, called, confluent, type Platformatic, platformatic } from './node-clients.js'

export const timeoutMs = 30_000
/** The largest batch that a broker accepts by default. */
const maxBatchBytes = 1024 * 1024

export function platformaticProducer(
  brokers: readonly string[],
  transactionalId: string,
): InstanceType<Platformatic['Producer']> {
  return new (platformatic.load().Producer)({
    clientId: 'bench',
    bootstrapBrokers: brokers,
    transactionalId,
    idempotent: true,
    retries: 1_000,
    retryDelay: 1,
  })
}

/** A connected producer for transactions of so many `records`. */
export async function confluentProducer(
  brokers: readonly string[],
  { topic, transactionalId }: Place,
  records: number,
): Promise<InstanceType<Confluent['Producer']>> {
  // No delivery reports: the commit fails unless all records are stored.
  const producer = new (confluent.load().Producer)({
    'bootstrap.servers': brokers.join(),
    'transactional.id': transactionalId,
    // The records of a transaction share one batch, which leaves as soon as it has them all.
    'linger.ms': 100,
    'batch.num.messages': records,
    'batch.size': maxBatchBytes,
    'message.max.bytes': maxBatchBytes,
    'retry.backoff.ms': 1,
    'retry.backoff.max.ms': 1,
    'socket.nagle.disable': true,
  })
  await called((done) => producer.connect({ topic }, done))
  await called((done) => producer.initTransactions(timeoutMs, done))
  return producer
}

function platformaticWriter(load: Load): Subject {
  return {
    name: `${platformatic.name}, retries after 1 ms`,
    missing: platformatic.missing,
    async open({ brokers }) {
      const { topic, transactionalId } = await placeOn(brokers)
      const producer = platformaticProducer(brokers, transactionalId)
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
      const producer = await confluentProducer(brokers, { topic, transactionalId }, load.inFlight)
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
