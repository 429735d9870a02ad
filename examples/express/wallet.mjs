// One pod of a wallet on Express. Any pod takes a debit, and a repeat with the same Idempotency-Key debits nothing.
//
//   KAFKA_BROKERS=localhost:9092 PORT=3000 node examples/express/wallet.mjs    # the topic `debits` must exist
//   curl localhost:3000/debits -H 'Idempotency-Key: 1' -H 'Content-Type: application/json' -d '{"account":"ann","amount":30}'
import { once } from 'node:events'
import express from 'express'
import { CoordinationClient, isCoordinationError } from 'mandate'
import { Fleet } from 'mandate/fleet'

const { KAFKA_BROKERS, POD_NAME, POD_IP = '127.0.0.1', PORT = 3000 } = process.env
const client = new CoordinationClient({ kafka: { brokers: KAFKA_BROKERS }, memberId: POD_NAME })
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
app.get('/ready', (_request, response) => response.sendStatus(accounts.health().isReady ? 200 : 503))

// As from `forward`, 503 means "no effect" and 502 "unknown". After both the caller repeats with the same key.
const passing = ['TRANSACTION_ABORTED', 'TRANSPORT', 'CLOSED', 'LEASE_EXPIRED', 'FENCED', 'SUPERSEDED', 'NOT_OWNER']
function statusOf({ code, option }) {
  if (code === 'CONFIG' && option === 'fingerprint') return 422 // The key was used for another request.
  return code === 'COMMIT_UNKNOWN' ? 502 : passing.includes(code) ? 503 : 500
}
app.use((error, _request, response, _next) => {
  const status = isCoordinationError(error) ? statusOf(error) : (error.status ?? 500)
  if (status === 500) console.error(error)
  if (status === 503) response.set('Retry-After', '1')
  response.status(status).json({ message: status < 500 ? error.message : (error.code ?? 'Internal error') })
})

const server = app.listen(Number(PORT), POD_IP)
server.keepAliveTimeout = 65_000
await once(server, 'listening')

const stopMs = Number(process.env.STOP_MS ?? 10_000)
async function stop() {
  await accounts.leave()
  // `close` ends only the connections that are idle at that moment. The others would serve requests for ever.
  server.prependListener('request', (_request, response) => response.setHeader('Connection', 'close'))
  setInterval(() => server.closeIdleConnections(), 250).unref()
  setTimeout(() => server.closeAllConnections(), stopMs).unref()
  await once(server.close(), 'close')
  await client.close()
}
process.once('SIGTERM', () => void stop())
await accounts.join().catch((error) => {
  if (!isCoordinationError(error, 'CLOSED')) throw error // CLOSED: the signal came first.
})
