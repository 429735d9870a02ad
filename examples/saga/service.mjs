// A saga: an order is charged and then shipped, by calls to an outside API. If a step is refused, or the order misses its
// deadline, the saga undoes what it has begun. run.mjs runs this service through faults of the API and a crash.
import { once } from 'node:events'
import express from 'express'
import { CoordinationClient, gracefulShutdown, httpErrorOf, isCoordinationError } from 'mandate'
import { Fleet } from 'mandate/fleet'

const { KAFKA_BROKERS = 'localhost:9092', POD_NAME, POD_IP = '127.0.0.1', PORT = 3000 } = process.env
const { API_URL, CALL_TIMEOUT_MS = 25_000, DEADLINE_MS = 3_600_000 } = process.env

// A step that is given up is undone too, because a call without a response may have had its effect.
const steps = {
  charge: { next: 'ship', undo: 'refund' },
  ship: { next: 'done', undo: 'recall' },
  recall: { next: 'refund' },
  refund: { next: 'cancelled' },
}

function place(order, turn) {
  if (order.step !== 'new') return
  turn.setTimer('deadline', { kind: 'deadline' }, { afterMs: Number(DEADLINE_MS) })
  begin(order, turn, 'charge')
}

function begin(order, turn, step) {
  order.step = step
  if (steps[step]) turn.setTimer('call', { kind: 'call', failures: 0 }, { afterMs: 0 }) // Replaces a waiting retry.
  if (!steps[step]?.undo) turn.cancelTimer('deadline') // A compensation is never given up.
}

async function receive(order, { kind, failures }, turn) {
  const { next, undo } = steps[order.step]
  if (kind === 'deadline') return begin(order, turn, undo)
  const response = await call(order.step, turn).catch((error) => ({ status: error.message }))
  if (response.ok) return begin(order, turn, next)
  if (response.status === 422 && undo) return begin(order, turn, undo)
  console.warn(`${turn.name}: ${order.step} has failed (${response.status}), and is retried`)
  turn.setTimer('call', { kind, failures: failures + 1 }, { afterMs: Math.min(200 * 2 ** failures, 60_000) })
}

// While this call waits, only its own order waits. Its timeout must be below durable.timeoutMs, which is 30 s.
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

const logger = { ...console, debug() {} } // It gets the errors of `receive`.
const client = new CoordinationClient({ kafka: { brokers: KAFKA_BROKERS }, memberId: POD_NAME, logger })
const durable = { initial: () => ({ step: 'new' }), receive }
const address = `http://${POD_IP}:${PORT}`
const orders = new Fleet({ client, name: 'orders', address, placement: 'partition', durable })

const route = (change) => async (request, response) => {
  if (await orders.forward(request.params.name, request, response)) return
  const order = await orders.open(request.params.name)
  const run = (state, turn) => {
    change?.(state, turn)
    return { step: state.step }
  }
  response.json(await order.update(run).finally(() => void order.close()))
}
const app = express().get('/orders/:name', route()).put('/orders/:name', route(place))
app.use((error, _request, response, next) => {
  if (!isCoordinationError(error)) return next(error)
  const { status, headers } = httpErrorOf(error)
  if (status === 500) console.error(error)
  return response.set(headers).sendStatus(status)
})

const server = app.listen(Number(PORT), POD_IP)
gracefulShutdown({ client, server })
await once(server, 'listening')
await orders.join()
console.log(`Listening on ${address}`)
