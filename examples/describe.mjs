// Who leads? Any process may ask; it need not compete.
//
//   KAFKA_BROKERS=localhost:9092 node examples/describe.mjs greeter
//
// Start it beside examples/first.mjs. It prints who leads now, then each change, until you press Ctrl-C.

import { Kafka, logLevel } from 'kafkajs'
import { CoordinationClient } from 'mandate'

const [role = 'greeter'] = process.argv.slice(2)
const brokers = (process.env.KAFKA_BROKERS ?? 'localhost:9092').split(',')
const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
const client = new CoordinationClient({ kafka, createTopic: false })

const interrupted = new AbortController()
process.once('SIGINT', () => interrupted.abort())

try {
  const { leader, state, authority, beganAt, roster } = await client.describe(role, { signal: interrupted.signal })
  const since = beganAt === undefined ? '' : ` since ${new Date(Number(beganAt)).toISOString()}`
  if (leader) console.log(`${role} is led by ${leader}${since}`)
  else console.log(`${role} has no known leader: ${state}, token ${authority}`)
  console.log(`waiting: ${roster.map(({ memberId }) => memberId).join(', ') || 'nobody'}`)
  for await (const status of client.watch(role, { signal: interrupted.signal })) {
    console.log(`${status.state}: ${status.holder ?? '-'}, term ${status.term ?? '-'}`)
  }
} catch (error) {
  if (!interrupted.signal.aborted) throw error
} finally {
  await client.close()
}
