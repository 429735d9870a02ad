// The first program: one leader among as many copies of it as you like to start.
//
//   KAFKA_BROKERS=localhost:9092 node examples/first.mjs
//
// Start it twice. The first copy leads and greets, the second one waits. Press Ctrl-C in the first, and the second one
// leads at once; kill the first one with kill -9, and the second one leads when the lease of 30 s has expired.

import { setTimeout as delay } from 'node:timers/promises'
import { Kafka, logLevel } from 'kafkajs'
import { CoordinationClient, gracefulShutdown } from 'mandate'

const brokers = (process.env.KAFKA_BROKERS ?? 'localhost:9092').split(',')
// The log of kafkajs is off, because kafkajs also throws the errors that matter here.
const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })

// mandate does not create the topics that you write to, so create this one. This throws if no broker is reachable.
const admin = kafka.admin()
await admin.connect()
// While kafkajs waits for leaders, it throws if the broker has not heard of the new topic yet.
await admin.createTopics({ topics: [{ topic: 'greetings', numPartitions: 1 }], waitForLeaders: false })
await admin.disconnect()

// With `exitNotice`, a standby leads at once after an uncaught error. Keep it only while all effects are fenced.
const client = new CoordinationClient({ kafka, exitNotice: true })
// Closes the client at Ctrl-C or SIGTERM. Closing resigns the role, so the next process leads at once and `lead` resolves.
gracefulShutdown({ client })

console.log(`${client.memberId} waits for its turn`)

// `lead` calls this function each time the process becomes the leader. Two calls never overlap.
async function greet(leadership) {
  console.log(`leading: term ${leadership.term}, token ${leadership.token}`)
  // The signal aborts when the leadership is lost, or when the client is closed.
  for (let n = 1; !leadership.signal.aborted; n += 1) {
    try {
      // A fenced write: once another process leads, the broker refuses it and `send` throws.
      const [position] = await leadership.send({ topic: 'greetings', messages: [{ value: `hello ${n}` }] })
      console.log(`sent: hello ${n}, at offset ${position.offset}`)
    } catch (error) {
      // While Kafka is unreachable, a write fails but the term goes on. Rethrowing the error would resign the role.
      console.log(`not sent: ${error.message}`)
    }
    await delay(1000, undefined, { signal: leadership.signal }).catch(() => {})
  }
}

try {
  // With `retry`, this process competes for the role again if `greet` throws. Without it, `lead` would reject.
  await client.lead('greeter', greet, { onError: 'retry' })
} finally {
  await client.close()
}
console.log('ended')
