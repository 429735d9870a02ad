/** A process that makes the calls of a lease store which its standard input names. It closes its client when the input ends. */
import { createInterface } from 'node:readline'
import { systemRuntime } from '../../../src/base/runtime.js'
import { CoordinationClient } from '../../../src/index.js'
import { LeaseStore } from '../../../src/leases/index.js'
import { kafkaAt } from '../../support/kafkajs.js'
import type { Store } from '../contract.js'

const [topic, ...brokers] = process.argv.slice(2)
let aheadMs = 0
const client = new CoordinationClient({
  kafka: kafkaAt(brokers),
  topic,
  runtime: { ...systemRuntime, wallNow: () => Date.now() + aheadMs },
})
const store = new LeaseStore({ client })

async function run(call: keyof Store | 'stepWall', given: readonly unknown[]): Promise<unknown> {
  if (call !== 'stepWall') return await Reflect.apply(store[call], store, given)
  aheadMs += Number(given[0])
  return undefined
}

for await (const line of createInterface({ input: process.stdin })) {
  const { id, call, given } = JSON.parse(line)
  const answer = (fields: object): void => console.log(JSON.stringify({ event: 'answer', id, ...fields }))
  run(call, given).then(
    (value) => answer({ json: JSON.stringify(value) }),
    (error: unknown) => answer({ error: String(error) }),
  )
}
await client.close({ timeoutMs: 60_000 })
