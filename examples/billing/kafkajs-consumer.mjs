// The same service as a stock kafkajs consumer, for comparison. It sends the invoices and then commits the offsets, so it bills at least once.
import { groupId, invoiceOf, invoices, kafka, orders, partitions } from './shop.mjs'

const producer = kafka.producer()
const consumer = kafka.consumer({ groupId, sessionTimeout: 6_000, heartbeatInterval: 1_000 })
for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => void consumer.disconnect().then(() => producer.disconnect()))
// After a timeout, kafkajs keeps asking a silent broker for minutes. So the process exits, for its platform to restart it.
for (const client of [producer, consumer])
  client.on(client.events.REQUEST_TIMEOUT, ({ payload }) => {
    console.error(`The broker ${payload.broker} has not responded, so this process exits`)
    process.exit(1)
  })

await producer.connect()
await consumer.subscribe({ topic: orders, fromBeginning: true })
await consumer.run({
  partitionsConsumedConcurrently: partitions,
  async eachBatch({ batch: { messages } }) {
    await producer.send({ topic: invoices, messages: await Promise.all(messages.map(invoiceOf)) })
  },
})
