/** `npm run example:billing`: both programs of `examples/billing` through the same trial, on the cluster that KAFKA_BROKERS names or on a dev broker. */
import { startDevBroker } from '../../../../src/testing/index.js'
import { namedBrokers } from '../../../../tools/brokers/requirements.js'
import type { TrialResult } from './trial.js'
import { trial } from './trial.js'

const interrupted = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => interrupted.abort())

const named = namedBrokers()
const devBroker = named === undefined ? await startDevBroker() : undefined
const brokers = named ?? devBroker?.bootstrap ?? []
console.log(named === undefined ? 'On a Kafka in memory; set KAFKA_BROKERS for a real one.\n' : `On ${named.join()}.\n`)

async function run(name: string, file: string): Promise<TrialResult | undefined> {
  const say = (line: string): void => console.log(`${name}: ${line}`)
  try {
    const result = await trial(`examples/billing/${file}`, brokers, say, interrupted.signal)
    if (result.stuck !== undefined) say(`this did not happen in time: ${result.stuck}`)
    return result
  } catch (error) {
    say(`the trial has ended: ${error instanceof Error ? error.message : String(error)}`)
    return undefined
  }
}

const [mandate, kafkajs] = await Promise.all([run('mandate', 'service.mjs'), run('kafkajs', 'kafkajs-consumer.mjs')])
await devBroker?.close()
console.log('')
for (const [name, result] of Object.entries({ mandate, kafkajs })) {
  if (result === undefined) continue
  const { orders, once, doubled, lost } = result.count
  console.log(`${name}: ${orders} orders, ${once} billed once, ${doubled} more than once, ${lost} not at all`)
}
const hasHeld = mandate !== undefined && mandate.stuck === undefined && mandate.count.once === mandate.count.orders
process.exitCode = hasHeld ? 0 : 1
