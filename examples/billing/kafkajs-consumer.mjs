// The same service as a stock kafkajs consumer, for comparison. It sends the invoices and then commits the offsets, so it bills at least once.
import { groupId, invoiceOf, invoices, kafka, orders, partitions } from './shop.mjs'

const producer = kafka.producer()
const consumer = kafka.consumer({ groupId, sessionTimeout: 6_000, heartbeatInterval: 1_000 })
for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => void consumer.disconnect().then(() => producer.disconnect()))

await producer.connect()
await consumer.subscribe({ topic: orders, fromBeginning: true })
await consumer.run({
  partitionsConsumedConcurrently: partitions,
  async eachBatch({ batch: { messages } }) {
    await producer.send({ topic: invoices, messages: await Promise.all(messages.map(invoiceOf)) })
  },
})
