/** How soon stored entities answer in a new process and after a crash, and the memory of the indexes. */

import { kafkaAt } from '../../../test/support/kafkajs.js'
import { stageOn } from '../fleet/stage.js'
import type { Bench, Measure, Subject } from '../measure.js'
import { missingJava } from '../writes.js'
import { accountName, accountsOn, check, deposit, durableOn, shrunk, stateTopicOf } from './accounts.js'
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
import { type Restore, streamsRestorer } from './streams.js'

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

/** Resolves with the ms from the first line of the pod's program. */
async function buildIndexes(pod: Pod, stored: Stored): Promise<number> {
  const { balances, ms } = await pod.ask('read', probesOf(stored))
  check('The list of balances', String(balances), String(balances.map(() => 2)))
  return ms
}

async function restore(stored: Stored): Promise<Restore> {
  const startedAt = performance.now()
  await using pod = new Pod(stored.stage)
  await pod.ask('join')
  const ownMs = await buildIndexes(pod, stored)
  const wholeMs = performance.now() - startedAt
  await pod.ask('close')
  return { wholeMs, ownMs }
}

function restoring(time: keyof Restore): readonly Subject[] {
  return [
    onStored('Kafka Streams, RocksDB', async (stored, bench) => {
      const restoreStreams = await streamsRestorer(bench, stored)
      return async () => (await restoreStreams())[time]
    }),
    onStored('mandate', (stored) => async () => (await restore(stored))[time]),
  ]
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
        survivor.ask('join').then(() => (hasIndexes ? buildIndexes(survivor, stored) : 0)),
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

function firstUpdates(name: string, hasOpenTransaction: boolean): Subject {
  return {
    name,
    async open(bench) {
      // Nobody evicts the dead pod, and its transaction stays open, because the lease outlasts the measure.
      const stage = durableOn(await stageOn(bench.brokers), bench, 1)
      if (hasOpenTransaction) {
        await using pod = new Pod(stage)
        await pod.ask('join')
        await pod.ask('dieWriting', 'of-the-dead').catch(() => undefined)
        if ((await pod.child.kill('SIGTERM')).signal !== 'SIGKILL') throw new Error(pod.child.stderr)
      }
      const { client, fleet } = await accountsOn(stage)
      await fleet.join()
      const admin = kafkaAt(stage.brokers).admin()
      // kafkajs asks for the last stable offset.
      const stableOffset = async () => (await admin.fetchTopicOffsets(stateTopicOf(stage)))[0]?.high
      let accounts = 0
      const round = async (): Promise<readonly number[]> => {
        const before = await stableOffset()
        const times: number[] = []
        while (times.length < shrunk(bench, 200)) {
          const calledAt = performance.now()
          check('The first balance', await deposit(fleet, stage, accountName(accounts++)), 1)
          times.push(performance.now() - calledAt)
        }
        if (hasOpenTransaction) check('The last stable offset', await stableOffset(), before)
        return times
      }
      await round()
      return { round, close: () => admin.disconnect().then(() => client.close()) }
    },
  }
}

const inMs = { unit: 'ms', better: 'lower', rounds: 3 } as const

export const recoveryMeasures: readonly Measure[] = [
  {
    name: 'durable-restore',
    title: `From the start of a process until it responds in each of 16 partitions; ${storedShape}`,
    ...inMs,
    subjects: restoring('wholeMs'),
  },
  {
    name: 'durable-restore-started',
    title: 'As durable-restore, from the first line of the program',
    ...inMs,
    subjects: restoring('ownMs'),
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
  {
    name: 'durable-open-transaction',
    title: 'Opening a new entity, and its first update',
    ...inMs,
    rounds: 5,
    subjects: [
      firstUpdates('mandate, no open transaction', false),
      firstUpdates("mandate, a dead pod's transaction is open in the partition", true),
    ],
  },
]
