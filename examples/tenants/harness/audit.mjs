// Judges the topic by its committed records, without any code of the services.
import { CoordinationClient } from 'mandate'

export async function createTopic(kafka, topic) {
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic, numPartitions: 3 }], waitForLeaders: false })
  await admin.disconnect()
}

/** `confirmed` has the last order of each tenant that callers saw confirmed. */
export async function audit(kafka, topic, confirmed) {
  const written = await readOrders(kafka, topic)
  const counts = { orders: 0, lost: 0, doubled: 0, outOfOrder: 0 }
  for (const [tenant, last] of confirmed) {
    const orders = written.get(tenant) ?? []
    const distinct = new Set(orders)
    counts.orders += orders.length
    counts.lost += last - [...distinct].filter((order) => order <= last).length
    counts.doubled += orders.length - distinct.size
    counts.outOfOrder += orders.filter((order, index) => order < orders[index - 1]).length
  }
  return counts
}

/** The committed orders of each tenant, as they lie in the log. */
async function readOrders(kafka, topic) {
  const client = new CoordinationClient({ kafka, createTopic: false })
  const written = new Map()
  try {
    for await (const { messages } of client.read(topic, { until: 'end' })) {
      for (const { value } of messages) {
        const { tenant, order } = JSON.parse(value)
        if (order !== undefined) written.set(tenant, [...(written.get(tenant) ?? []), order])
      }
    }
  } finally {
    await client.close()
  }
  return written
}
