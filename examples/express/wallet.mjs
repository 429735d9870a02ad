// One pod of a wallet on Express. Any pod takes a debit, and a repeat with the same Idempotency-Key debits nothing.
//
//   KAFKA_BROKERS=localhost:9092 PORT=3000 node examples/express/wallet.mjs    # the topic `debits` must exist
//   curl localhost:3000/debits -H 'Idempotency-Key: 1' -H 'Content-Type: application/json' -d '{"account":"ann","amount":30}'
import { once } from 'node:events'
import express from 'express'
import { CoordinationClient, gracefulShutdown, httpErrorOf, isCoordinationError } from 'mandate'
import { Fleet } from 'mandate/fleet'

const { KAFKA_BROKERS, POD_NAME, POD_IP = '127.0.0.1', PORT = 3000, STOP_MS = 20_000 } = process.env
const logger = { ...console, debug() {} }
const client = new CoordinationClient({ kafka: { brokers: KAFKA_BROKERS }, memberId: POD_NAME, logger })
const durable = { initial: () => ({ balance: 100 }) }
const address = `http://${POD_IP}:${PORT}`
const accounts = new Fleet({ client, name: 'accounts', address, placement: 'partition', durable })
const refusal = (status, message) => Object.assign(new Error(message), { status })

const app = express().use(express.json())
app.post('/debits', async (request, response) => {
  const { account: name, amount } = request.body ?? {}
  const id = request.get('Idempotency-Key')
  if (typeof name !== 'string' || !Number.isSafeInteger(amount) || amount <= 0 || !id || id.length > 255)
    throw refusal(400, 'Send an account, a whole amount above 0, and an Idempotency-Key of 1 to 255 characters')
  if (await accounts.forward(name, request, response)) return
  const account = await accounts.open(name)
  const debit = (state, turn) => {
    if (state.balance < amount) throw refusal(402, 'Not enough money')
    state.balance -= amount
    turn.send({ topic: 'debits', messages: [{ key: name, value: JSON.stringify({ id, amount }) }] })
    return { balance: state.balance }
  }
  try {
    response.json(await account.update(debit, { id, fingerprint: `debit ${amount}` }))
  } finally {
    await account.close()
  }
})
app.get('/ready', (_request, response) => response.sendStatus(accounts.health().hasJoined ? 200 : 503))

// As from `forward`, 503 means "no effect" and 502 "unknown". After both the caller repeats with the same key.
app.use((error, _request, response, _next) => {
  const { status, headers = {} } = isCoordinationError(error) ? httpErrorOf(error) : { status: error.status ?? 500 }
  if (status === 500) console.error(error)
  const message = status < 500 ? error.message : (error.code ?? 'Internal error')
  response.status(status).set(headers).json({ message })
})

const server = app.listen(Number(PORT), POD_IP)
server.keepAliveTimeout = 65_000
gracefulShutdown({ client, server, timeoutMs: Number(STOP_MS) })
await once(server, 'listening')
await accounts.join()
