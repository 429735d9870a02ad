// A device that drops the commands of older terms, also after its own restart.
// It keeps no offsets, so each start delivers all commands again. The saved guard keeps the old ones from moving the valve.

import { Kafka, logLevel } from 'kafkajs'
import { CoordinationClient, StaleTermGuard } from 'mandate'
import { load, save } from './state-file.mjs'

const [topic, file] = process.argv.slice(2)
const guard = new StaleTermGuard(load(file)?.guard)

const kafka = new Kafka({ brokers: process.env.KAFKA_BROKERS.split(','), logLevel: logLevel.NOTHING })
const client = new CoordinationClient({ kafka, createTopic: false })

// `read` leaves out aborted commands, which the guard cannot recognise.
for await (const { messages } of client.read(topic)) {
  for (const { headers, value } of messages) {
    const position = String(value)
    const admission = guard.admit(headers)
    if (admission !== 'admitted') {
      console.log(`drops a command as ${admission}: ${position}`)
      continue
    }
    // The term is on disk before the valve moves. A crash in between must not let an older term in again.
    save(file, { guard, position })
    console.log(`moves the valve: ${position}`)
  }
}
