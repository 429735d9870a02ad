/** A member whose timers each make a query of 100 ms through the pool of `pg`. It serves from the end of its input until SIGTERM. */
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { defineEntity, type MethodTurn } from '../../../src/entities/index.js'
import { CoordinationClient, gracefulShutdown } from '../../../src/index.js'

export interface Task {
  readonly brokers: string
  readonly fleet: string
  readonly databaseUrl: string
  readonly poolSize: number
  readonly concurrency: number
  readonly queryMs: number
  /** Makes this member set the timers, and put off each one that falls due, so that all are left for its successor. */
  readonly prepares?: { readonly timers: number; readonly afterMs: number } | undefined
}

interface Pool {
  query(text: string, values: readonly unknown[]): Promise<unknown>
}

const { brokers, fleet, databaseUrl, poolSize, concurrency, queryMs, prepares }: Task = JSON.parse(
  process.argv[2] ?? '',
)
const say = (event: string, fields: object = {}): void =>
  void process.stdout.write(`${JSON.stringify({ event, ...fields })}\n`)

const pg: { Pool: new (options: object) => Pool } = createRequire(`${process.cwd()}/`)('pg')
const pool = new pg.Pool({ connectionString: databaseUrl, max: poolSize, allowExitOnIdle: true })
const insert = 'INSERT INTO bills SELECT $1, $2, clock_timestamp() FROM pg_sleep($3)'
let [running, mostRunning] = [0, 0]

function setTimer(turn: MethodTurn): void {
  turn.setTimer('bill', Plan.timer.bill(), { afterMs: prepares?.afterMs ?? 0 })
}

const Plan = defineEntity({
  name: fleet,
  initial: () => ({ bills: 0 }),
  concurrency,
  methods: {
    subscribe: (_state, _input: undefined, turn): void => setTimer(turn),
    async bill(state, _input: undefined, turn): Promise<void> {
      if (prepares !== undefined) return setTimer(turn)
      if (++running > mostRunning) say('running', { count: ++mostRunning })
      try {
        await pool.query(insert, [turn.name, process.pid, queryMs / 1_000])
      } finally {
        running -= 1
      }
      state.bills += 1
    },
  },
  retry: { pausesMs: [1_000], giveUp: (_state, { error }, turn) => say('givenUp', { name: turn.name, error }) },
})

say('loaded')
await once(process.stdin.resume(), 'end')
const client = new CoordinationClient({ kafka: { brokers } })
gracefulShutdown({ client })
const plans = await Plan.serve({ client })
await Promise.all(Array.from({ length: prepares?.timers ?? 0 }, (_, index) => plans.get(`plan-${index}`).subscribe()))
say('serving')
