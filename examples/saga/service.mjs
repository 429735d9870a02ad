// A saga: an order is charged and then shipped, by calls to an outside API. If a step is refused, or the order misses its
// deadline, the saga undoes what it has begun. run.mjs runs this service through faults of the API and a crash.
import { CoordinationClient, gracefulShutdown } from 'mandate'
import { defineEntity } from 'mandate/entities'

const { KAFKA_BROKERS = 'localhost:9092', POD_NAME } = process.env
const { API_URL, CALL_TIMEOUT_MS = 25_000, DEADLINE_MS = 3_600_000 } = process.env

// A step that is given up is undone too, because a call without a response may have had its effect.
const steps = {
  charge: { next: 'ship', undo: 'refund' },
  ship: { next: 'done', undo: 'recall' },
  recall: { next: 'refund' },
  refund: { next: 'cancelled' },
}

const Order = defineEntity({
  name: 'orders',
  initial: () => ({ step: 'new' }),
  methods: {
    place(order, _input, turn) {
      if (order.step !== 'new') return order.step
      turn.setTimer('deadline', Order.timer.giveUp(), { afterMs: Number(DEADLINE_MS) })
      begin(order, turn, 'charge')
      return order.step
    },
    async attempt(order, failures, turn) {
      const { next, undo } = steps[order.step]
      const response = await call(order.step, turn).catch((error) => ({ status: error.message }))
      if (response.ok) return begin(order, turn, next)
      if (response.status === 422 && undo) return begin(order, turn, undo)
      console.warn(`${turn.name}: ${order.step} has failed (${response.status}), and is retried`)
      turn.setTimer('call', Order.timer.attempt(failures + 1), { afterMs: Math.min(200 * 2 ** failures, 60_000) })
    },
    giveUp: (order, _input, turn) => begin(order, turn, steps[order.step].undo),
  },
  reads: { step: (order) => order.step },
})

function begin(order, turn, step) {
  order.step = step
  if (steps[step]) turn.setTimer('call', Order.timer.attempt(0), { afterMs: 0 }) // Replaces a waiting retry.
  if (!steps[step]?.undo) turn.cancelTimer('deadline') // A compensation is never given up.
}

// While this call waits, only its own order waits. Its timeout must be below the definition's timeoutMs, which is 30 s.
async function call(step, turn) {
  const order = encodeURIComponent(turn.name)
  const response = await fetch(`${API_URL}/${step}?order=${order}`, {
    method: 'POST',
    headers: { 'Idempotency-Key': `${order}/${step}` }, // The same in each retry, and after a crash.
    signal: AbortSignal.timeout(Number(CALL_TIMEOUT_MS)),
  })
  await response.body?.cancel()
  return response
}

// The logger gets the errors of methods.
const logger = { debug() {}, log: console.log, warn: console.warn, error: console.error }
const client = new CoordinationClient({ kafka: { brokers: KAFKA_BROKERS }, memberId: POD_NAME, logger })
gracefulShutdown({ client })
await Order.serve({ client })
console.log('Serving orders')
