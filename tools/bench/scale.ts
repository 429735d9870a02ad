/** What a long log costs the process that reads it. */
import { setTimeout as delay } from 'node:timers/promises'
import { encodeTerm, termHeader } from '../../src/format/headers.js'
import { Child } from '../../test/support/child.js'
import { HandWriter, leaseRecord } from '../../test/support/hand-writer.js'
import type { ReadingSetup } from './fresh-reader.js'
import type { Measure, Subject } from './measure.js'
import { compactedTopic } from './place.js'

/** CPU time of this process in ms. */
export async function cpuMsOf(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1_000
}

/** Begins `work` for one element after the other. */
export async function atIntervals<T>(
  all: readonly T[],
  everyMs: number,
  work: (one: T) => Promise<unknown>,
): Promise<void> {
  const startedAt = performance.now()
  const begun: Promise<unknown>[] = []
  for (const one of all) {
    await delay(Math.max(0, startedAt + begun.length * everyMs - performance.now()))
    begun.push(work(one))
  }
  await Promise.all(begun)
}

const renewalsOfBatch = 10
const batchesOfTransaction = 500
const renewals = 1_000_000n

/** Writes the log once for all subjects of a run, which have one parent process. */
async function millionRenewals(brokers: readonly string[]): Promise<Pick<ReadingSetup, 'topic' | 'role'>> {
  const topic = await compactedTopic(brokers, `bench-renewals-${process.ppid}`)
  const role = `read-${topic}`
  const writer = await HandWriter.open(brokers, role)
  const lease = leaseRecord(role, writer.idAndEpoch, { lengthMs: 60_000n })
  const [term = -1n] = await writer.transaction(topic, [[lease]])
  const renewal = { ...lease, headers: [[termHeader, encodeTerm(term)]] as const }
  const batch = Array.from({ length: renewalsOfBatch }, () => renewal)
  const batches = Array.from({ length: batchesOfTransaction }, () => batch)
  for (let end = term; end < renewals; end += BigInt(renewalsOfBatch * batchesOfTransaction)) {
    await writer.transaction(topic, batches)
  }
  writer.close()
  return { topic, role }
}

/** A process that reads a million renewals. `figure` is what it tells of that. */
function reader(figure: 'tookMs' | 'megabytes'): Subject {
  return {
    name: 'mandate, describe(role) in a new process',
    usesLibrary: true,
    async open(bench) {
      const setup: ReadingSetup = { ...bench, ...(await millionRenewals(bench.brokers)) }
      return {
        async round() {
          const child = Child.start('tools/bench/fresh-reader.js', { arguments: [JSON.stringify(setup)] })
          const told = await child.next('read', 120_000)
          await child.ended
          return [Number(told[figure])]
        },
        close: async () => undefined,
      }
    },
  }
}

export const scaleMeasures: readonly Measure[] = [
  {
    name: 'start',
    title: 'Reading a million renewals at the start',
    unit: 'ms',
    better: 'lower',
    rounds: 3,
    subjects: [reader('tookMs')],
  },
  {
    name: 'start-memory',
    title: 'Additional memory while a million renewals are read at the start',
    unit: 'MB',
    better: 'lower',
    rounds: 3,
    subjects: [reader('megabytes')],
  },
]
