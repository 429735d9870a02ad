/** The part that all programs share: their task, a journal, and the commands of the run. */
import { createInterface } from 'node:readline'
import type { Journal } from '../journal.js'
import { openJournal } from '../journal.js'
import type { Crash } from '../schedule.js'
import type { Profile } from '../wallets/workload.js'

export interface Task {
  readonly brokers: string[]
  readonly folder: string
  readonly memberId: string
  /** Unlike the member id, it changes with each start. */
  readonly process: string
  readonly leaseMs: number
  readonly idMs: number
  readonly profile: Profile
  /** Rises with each deploy. */
  readonly version: string
  /** Where this pod serves wallets. */
  readonly port: number
  /** Where the callers find the pods. */
  readonly podPorts: readonly number[]
  /** Whether the wallets are a definition with methods. */
  readonly hasCalls: boolean
  readonly exitNotice: boolean
}

export type Command =
  | { readonly do: 'step clock'; readonly skewMs: number }
  | { readonly do: Crash }
  | { readonly do: 'resign'; readonly roles: readonly string[] }
  /** The wallet's async functions and each `finish` hang until that time has passed. */
  | { readonly do: 'hang'; readonly wallet: string; readonly forMs: number }
  /** Begin no further writes or calls, except the results of input. */
  | { readonly do: 'rest' }

export const task: Task = JSON.parse(process.argv[2] ?? '{}')
export const note: Journal = openJournal(task.folder, task.process)

const commands = createInterface({ input: process.stdin }).on('close', () => process.exit(1))

export function onCommand(listener: (command: Command) => void): void {
  commands.on('line', (line) => listener(JSON.parse(line)))
}

// A SIGTERM may follow at once, and its handler is in a module that is evaluated after this one.
setImmediate(() => console.log(JSON.stringify({ event: 'started' })))
