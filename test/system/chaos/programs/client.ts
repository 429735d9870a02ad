/** The client of a member or of the watcher. Its wall clock can be set, and its log goes into the journal. */
import { Kafka, logLevel } from 'kafkajs'
import { systemRuntime } from '../../../../src/base/runtime.js'
import { CoordinationClient } from '../../../../src/index.js'
import { note, onCommand, task } from './setup.js'

let skewMs = 0
onCommand((command) => {
  if (command.do !== 'step clock') return
  skewMs = command.skewMs
  console.log(JSON.stringify({ event: 'stepped', skewMs }))
})

function log(fields: object, message: string): void {
  const texts = Object.entries(fields).map(([name, value]) => `${name}=${value}`)
  note({ event: 'logged', message: [message, ...texts].join(' ') })
}

export const client: CoordinationClient = new CoordinationClient({
  kafka: new Kafka({ brokers: task.brokers, logLevel: logLevel.NOTHING }),
  memberId: task.memberId,
  leaseMs: task.leaseMs,
  runtime: { ...systemRuntime, wallNow: () => Date.now() + skewMs },
  logger: { debug: () => {}, info: log, warn: log, error: log },
})
