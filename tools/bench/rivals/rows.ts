/** The rivals' rows in the measures of acquiring, handing over and writing. */
import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { timesOfRound } from '../latency.js'
import type { Measure, Subject } from '../measure.js'
import { inSingleWrites, type Load } from '../writes.js'
import { nodeWriters } from './node-writers.js'
import type { RivalName } from './rivals.js'
import { freshRole, subjectsOf } from './subjects.js'

const acquire = subjectsOf(
  ['etcd', 'zookeeper', 'postgresql', 'redlock', 'redisSemaphore', 'transactionalGroup'],
  async (members) => {
    const member = await members.open('first')
    const sample = async (role: string): Promise<number> => {
      const startedAt = performance.now()
      const term = await member.campaign(role)
      const took = performance.now() - startedAt
      await term.resign()
      return took
    }
    return { round: () => timesOfRound(sample), close: () => member.close() }
  },
)

/** Long enough for a member to enter the queue, and for the others to ask for the lock at any moment between two attempts. */
const waitMs = (): number => 20 + Math.random() * 300

const handOver = subjectsOf(['etcd', 'zookeeper', 'postgresql', 'redlock', 'redisSemaphore'], async (members) => {
  const [first, second] = [await members.open('first'), await members.open('second')]
  const sample = async (role: string): Promise<number> => {
    const term = await first.campaign(role)
    const next = second.campaign(role)
    await delay(waitMs())
    const startedAt = performance.now()
    const resigned = term.resign()
    const nextTerm = await next
    const took = performance.now() - startedAt
    await resigned
    await nextTerm.resign()
    return took
  }
  return {
    round: () => timesOfRound(sample),
    async close() {
      await Promise.all([first.close(), second.close()])
    },
  }
})

/** redis-semaphore would write as redlock does. */
const writers: readonly RivalName[] = ['etcd', 'zookeeper', 'postgresql', 'redlock']

function writes(load: Load): readonly Subject[] {
  const stores = subjectsOf(writers, async (members) => {
    const member = await members.open('first')
    const term = await member.campaign(freshRole())
    const value = randomBytes(load.bytes)
    return await inSingleWrites(
      load,
      () => term.write(value),
      () => member.close(),
    )
  })
  return [...nodeWriters(load), ...stores]
}

/** By the name of the measure. */
const rows: Readonly<Record<string, readonly Subject[]>> = {
  acquire,
  'hand-over': handOver,
  'write-one': writes({ inFlight: 1, bytes: 200 }),
  'write-512-200b': writes({ inFlight: 512, bytes: 200 }),
}

/** The measures, with the rows of the rivals added to theirs. */
export function withRivals(measures: readonly Measure[]): readonly Measure[] {
  const unknown = Object.keys(rows).find((name) => !measures.some((measure) => measure.name === name))
  if (unknown !== undefined) throw new Error(`The rivals have rows for '${unknown}', which is no measure`)
  return measures.map((measure) => ({ ...measure, subjects: [...measure.subjects, ...(rows[measure.name] ?? [])] }))
}
