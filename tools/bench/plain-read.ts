/**
 * The baseline of `read-command`: what a user would write in place of `mandate read`, for records of text with a stamp.
 * It checks and escapes nothing. Arguments: the folder of a build, the brokers and the topic.
 */
import { once } from 'node:events'
import { Kafka } from 'kafkajs'
import { loadLibrary } from './measure.js'

const [library = '', brokers = '', topic = ''] = process.argv.slice(2)
const { CoordinationClient } = await loadLibrary(library)
const client = new CoordinationClient({ kafka: new Kafka({ brokers: brokers.split(',') }) })
for await (const { partition, messages } of client.read(topic, { until: 'end' })) {
  let text = ''
  for (const { offset, timestamp, key, value, headers: bytes } of messages) {
    const headers: Record<string, string | undefined> = {}
    for (const name in bytes) headers[name] = bytes[name]?.toString()
    const line = {
      schemaVersion: 1,
      topic,
      partition,
      offset,
      timestamp: Number(timestamp),
      role: headers['mandate-role'],
      term: headers['mandate-term'],
      key: key?.toString(),
      value: value?.toString(),
      headers,
    }
    text += `${JSON.stringify(line)}\n`
  }
  if (!process.stdout.write(text)) await once(process.stdout, 'drain')
}
await client.close()
