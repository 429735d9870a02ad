/**
 * Creates topics and waits until every broker knows them. kafkajs's own wait fails if one broker does not know them yet.
 */
import { setTimeout as delay } from 'node:timers/promises'
import kafkajs, { type Admin, type ITopicConfig, type Kafka } from 'kafkajs'
import { kafkaAt } from './kafkajs.js'
import { WireConnection, WireWriter } from './wire.js'

const noError = 0
const unknownTopic = 3

/** Makes the topics unless they exist, and resolves when each broker names a leader for each of their partitions. */
export function makeTopics(bootstrap: readonly string[], topics: readonly ITopicConfig[]): Promise<void> {
  return create(bootstrap, topics, { mayExist: true })
}

/** Deletes the topic, and makes a new one of its name. */
export async function remakeTopic(bootstrap: readonly string[], config: ITopicConfig): Promise<void> {
  await deleteTopics(bootstrap, [config.topic])
  await create(bootstrap, [config], { mayExist: false })
}

async function create(
  bootstrap: readonly string[],
  topics: readonly ITopicConfig[],
  { mayExist }: { readonly mayExist: boolean },
): Promise<void> {
  const admin = kafkaAt(bootstrap).admin()
  await admin.connect()
  try {
    const isListed = async (): Promise<boolean> => {
      const listed = await admin.listTopics()
      return topics.every(({ topic }) => listed.includes(topic))
    }
    // The controller responds to a deletion before the brokers know of it.
    while (!mayExist && (await isListed())) await delay(10)
    // With ZooKeeper a deleted topic is no longer listed, but its name stays taken for a moment.
    while (!(await admin.createTopics({ topics: [...topics], waitForLeaders: false, timeout: 30_000 }))) {
      if (await isListed()) break
      await delay(10)
    }
  } finally {
    await admin.disconnect()
  }
  for (const broker of bootstrap) for (const { topic } of topics) await untilCodes(broker, topic, noError)
}

export async function deleteTopics(bootstrap: readonly string[], topics: readonly string[]): Promise<void> {
  const admin = kafkaAt(bootstrap).admin()
  try {
    await admin.deleteTopics({ topics: [...topics], timeout: 30_000 })
  } finally {
    await admin.disconnect()
  }
}

/** Resolves when no broker knows the topics. The controller responds to a deletion before the brokers know of it. */
export async function untilDeleted(bootstrap: readonly string[], topics: readonly string[]): Promise<void> {
  for (const broker of bootstrap) for (const topic of topics) await untilCodes(broker, topic, unknownTopic)
}

/** Changes these settings of the topics, and keeps their others. */
export async function configureTopics(
  kafka: Kafka,
  names: readonly string[],
  changes: Readonly<Record<string, string>>,
): Promise<void> {
  const type = kafkajs.ConfigResourceTypes.TOPIC
  const admin = kafka.admin()
  try {
    for (const name of names) {
      const { resources } = await admin.describeConfigs({ resources: [{ type, name }], includeSynonyms: false })
      // AlterConfigs resets whatever it is not given.
      const own = resources
        .flatMap(({ configEntries }) => configEntries)
        .filter(({ configSource }) => configSource === kafkajs.ConfigSource.TOPIC_CONFIG)
      const settings = { ...Object.fromEntries(own.map((one) => [one.configName, one.configValue])), ...changes }
      const configEntries = Object.entries(settings).map(([setting, value]) => ({ name: setting, value }))
      await admin.alterConfigs({ resources: [{ type, name, configEntries }], validateOnly: false })
    }
  } finally {
    await admin.disconnect()
  }
}

/** The end of each partition, in order. Waits for a broker that is named as the leader and has not taken that up yet. */
export async function endsOf(admin: Admin, topic: string): Promise<readonly number[]> {
  for (;;) {
    try {
      const offsets = await admin.fetchTopicOffsets(topic)
      return offsets.toSorted((a, b) => a.partition - b.partition).map(({ high }) => Number(high))
    } catch (error) {
      if (!(error instanceof kafkajs.KafkaJSProtocolError && error.type === 'NOT_LEADER_FOR_PARTITION')) throw error
      await delay(20)
    }
  }
}

/** Resolves when the broker's metadata has this error code for the topic, and for each of its partitions. */
async function untilCodes(broker: string, topic: string, wanted: number): Promise<void> {
  const connection = await WireConnection.open(broker)
  try {
    const mayCreate = false
    const body = new WireWriter().array([topic], (writer, name) => writer.string(name)).boolean(mayCreate)
    for (;;) {
      const response = await connection.request('Metadata', 4, body.toBuffer())
      response.int32()
      response.array((reader) => {
        reader.int32()
        reader.string()
        reader.int32()
        reader.string()
      })
      response.string()
      response.int32()
      const codes = response.array((reader) => {
        const ofTopic = reader.int16()
        reader.string()
        reader.boolean()
        return [
          ofTopic,
          ...reader.array((partition) => {
            const ofPartition = partition.int16()
            partition.int32()
            partition.int32()
            partition.array((replica) => replica.int32())
            partition.array((replica) => replica.int32())
            return ofPartition
          }),
        ]
      })
      if (codes.flat().every((code) => code === wanted)) return
      await delay(5)
    }
  } finally {
    connection.close()
  }
}
