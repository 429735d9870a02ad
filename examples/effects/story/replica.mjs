// One copy of a controller. It leads and sets the valve. For each address on its input it sets the valve again without
// checking its leadership, like a process that was paused between that check and the write.

import { createInterface } from 'node:readline'
import { Kafka, logLevel } from 'kafkajs'
import { CoordinationClient } from 'mandate'

const [kind, role, address, position] = process.argv.slice(2)
const { setValve } = await import(`../${kind}-controller.mjs`)
const kafka = new Kafka({ brokers: process.env.KAFKA_BROKERS.split(','), logLevel: logLevel.NOTHING })
// The lease is short for the story's sake, so a busy machine may need several terms for the first write.
const client = new CoordinationClient({ kafka, leaseMs: 2000, exitNotice: true })

async function leadAndWrite() {
  for (;;) {
    const leadership = await client.acquire(role)
    try {
      if (await setValve(leadership, address, position)) return leadership
    } catch (error) {
      if (!['COMMIT_UNKNOWN', 'TRANSACTION_ABORTED', 'TRANSPORT'].includes(error.code)) throw error
    }
    await leadership.resign()
  }
}

const leadership = await leadAndWrite()
console.log(`leads in term ${leadership.term} and has set ${position}`)
for await (const newAddress of createInterface({ input: process.stdin })) {
  const isAccepted = await setValve(leadership, newAddress, 'a late position')
  console.log(`wakes and writes in term ${leadership.term}: ${isAccepted ? 'ACCEPTED' : 'refused'}`)
}
await client.close()
