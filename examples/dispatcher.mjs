// Durable before dispatch: the leader commits each command to Kafka, and only then sends it to a device over HTTP.
// The key of a record in `orders` names the device, which is `effects/http-device.mjs`. Start several copies.
//
//   KAFKA_BROKERS=localhost:9092 DEVICES='{"pump":"http://127.0.0.1:8081"}' node examples/dispatcher.mjs
import { setTimeout as delay } from 'node:timers/promises'
import { CoordinationClient, gracefulShutdown } from 'mandate'

const { KAFKA_BROKERS = 'localhost:9092', LEASE_MS = 30_000 } = process.env
const devices = new Map(Object.entries(JSON.parse(process.env.DEVICES ?? '{"pump":"http://127.0.0.1:8081"}')))
const logger = { ...console, debug() {} }
const client = new CoordinationClient({
  kafka: { brokers: KAFKA_BROKERS },
  leaseMs: Number(LEASE_MS),
  exitNotice: true, // After a crash, a standby leads at once. That is safe, because the devices refuse older terms.
  logger,
})
gracefulShutdown({ client })

async function commitCommands(leadership) {
  const allReady = { groupId: 'planner', from: 'earliest', acrossPartitions: true }
  for await (const { messages, offsets } of leadership.read('orders', allReady)) {
    const commands = []
    for (const { key, value, offset } of messages) {
      // All commands go to one partition, so that their offsets form one rising sequence.
      if (devices.has(String(key))) commands.push({ key, value, partition: 0 })
      else console.error(`order ${offset} is skipped: DEVICES has no "${key}"`)
    }
    await leadership.send({ topic: 'commands', messages: commands }, { offsets })
  }
}

async function dispatchCommands(leadership) {
  const oneByOne = { groupId: 'dispatcher', from: 'earliest', maxMessages: 1 }
  for await (const { messages, offsets } of leadership.read('commands', oneByOne)) {
    await deliver(leadership, messages[0])
    // After a crash at this line, the next leader sends the command again, and the device knows its offset.
    await leadership.send([], { offsets })
  }
}

/** Retries until the device has the command. Rejects when the term ends. */
async function deliver({ term, signal }, { key, value, offset }) {
  const request = { method: 'POST', headers: { 'mandate-term': String(term), 'command-offset': offset }, body: value }
  while (true) {
    try {
      if (!devices.has(String(key))) throw new Error('DEVICES lacks it')
      const response = await fetch(devices.get(String(key)), { ...request, signal: AbortSignal.timeout(5000) })
      const answer = await response.text()
      if (response.ok) return
      console.error(`command ${offset} waits for ${key}: ${response.status} ${answer}`)
    } catch (error) {
      console.error(`command ${offset} waits for ${key}: ${error.cause?.code ?? error.message}`)
    }
    await delay(1000, undefined, { signal })
  }
}

// If one loop fails, the term ends, and that stops the other loop.
const runBoth = (leadership) => Promise.all([commitCommands(leadership), dispatchCommands(leadership)])
await client.lead('dispatcher', runBoth, { onError: 'retry' })
