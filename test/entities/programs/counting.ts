/** Calls each of some counters without pause until SIGTERM, as a member or from outside. All options are the defaults. */
import { defineEntity } from '../../../src/entities/index.js'
import { CoordinationClient, gracefulShutdown } from '../../../src/index.js'

export interface Task {
  readonly brokers: string
  readonly fleet: string
  readonly entities: readonly string[]
  readonly isMember: boolean
}

const { brokers, fleet, entities, isMember }: Task = JSON.parse(process.argv[2] ?? '')
const say = (event: string, fields: object): void =>
  void process.stdout.write(`${JSON.stringify({ event, ...fields })}\n`)

const Counter = defineEntity({
  name: fleet,
  initial: (): Record<number, number> => ({}),
  methods: {
    raise(counts, caller: number) {
      counts[caller] = (counts[caller] ?? 0) + 1
      return { count: counts[caller], owner: process.pid }
    },
  },
})

let isStopping = false
process.on('SIGTERM', () => {
  isStopping = true
})
const client = new CoordinationClient({ kafka: { brokers } })
gracefulShutdown({ client })
const counters = isMember ? await Counter.serve({ client }) : Counter.connect({ client })

async function keepCalling(entity: string): Promise<void> {
  while (!isStopping) {
    const beganAt = performance.now()
    const result = await counters.get(entity).raise(process.pid)
    say('returned', { entity, ...result, ms: Math.round(performance.now() - beganAt) })
  }
}

for (const entity of entities) keepCalling(entity).catch((error) => say('failed', { entity, error: String(error) }))
