// Runs service.mjs against a faulty API and kills it in the middle of a call. The API's ledger then judges each order.
//
//   node examples/saga/run.mjs    # It starts its own dev broker.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { CoordinationClient } from 'mandate'
import { connect } from 'mandate/entities'
import { startDevBroker } from 'mandate/testing'
import { startApi } from './api.mjs'

const broker = await startDevBroker()
const client = new CoordinationClient({ kafka: { brokers: broker.bootstrap.join() } })
const orders = connect({ client, name: 'orders' })
const api = await startApi((order, step, attempt) => {
  if (order === 'slow' && step === 'charge' && attempt === 1) return 'hang'
  if (order === 'flaky' && attempt <= 2) return 'fail'
  if (order === 'declined' && step === 'charge') return 'refuse'
  if (order === 'sold-out' && step === 'ship') return 'refuse'
  if (order === 'sold-out' && step === 'refund' && attempt === 1) return 'fail'
  return order === 'stuck' && step === 'ship' ? 'hang' : undefined
})

async function start(settings) {
  const env = { ...process.env, KAFKA_BROKERS: broker.bootstrap.join(), API_URL: api.url, POD_NAME: 'a', ...settings }
  const path = fileURLToPath(new URL('service.mjs', import.meta.url))
  const service = spawn(process.execPath, [path], { env, stdio: ['ignore', 'pipe', 'inherit'] })
  process.on('exit', () => service.kill('SIGKILL'))
  service.on('exit', (code) => service.killed || assert.fail(`The service has ended with ${code}`))
  for await (const text of service.stdout.iterator({ destroyOnReturn: false })) if (/Serving/.test(text)) break
  service.stdout.resume()
  return service
}

async function finish(order) {
  let step = await orders.get(order).place()
  for (; step !== 'done' && step !== 'cancelled'; await sleep(100)) step = await orders.get(order).step()
  assert.equal(await orders.get(order).place(), step, 'A repeated call has started the order again')
  console.log(`${order}: ${step} (${api.stepsOf(order).join(', ')})`)
  assert.ok(api.isRight(order, step === 'done'), `The ledger of ${order} is wrong`)
}

process.on('SIGTERM', () => process.exit(1))
const first = await start()
await orders.get('slow').place()
while (!api.isWaiting('slow')) await sleep(100)
await Promise.all(['plain', 'flaky', 'declined', 'sold-out'].map(finish))
assert.ok(api.isWaiting('slow'), 'The other orders have waited for the slow call')

console.log('kill -9, while the charge of the order slow has no response')
first.kill('SIGKILL')
await once(first, 'exit')
const second = await start({ CALL_TIMEOUT_MS: '1000', DEADLINE_MS: '3000' })
await Promise.all(['slow', 'stuck'].map(finish))

second.kill('SIGTERM')
await once(second, 'exit')
await client.close()
await broker.close()
console.log('Nothing was charged twice.')
