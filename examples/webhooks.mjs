// Posts each customer's events to its endpoint, in order. The steps: examples/README.md#deliver-webhooks
import { createServer } from 'node:http'
import { CoordinationClient, gracefulShutdown } from 'mandate'
import { defineEntity } from 'mandate/entities'

const { KAFKA_BROKERS = 'localhost:9092', POD_NAME, PORT = 8080, PAUSES_MS } = process.env
const minuteMs = 60_000
const hourMs = 60 * minuteMs
const defaultPausesMs = [minuteMs, 10 * minuteMs, hourMs]
const deliveryTimeoutMs = 5_000 // An endpoint that hangs holds up its customer's other calls.
const suspensionMs = hourMs // A suspended customer's events become dead letters at once, so they do not pile up.

function deadLetter(customer, failed, turn) {
  customer.givenUp += 1
  turn.send({ topic: 'dead-events', messages: [{ key: turn.name, value: JSON.stringify(failed) }] })
}

const Customer = defineEntity({
  name: 'webhooks',
  initial: () => ({ url: '', paused: false, suspendedUntil: 0, delivered: 0, givenUp: 0 }),
  timeoutMs: deliveryTimeoutMs,
  methods: {
    register: (customer, url) => (customer.url = new URL(url).href),
    pause: (customer) => (customer.paused = true),
    resume(customer, _input, turn) {
      customer.paused = false
      customer.suspendedUntil = 0
      turn.retryNow()
    },
    async deliver(customer, input, turn) {
      if (customer.paused) return turn.postpone()
      if (turn.now < customer.suspendedUntil) {
        return deadLetter(customer, { method: 'deliver', input, attempts: 0, error: 'Suspended' }, turn)
      }

      const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': input.id }
      const request = { method: 'POST', headers, body: input.body, signal: turn.signal, redirect: 'manual' }
      const response = await fetch(customer.url, request)
      await response.body?.cancel()
      if (!response.ok) throw new Error(`Status ${response.status}`)
      customer.delivered += 1
    },
  },
  reads: { status: (customer, _input, inbox) => ({ ...customer, ...inbox }) },
  retry: {
    pausesMs: PAUSES_MS?.split(',').map(Number) ?? defaultPausesMs,
    giveUp(customer, failed, turn) {
      customer.suspendedUntil = turn.now + suspensionMs
      deadLetter(customer, failed, turn)
    },
  },
})

const client = new CoordinationClient({ kafka: { brokers: KAFKA_BROKERS }, memberId: POD_NAME })
const customers = await Customer.serve({ client })

// The field `problem` is left out, because a delivery's error can hold a customer's URL.
const probe = createServer((_request, response) => {
  response.end(JSON.stringify({ isHealthy: customers.fleet.health().isHealthy }))
})
probe.listen(PORT, () => console.log(`Health on port ${probe.address().port}`))
gracefulShutdown({ client, server: probe })

function toMessage({ key, value, partition, offset }) {
  const event = { id: `${partition}-${offset}`, body: String(value) }
  return Customer.message(key?.toString()).deliver(event)
}

await customers.feed('events', toMessage, { from: 'earliest', deadLetters: 'bad-events' })
