/**
 * A process that serves the entities of a fleet: it opens each of them in turn, as if callers asked for them, and writes one record for each that it
 * owns.
 *
 * It reports what was committed as JSON lines. SIGTERM makes it leave; then it ends.
 */
import { once } from 'node:events'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient, isCoordinationError } from '../../../src/index.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'

export interface ServerTask {
  readonly brokers: readonly string[]
  readonly memberId: string
  readonly fleet: string
  readonly topic: string
  readonly entities: number
  readonly leaseMs: number
  /** After so many calls, `finish` waits for SIGCONT. */
  readonly stallAfter?: number
}

const task: ServerTask = JSON.parse(process.argv[2] ?? '{}')
/** Each entity has callers of its own, and they do not wait for each other. */
const sideBySide = 200
const run = `${task.memberId}-${process.pid}`

const client = new CoordinationClient({
  runtime: unmeasuredRuntime,
  kafka: kafkaAt(task.brokers, { clientId: task.memberId }),
  memberId: task.memberId,
  leaseMs: task.leaseMs,
  renewIntervalMs: Math.round(task.leaseMs / 6),
  staggerMs: 250,
})
let finished = 0
const continued = once(process, 'SIGCONT')
const fleet = new Fleet({
  client,
  name: task.fleet,
  placement: 'count',
  idleMs: 600_000,
  finish: async () => {
    finished += 1
    if (task.stallAfter === undefined || finished <= task.stallAfter) return
    say({ event: 'stalled' })
    await continued
  },
})

const say = (event: object): void => void process.stdout.write(`${JSON.stringify(event)}\n`)

let writes = 0
/** Opens the entity, and writes a record if this process owns it. Returns the record's id, or the code of the error. */
async function serve(entity: string): Promise<{ readonly wrote?: string; readonly code?: string }> {
  const id = `${run}-${writes++}`
  try {
    await using handle = await fleet.open(entity)
    await handle.send({ topic: task.topic, messages: [{ key: entity, value: id }] })
    return { wrote: id }
  } catch (error) {
    if (!isCoordinationError(error)) throw error
    return { code: error.code }
  }
}

/** Resolves with the number of entities that this process wrote for. */
async function serveAll(): Promise<number> {
  const names = Array.from({ length: task.entities }, (_, index) => `e${index}`)
  const served: string[] = []
  const ids: string[] = []
  const codes: Record<string, number> = {}
  const next = async (): Promise<void> => {
    for (let entity = names.pop(); entity !== undefined; entity = names.pop()) {
      const { wrote, code = '' } = await serve(entity)
      if (wrote === undefined) codes[code] = (codes[code] ?? 0) + 1
      else {
        served.push(entity)
        ids.push(wrote)
      }
    }
  }
  await Promise.all(Array.from({ length: sideBySide }, next))
  say({ event: 'pass', served, ids, codes })
  return served.length
}

let hasLeft = false
// Callers go on coming while the member leaves.
process.once('SIGTERM', () => {
  void fleet.leave().then(() => {
    hasLeft = true
  })
})
let hasSlept = false
process.on('SIGCONT', () => {
  hasSlept = true
})

await fleet.join().catch((error: unknown) => {
  if (isCoordinationError(error)) say({ event: error.code })
  throw error
})
say({ event: 'joined' })
while (!hasLeft) {
  const beganAfterSleep = hasSlept
  const count = await serveAll()
  if (beganAfterSleep && fleet.health().isReady) {
    hasSlept = false
    say({ event: 'rejoined' })
  }
  // A process without entities is refused all of them without any I/O. In a tight loop it would never get to renew its lease.
  await new Promise((resolve) => setTimeout(resolve, count === 0 ? 250 : 20))
}
say({ event: 'left', finished })
await client.close()
