/** The client of a member or of the watcher. Its wall clock can be set, and its log goes into the journal. */
import { systemRuntime } from '../../../../src/base/runtime.js'
import { CoordinationClient } from '../../../../src/index.js'
import { kafkaAt } from '../../../support/kafkajs.js'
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
  kafka: kafkaAt(task.brokers),
  memberId: task.memberId,
  leaseMs: task.leaseMs,
  exitNotice: task.exitNotice,
  runtime: { ...systemRuntime, wallNow: () => Date.now() + skewMs },
  logger: { debug: () => {}, info: log, warn: log, error: log },
})
