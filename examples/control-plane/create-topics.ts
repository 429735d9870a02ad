// Creates the two topics, unless they exist. Run it once, before the first replica.
import { commandsTopic, requestsTopic } from './command.js'
import { logger, nextKafka } from './settings.js'

const dayMs = 24 * 60 * 60 * 1_000

function topicOf(topic: string, timestampType: string) {
  const settings = {
    'cleanup.policy': 'delete',
    'retention.ms': 7 * dayMs,
    'segment.ms': dayMs,
    'message.timestamp.type': timestampType,
  }
  const configEntries = Object.entries(settings).map(([name, value]) => ({ name, value: String(value) }))
  return { topic, numPartitions: 1, configEntries }
}

const admin = nextKafka().admin()
await admin.connect()
try {
  // The broker dates the requests, so a replica's wrong clock cannot expire an id. A command keeps that date.
  const topics = [topicOf(requestsTopic, 'LogAppendTime'), topicOf(commandsTopic, 'CreateTime')]
  const existing = await admin.listTopics()
  await admin.createTopics({ topics: topics.filter(({ topic }) => !existing.includes(topic)), waitForLeaders: false })
  logger.info(`The topics ${requestsTopic} and ${commandsTopic} exist`)
} finally {
  await admin.disconnect()
}
