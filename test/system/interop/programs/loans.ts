/** A member whose timers keep rewriting its entities. It runs on release 0.5.0 too, and ends when its input has ended. */
import { createInterface } from 'node:readline'
import { Kafka, logLevel } from 'kafkajs'
import { type EntityTurn, Fleet } from '../../../../src/fleet/index.js'
import { CoordinationClient } from '../../../../src/index.js'

export interface LoansSetup {
  readonly brokers: readonly string[]
  readonly name: string
  readonly migration: 'none' | 'up' | 'up and down'
}

export interface Counts {
  calls: number
  ticks: number
}

const { brokers, name, migration }: LoansSetup = JSON.parse(process.argv[2] ?? '')
const up = (counts: Counts) => ({ counts })
const down = ({ counts }: { counts: Counts }) => counts
const countsOf = (state: object): Counts => (migration === 'none' ? (state as Counts) : Object(state).counts)
const tickSoon = (turn: EntityTurn): void => turn.setTimer('tick', null, { afterMs: 500 })
const say = (line: object): void => console.log(JSON.stringify(line))

const client = new CoordinationClient({ kafka: new Kafka({ brokers: [...brokers], logLevel: logLevel.NOTHING }) })
const fleet = new Fleet<undefined, object>({
  client,
  name,
  durable: {
    partitions: 4,
    initial: () => (migration === 'none' ? { calls: 0, ticks: 0 } : up({ calls: 0, ticks: 0 })),
    migrations: { none: [], up: [up], 'up and down': [{ up, down }] }[migration],
    receive(state, _body, turn) {
      countsOf(state).ticks += 1
      tickSoon(turn)
    },
  },
})

async function call(entity: string): Promise<Counts> {
  const loan = await fleet.open(entity)
  try {
    return await loan.update((state, turn) => {
      if (++countsOf(state).calls === 1) tickSoon(turn)
      return countsOf(state)
    })
  } finally {
    await loan.close()
  }
}

await fleet.join()
say({ event: 'joined' })
for await (const line of createInterface({ input: process.stdin })) {
  const { id, entity }: { id: number; entity: string } = JSON.parse(line)
  call(entity).then(
    (value) => say({ event: 'answer', id, value }),
    (error: unknown) => say({ event: 'answer', id, code: Object(error).code, error: String(error) }),
  )
}
await client.close()
