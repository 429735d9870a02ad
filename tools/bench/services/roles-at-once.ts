/** Roles that each write one record at the same instant. With replicas, it shows whether they wait for each other's replication. */
import { deepStrictEqual } from 'node:assert'
import { setTimeout as delay } from 'node:timers/promises'
import { readByJava, startMeasuredJava } from '../../../test/support/java.js'
import { kafkaAt } from '../../../test/support/kafkajs.js'
import { leadersOf } from '../../../test/support/placement.js'
import { shrunk } from '../durable/accounts.js'
import { type Bench, loadLibrary, type Measure, type Subject } from '../measure.js'
import { nameCoordinatedBy, placeOn } from '../place.js'
import { missingJava } from '../writes.js'

/** Each role writes to the partition of its index, with its name as the key. */
interface Setup extends Bench {
  readonly topic: string
  readonly roles: readonly string[]
}

interface Writers {
  /** Resolves with the ms until each role had committed. */
  write(value: string): Promise<readonly number[]>
  close(): Promise<unknown>
}

const roleCount = 12
const warmUpBursts = 60
const roundBursts = 10
/** The brokers finish the last transactions meanwhile. */
const pauseMs = 50

function subject(name: string, open: (setup: Setup) => Promise<Writers>): Subject {
  return {
    name,
    missing: missingJava,
    async open(bench) {
      const { brokers } = bench
      const { topic } = await placeOn(brokers, roleCount)
      const roles = await Promise.all((await leadersOf(brokers, topic)).map((id) => nameCoordinatedBy(brokers, id)))
      const writers = await open({ ...bench, topic, roles })
      const values: string[] = []
      const timesOf = async (bursts: number): Promise<readonly number[]> => {
        const times: number[] = []
        for (let left = shrunk(bench, bursts); left > 0; left--) {
          const value = `${values.length}`.padEnd(200, 'x')
          values.push(value)
          times.push(...(await writers.write(value)))
          await delay(pauseMs)
        }
        return times
      }
      await timesOf(warmUpBursts)
      return {
        round: () => timesOf(roundBursts),
        async close() {
          await writers.close()
          const records = await readByJava(brokers, [topic])
          for (const role of roles) {
            const committed = records.filter(({ key }) => key === role).map(({ value }) => value)
            deepStrictEqual(committed, values, `The committed records of '${role}' differ from its writes`)
          }
        },
      }
    },
  }
}

async function mandate({ brokers, library, topic, roles }: Setup, isShared: boolean): Promise<Writers> {
  const { CoordinationClient } = await loadLibrary(library)
  const newClient = (): InstanceType<typeof CoordinationClient> => new CoordinationClient({ kafka: kafkaAt(brokers) })
  const shared = isShared ? newClient() : undefined
  const members = roles.map((role) => ({ role, client: shared ?? newClient() }))
  const leaderships = await Promise.all(members.map(({ role, client }) => client.acquire(role)))
  return {
    write(value) {
      const startedAt = performance.now()
      return Promise.all(
        leaderships.map(async (leadership, partition) => {
          await leadership.send({ topic, messages: [{ key: leadership.role, value, partition }] })
          return performance.now() - startedAt
        }),
      )
    },
    close: () => Promise.all(members.map(({ client }) => client.close())),
  }
}

async function java({ brokers, topic, roles }: Setup): Promise<Writers> {
  const child = await startMeasuredJava('tools/bench/services/BurstWriter', { bootstrap: brokers.join(), topic, roles })
  return {
    write: async (value) => (await child.ask({ value })).value as readonly number[],
    close() {
      child.endInput()
      return child.ended
    },
  }
}

export const rolesAtOnce: Measure = {
  name: 'roles-at-once',
  title: `One fenced write of 200 bytes, when ${roleCount} roles write at once`,
  unit: 'ms',
  better: 'lower',
  rounds: 6,
  subjects: [
    subject('a mandate client for each role', (setup) => mandate(setup, false)),
    { ...subject('mandate, one client', (setup) => mandate(setup, true)), usesLibrary: true },
    subject('Java client, a producer for each role', java),
  ],
}
