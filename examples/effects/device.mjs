// A device that drops the commands of older terms, also after its own restart.
// It keeps no offsets, so each start delivers all commands again. The saved guard keeps the old ones from moving the valve.

import { randomUUID } from 'node:crypto'
import { Kafka, logLevel } from 'kafkajs'
import { StaleTermGuard } from 'mandate'
import { load, save } from './state-file.mjs'

const [topic, file] = process.argv.slice(2)
const guard = new StaleTermGuard(load(file)?.guard)

// A new cluster may need more than the default retries to make the topic of its consumer groups.
const kafka = new Kafka({
  brokers: process.env.KAFKA_BROKERS.split(','),
  logLevel: logLevel.NOTHING,
  retry: { retries: 10 },
})
const consumer = kafka.consumer({ groupId: `device-${randomUUID()}`, maxWaitTimeInMs: 500 })
await consumer.connect()
await consumer.subscribe({ topic, fromBeginning: true })
await consumer.run({
  autoCommit: false,
  eachMessage: async ({ message }) => {
    const position = String(message.value)
    const admission = guard.admit(message.headers)
    if (admission !== 'admitted') return console.log(`drops a command as ${admission}: ${position}`)
    // The term is on disk before the valve moves. A crash in between must not let an older term in again.
    save(file, { guard, position })
    console.log(`moves the valve: ${position}`)
  },
})
