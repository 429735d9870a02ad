/** The part that members and the watcher share: a journal, a client whose wall clock can be set, and the commands of the run. */
import { createInterface } from 'node:readline'
import { Kafka, logLevel } from 'kafkajs'
import { systemRuntime } from '../../../src/base/runtime.js'
import { CoordinationClient } from '../../../src/index.js'
import type { Journal } from '../journal.js'
import { openJournal } from '../journal.js'
import { leaseMs } from '../workload.js'

export interface Task {
  readonly brokers: string[]
  readonly folder: string
  readonly memberId: string
  /** Unlike the member id, it changes with each start. */
  readonly process: string
}

export type Command =
  | { readonly do: 'step clock'; readonly skewMs: number }
  | { readonly do: 'resign'; readonly roles: readonly string[] }
  /** Begin no further writes, except the results of input. */
  | { readonly do: 'rest' }

export const task: Task = JSON.parse(process.argv[2] ?? '{}')
export const note: Journal = openJournal(task.folder, task.process)

const commands = createInterface({ input: process.stdin }).on('close', () => process.exit(1))

export function onCommand(listener: (command: Command) => void): void {
  commands.on('line', (line) => listener(JSON.parse(line)))
}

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
  leaseMs,
  runtime: { ...systemRuntime, wallNow: () => Date.now() + skewMs },
  logger: { debug: () => {}, info: log, warn: log, error: log },
})

console.log(JSON.stringify({ event: 'started' }))
