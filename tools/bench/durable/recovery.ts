/** How soon stored entities answer in a new process and after a crash, and the memory of the indexes. */

import type { Bench, Measure, Subject } from '../measure.js'
import { missingJava } from '../writes.js'
import { accountName, check } from './accounts.js'
import type { Call } from './member.js'
import { Pod } from './pod.js'
import {
  probesOf,
  type Stored,
  storedAccounts,
  storedBalance,
  storedShape,
  stride,
  unstoredAccounts,
} from './stored.js'
import { streamsRestorer } from './streams.js'

type Sampler = () => Promise<number>

/** A subject that has no member in the shared fleet between its rounds. */
function onStored(
  name: string,
  prepare: (stored: Stored, bench: Bench) => Sampler | Promise<Sampler>,
  fleetOf = storedAccounts,
): Subject {
  return {
    name,
    missing: missingJava,
    async open(bench) {
      const sample = await prepare(await fleetOf(bench), bench)
      return { round: async () => [await sample()], close: async () => {} }
    },
  }
}

async function buildIndexes(pod: Pod, stored: Stored): Promise<void> {
  const { balances } = await pod.ask('read', probesOf(stored))
  check('The list of balances', String(balances), String(balances.map(() => 2)))
}

async function restore(stored: Stored): Promise<number> {
  const startedAt = performance.now()
  await using pod = new Pod(stored.stage)
  await pod.ask('join')
  await buildIndexes(pod, stored)
  const wholeMs = performance.now() - startedAt
  await pod.ask('close')
  return wholeMs
}

const weighing = onStored('mandate, names of up to 14 characters', (stored) => async () => {
  await using pod = new Pod(stored.stage)
  await pod.ask('join')
  const before = await pod.ask('weigh')
  await buildIndexes(pod, stored)
  const { bytes, keys } = await pod.ask('weigh')
  await pod.ask('close')
  if (keys < stored.accounts) throw new Error(`It indexed ${keys} keys of ${stored.accounts}`)
  return (bytes - before.bytes) / keys
})

/** The wait for the eviction is not timed. */
export const victimLeaseMs = 3_000
/** Two subjects make deposits, and each round takes two remainders of `stride`. The first two are the probes'. */
const freshRounds = (stride - 4) / 4

function failingOver(name: string, call: Call, hasIndexes = false): Subject {
  const kind = call === 'update' ? 'durable' : 'stateless'
  const prepare = (stored: Stored): Sampler => {
    let rounds = 0
    return async () => {
      // The accounts of an earlier round lie together at the end of the log, so each round takes others.
      const remainder = 2 + 4 * (rounds % freshRounds) + (hasIndexes ? 2 : 0)
      const deposits = 1 + Math.floor(rounds++ / freshRounds)
      const length = Math.floor(stored.accounts / stride)
      const indexes = Array.from({ length }, (_, step) => step * stride + remainder + (step % 2))
      const names = indexes.map(accountName)
      await using survivor = new Pod(stored.stage, kind)
      await using victim = new Pod({ ...stored.stage, leaseMs: victimLeaseMs }, kind)
      const [, { memberId }] = await Promise.all([
        survivor.ask('join').then(() => (hasIndexes ? buildIndexes(survivor, stored) : undefined)),
        victim.ask('join'),
      ])
      await victim.ask('own', names)
      await victim.child.kill()
      const { balances, evictedAt, answeredAt } = await survivor.ask('takeOver', [names], call, memberId)
      await survivor.ask('close')
      for (const [step, index] of call === 'update' ? indexes.entries() : []) {
        check(`The balance of ${names[step]}`, balances[step], storedBalance(index) + deposits)
      }
      return answeredAt - evictedAt
    }
  }
  return onStored(name, prepare, kind === 'durable' ? storedAccounts : unstoredAccounts)
}

export const statelessFailover: Subject = failingOver('without state, open', 'open')

const inMs = { unit: 'ms', better: 'lower', rounds: 3 } as const

export const recoveryMeasures: readonly Measure[] = [
  {
    name: 'durable-restore',
    title: `From the start of a process until it responds in each of 16 partitions; ${storedShape}`,
    ...inMs,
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
  {
    name: 'durable-failover',
    title: 'From the eviction of a killed member until its 10,000 entities respond, scattered among a million',
    ...inMs,
    subjects: [
      statelessFailover,
      failingOver('without state, open and send', 'send'),
      failingOver('mandate, update, indexes built', 'update', true),
      failingOver('mandate, update, no indexes', 'update'),
    ],
  },
]
