/**
 * One replica of a service with a role, a job, shards and entities, all with the default leases. It imports public
 * entries alone, so the same compiled file runs on the build of a release.
 *
 * It calls each counter without pause until SIGUSR2, and shuts down at SIGTERM. Each effect is an `Effect` in Kafka.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { defineEntity } from '../../../../src/entities/index.js'
import { Fleet } from '../../../../src/fleet/index.js'
import { CoordinationClient, type DueRun, gracefulShutdown, type Leadership } from '../../../../src/index.js'

export interface Task {
  readonly brokers: string
  /** Begins the names of the role, the job and the fleets. */
  readonly name: string
  readonly input: string
  readonly shards: number
  readonly output: string
  readonly entities: readonly string[]
  readonly jobPeriodMs: number
  /** Without it, the process only calls. */
  readonly isMember: boolean
}

/** The value of a record of the output. */
export interface Effect {
  readonly kind: 'role' | 'job' | 'shard' | 'message'
  /** Unique within the kind, unless something was doubled. */
  readonly id: string
  /** The process that wrote it. */
  readonly pid: number
}

export interface CounterState {
  /** The number of calls, by the caller's process. */
  readonly calls: Record<number, number>
  /** The number of messages that the counter has sent. */
  sent: number
  /** The number of messages that the counter has received. */
  received: number
}

const { brokers, name, input, shards, output, entities, jobPeriodMs, isMember }: Task = JSON.parse(
  process.argv[2] ?? '',
)
const { pid } = process

function say(event: string, fields: object): void {
  process.stdout.write(`${JSON.stringify({ event, ...fields })}\n`)
}

function recordOf(kind: Effect['kind'], ids: readonly string[]) {
  return { topic: output, messages: ids.map((id) => ({ value: JSON.stringify({ kind, id, pid } satisfies Effect) })) }
}

const Counter = defineEntity({
  name: `${name}-counters`,
  initial: (): CounterState => ({ calls: {}, sent: 0, received: 0 }),
  methods: {
    raise(state, caller: number, turn) {
      state.calls[caller] = (state.calls[caller] ?? 0) + 1
      state.sent += 1
      const to = entities[(entities.indexOf(turn.name) + state.sent) % entities.length] ?? ''
      turn.send(Counter.message(to).receive({ id: `${turn.name} ${state.sent}`, sender: pid }))
      return { count: state.calls[caller], owner: pid }
    },
    receive(state, { id, sender }: { id: string; sender: number }, turn) {
      state.received += 1
      turn.send(recordOf('message', [id]))
      say('received', { sender })
    },
  },
})

async function count(leadership: Leadership): Promise<void> {
  let number = Number((await leadership.lastNote())?.text ?? 0)
  while (!leadership.signal.aborted) {
    number += 1
    await leadership.send(recordOf('role', [String(number)]), { note: String(number) })
    say('counted', { number })
    await delay(50)
  }
}

/** It takes most of its period, so that a deploy tends to interrupt it. */
async function job(leadership: Leadership, { dueAt, attempt }: DueRun): Promise<void> {
  await delay(0.7 * jobPeriodMs, undefined, { signal: leadership.signal })
  // Only a retry looks at the checkpoint, so a second first attempt shows as a second effect.
  if (attempt > 1 && (await leadership.lastNote())?.text === String(dueAt)) return
  await leadership.send(recordOf('job', [String(dueAt)]), { note: String(dueAt) })
  say('ran', { dueAt })
}

function copy(): Promise<void> {
  return new Fleet({ client, name: `${name}-shards` }).lead('copies', shards, async (shard) => {
    for await (const { messages, offsets } of shard.read(input, { groupId: name, from: 'earliest' })) {
      const ids = messages.map(({ value }) => String(value))
      await shard.send(recordOf('shard', ids), { offsets })
      say('copied', { shard: shard.number })
    }
  })
}

let isCalling = true
for (const signal of ['SIGTERM', 'SIGUSR2']) {
  process.on(signal, () => {
    isCalling = false
  })
}
const client = new CoordinationClient({ kafka: { brokers } })
// On a busy machine, the default can end before the last calls of this process do.
gracefulShutdown({ client, timeoutMs: 120_000 })
say('ready', { library: import.meta.resolve('../../../../src/index.js') })

const reportFailure = (error: unknown): void => say('failed', { error: String(error) })
if (isMember) {
  client.lead(`${name}-role`, count, { onError: 'retry' }).catch(reportFailure)
  client.schedule(`${name}-job`, `*/${jobPeriodMs / 1_000} * * * * *`, job).catch(reportFailure)
  copy().catch(reportFailure)
}
const counters = isMember ? await Counter.serve({ client }) : Counter.connect({ client })

async function keepCalling(entity: string): Promise<void> {
  while (isCalling) {
    const beganAt = performance.now()
    const result = await counters.get(entity).raise(pid)
    say('returned', { entity, ...result, ms: Math.round(performance.now() - beganAt) })
  }
}

Promise.all(entities.map(keepCalling)).then(() => say('quiet', {}), reportFailure)
