// Judges the topic by a plain kafkajs consumer, without any code of the services or of mandate.
const partitions = [0, 1, 2]

export async function createTopic(kafka, topic) {
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic, numPartitions: partitions.length }], waitForLeaders: false })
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

/** The committed orders of each tenant, as they lie in the log. An empty record marks the end of each partition. */
async function readOrders(kafka, topic) {
  const [producer, consumer] = [kafka.producer(), kafka.consumer({ groupId: `${topic}-audit`, maxWaitTimeInMs: 100 })]
  await Promise.all([producer.connect(), consumer.connect()])
  await producer.send({ topic, messages: partitions.map((partition) => ({ partition, value: '{}' })) })
  await consumer.subscribe({ topic, fromBeginning: true })
  const written = new Map()
  const ended = new Set()
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ partition, message }) => {
      const { tenant, order } = JSON.parse(message.value)
      if (order !== undefined) written.set(tenant, [...(written.get(tenant) ?? []), order])
      if (tenant === undefined && ended.add(partition).size === partitions.length) resolve()
    }
    consumer.run({ eachMessage }).catch(reject)
  })
  await Promise.all([producer.disconnect(), consumer.disconnect()])
  return written
}
