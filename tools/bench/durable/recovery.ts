/** How soon stored entities respond in a new process, and the memory of the indexes. */
import type { Bench, Measure, Subject } from '../measure.js'
import { Remote } from '../remote.js'
import { missingJava } from '../writes.js'
import { check } from './accounts.js'
import type { Commands } from './member.js'
import { probesOf, type Stored, storedAccounts, storedShape } from './stored.js'
import { streamsRestorer } from './streams.js'

type Sampler = () => Promise<number>

/** A subject that has no member in the shared fleet between its rounds. */
function onStored(name: string, prepare: (stored: Stored, bench: Bench) => Sampler | Promise<Sampler>): Subject {
  return {
    name,
    missing: missingJava,
    async open(bench) {
      const sample = await prepare(await storedAccounts(bench), bench)
      return { round: async () => [await sample()], close: async () => {} }
    },
  }
}

async function buildIndexes(pod: Remote<Commands>, stored: Stored): Promise<void> {
  const { balances } = await pod.ask('read', probesOf(stored))
  check('The list of balances', String(balances), String(balances.map(() => 2)))
}

async function restore(stored: Stored): Promise<number> {
  const startedAt = performance.now()
  await using pod = new Remote<Commands>('durable/member', stored.stage)
  await pod.ask('join')
  await buildIndexes(pod, stored)
  const wholeMs = performance.now() - startedAt
  await pod.ask('close')
  return wholeMs
}

const weighing = onStored('mandate, names of up to 14 characters', (stored) => async () => {
  await using pod = new Remote<Commands>('durable/member', stored.stage)
  await pod.ask('join')
  const before = await pod.ask('weigh')
  await buildIndexes(pod, stored)
  const { bytes, keys } = await pod.ask('weigh')
  await pod.ask('close')
  if (keys < stored.accounts) throw new Error(`It indexed ${keys} keys of ${stored.accounts}`)
  return (bytes - before.bytes) / keys
})

export const recoveryMeasures: readonly Measure[] = [
  {
    name: 'durable-restore',
    title: `From the start of a process until it responds in each of 16 partitions; ${storedShape}`,
    unit: 'ms',
    better: 'lower',
    rounds: 3,
    subjects: [
      onStored('Kafka Streams, RocksDB', (stored, bench) => streamsRestorer(bench, stored)),
      onStored('mandate', (stored) => () => restore(stored)),
    ],
  },
  {
    name: 'durable-restore-memory',
    title: 'Heap and buffers in use for each indexed key, of a million',
    unit: 'bytes',
    better: 'lower',
    rounds: 3,
    subjects: [weighing],
  },
]
