// A leader that goes on where its predecessor stopped. It copies the first order of each key from the topic `orders`
// to the topic `dispatched`. Both topics must exist. Start several copies, and kill the one that leads.
//
//   KAFKA_BROKERS=localhost:9092 node examples/dispatcher.mjs
import { CoordinationClient, gracefulShutdown } from 'mandate'

const brokers = (process.env.KAFKA_BROKERS ?? 'localhost:9092').split(',')
const client = new CoordinationClient({ kafka: { brokers } })
gracefulShutdown({ client })

const dispatch = async (leadership) => {
  // All that earlier terms committed.
  const done = new Set((await leadership.table('dispatched')).keys())
  for await (const { messages, offsets } of leadership.read('orders', { groupId: 'dispatcher' })) {
    const fresh = []
    for (const { key, value } of messages) {
      if (!done.has(String(key))) fresh.push({ key, value })
      done.add(String(key))
    }
    await leadership.send({ topic: 'dispatched', messages: fresh }, { offsets })
  }
}
await client.lead('dispatcher', dispatch, { onError: 'retry' })
