/**
 * Runs rounds of a scenario on command, and tells what the process holds. Needs `node --expose-gc`.
 *
 * Arguments: the scenario and a broker's address. Without an address it runs on virtual time, with the cluster in its own heap. At the end of
 * its input it closes its clients, and must end by itself.
 */
import assert from 'node:assert/strict'
import { createInterface } from 'node:readline'
import { CoordinationClient } from '../../../../src/index.js'
import { ManualClock } from '../../../../src/testing/index.js'
import { kafkaAt } from '../../../support/kafkajs.js'
import { unmeasuredRuntime } from '../../../support/unmeasured-runtime.js'
import { compactedCluster, topic } from '../compaction.js'
import { ProcessGauge } from '../holding.js'
import { scenarios } from '../scenarios.js'

const [name = '', broker = ''] = process.argv.slice(2)
const clock = broker === '' ? new ManualClock() : undefined
const memory = clock && compactedCluster(clock)
const kafka = memory?.cluster ?? kafkaAt([broker])
const runtime = clock ?? unmeasuredRuntime
const settled = <T>(task: Promise<T>): Promise<T> => clock?.settle(task) ?? task
const shutdown = new AbortController()

const gauge = new ProcessGauge(shutdown.signal, clock)

const newClient = (memberId: string): CoordinationClient => new CoordinationClient({ kafka, runtime, topic, memberId })
const stage = { client: newClient('client'), other: newClient('other'), newClient, runtime, signal: shutdown.signal }
const scenario = scenarios[name]
assert.ok(scenario, `there is no scenario '${name}'`)
const runRound = await settled(scenario(stage))

let round = 0
for await (const line of createInterface({ input: process.stdin })) {
  const { id, rounds = 0 } = JSON.parse(line)
  for (const end = round + rounds; round < end; round++) await settled(runRound(round))
  if (rounds > 0) memory?.compact()
  console.log(JSON.stringify({ event: 'answer', id, holding: rounds > 0 ? undefined : await gauge.holding() }))
}
await settled(Promise.all([stage.client.close(), stage.other.close()]))
shutdown.abort()
