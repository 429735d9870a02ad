// Seats that a customer holds, and may buy until the hold expires. Every request is safe to retry after a 5xx.
//
//   KAFKA_BROKERS=localhost:9092 PORT=3000 HOLD_MS=10000 node examples/seats.mjs
//   curl -X POST localhost:3000/seats/14c/hold/ann    # or .../buy/ann; GET /seats/14c gives the status
import { once } from 'node:events'
import express from 'express'
import { CoordinationClient, gracefulShutdown, httpErrorOf, isCoordinationError } from 'mandate'
import { Fleet } from 'mandate/fleet'

const { KAFKA_BROKERS = 'localhost:9092', POD_NAME, POD_IP = '127.0.0.1', PORT = 3000, HOLD_MS = 600_000 } = process.env
const logger = { ...console, debug() {} } // It gets the errors of `receive`.
const client = new CoordinationClient({ kafka: { brokers: KAFKA_BROKERS }, memberId: POD_NAME, logger })
// The only timer is the end of a hold. A seat that is forgotten is free again.
const durable = { initial: () => ({ status: 'free' }), receive: (_seat, _body, turn) => turn.forget() }
const seats = new Fleet({ client, name: 'seats', address: `http://${POD_IP}:${PORT}`, placement: 'partition', durable })

function hold(seat, turn, customer) {
  if (seat.status === 'sold' || (seat.status === 'held' && seat.customer !== customer)) return false
  Object.assign(seat, { status: 'held', customer })
  turn.setTimer('expire', null, { afterMs: Number(HOLD_MS) }) // Replaces the timer of an earlier hold.
  return true
}
function buy(seat, turn, customer) {
  if (seat.customer !== customer) return false
  seat.status = 'sold'
  turn.cancelTimer('expire')
  return true
}

const route = (change) => async (request, response) => {
  const { name, customer } = request.params
  if (await seats.forward(name, request, response)) return
  const seat = await seats.open(name)
  const run = (state, turn) => [change(state, turn, customer), state.status]
  const [isAllowed, status] = await seat.update(run).finally(() => void seat.close())
  response.status(isAllowed ? 200 : 409).json({ status })
}
const look = () => true
const app = express().get('/seats/:name', route(look))
app.post('/seats/:name/hold/:customer', route(hold)).post('/seats/:name/buy/:customer', route(buy))
app.use((error, _request, response, next) => {
  if (!isCoordinationError(error)) return next(error)
  const { status, headers } = httpErrorOf(error)
  if (status === 500) console.error(error)
  return response.set(headers).sendStatus(status)
})

const server = app.listen(Number(PORT), POD_IP)
gracefulShutdown({ client, server })
await once(server, 'listening')
await seats.join()
