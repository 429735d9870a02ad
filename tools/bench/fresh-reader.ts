/** A process that asks once who holds a role, and tells how long that took and how much its memory grew meanwhile. */

import { kafkaAt } from '../../test/support/kafkajs.js'
import { type Bench, loadLibrary } from './measure.js'

/** Its first argument, as JSON. */
export interface ReadingSetup extends Bench {
  readonly topic: string
  readonly role: string
}

const { brokers, library, topic, role }: ReadingSetup = JSON.parse(process.argv[2] ?? '')
const { CoordinationClient } = await loadLibrary(library)
const client = new CoordinationClient({
  kafka: kafkaAt(brokers),
  topic,
})
const before = process.memoryUsage.rss()
let highest = before
const trackPeak = (): void => {
  highest = Math.max(highest, process.memoryUsage.rss())
}
const sampling = setInterval(trackPeak, 10)
const startedAt = performance.now()
const { holder } = await client.describe(role, { timeoutMs: 120_000 })
const tookMs = performance.now() - startedAt
if (holder === undefined) throw new Error(`nobody holds '${role}'`)
clearInterval(sampling)
trackPeak()
console.log(JSON.stringify({ event: 'read', tookMs, megabytes: (highest - before) / 1e6 }))
await client.close()
