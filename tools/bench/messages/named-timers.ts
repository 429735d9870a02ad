/** What it costs to reset named timers, and to keep many of them pending. */
import { setTimeout as delay } from 'node:timers/promises'
import { messageIdOf } from '../../../src/format/fleet/message.js'
import type { EntityName } from '../../../src/format/fleet/names.js'
import { encodeTimers, timerIdBytes, timersKey } from '../../../src/format/fleet/timers.js'
import { keyPartition } from '../../../src/format/partition.js'
import { accountName, check, defaultStage, shrunk, stateTopicOf, sumOf } from '../durable/accounts.js'
import { withCallers } from '../durable/callers.js'
import { million } from '../idle/fleets.js'
import type { Bench, Measure, OpenSubject } from '../measure.js'
import { Remote } from '../remote.js'
import { type Bank, bankOn, pendingOf, storedBalances, untilCounted } from './bank.js'
import type { Commands, IdleCosts } from './member.js'
import { rowOf } from './trials.js'

const entities = 10_000
const callers = 512
const perSend = 5_000
const afterMs = 86_400_000
const body = { amount: 1 }

async function beat({ fleet }: Bank, account: number, resets: boolean): Promise<void> {
  await using entity = await fleet.open(accountName(account))
  await entity.update((state, turn) => {
    state.balance += 1
    if (resets) turn.setTimer('silent', body, { afterMs })
  })
}

async function joinedBank(bench: Bench): Promise<Bank> {
  const bank = await bankOn(await defaultStage(bench, 'partition'))
  await bank.fleet.join()
  return bank
}

async function heartbeats(bench: Bench, resets: boolean): Promise<OpenSubject> {
  const bank = await joinedBank(bench)
  return await withCallers(
    bench,
    { entities, callers, sample: 'rate', hasDefaults: true },
    {
      deposit: (account) => beat(bank, account, resets),
      forgetsBetweenRounds: false,
      totals: async () => ({ 'The sum of the balances': sumOf([...(await storedBalances(bank)).values()]) }),
      close: () => bank.client.close(),
    },
  )
}

async function pendingAfterResets(bench: Bench): Promise<number> {
  const bank = await joinedBank(bench)
  await using _ = bank.client
  const [resets, count] = [shrunk(bench, million), shrunk(bench, entities)]
  let next = 0
  const call = async (): Promise<void> => {
    while (next < resets) await beat(bank, next++ % count, true)
  }
  await Promise.all(Array.from({ length: callers }, call))
  check('The sum of the balances', sumOf([...(await storedBalances(bank)).values()]), resets)
  await untilCounted(() => pendingOf(bank) ?? 0, count)
  check('The number of listed timers', (await bank.fleet.messages(accountName(0))).total, 1)
  return pendingOf(bank) ?? 0
}

/** Another process writes the records, so that the member holds nothing but its index and its cache. */
async function pending(bench: Bench, timers: number, cacheBytes?: number): Promise<IdleCosts & { bytes: number }> {
  const stage = { ...(await defaultStage(bench, 'partition')), ...(cacheBytes !== undefined && { cacheBytes }) }
  await using pod = new Remote<Commands>('messages/member', stage)
  const [bank] = await Promise.all([bankOn(stage), pod.ask('join')])
  await using client = bank.client
  const writer = await client.acquire('writer')
  const write = async (count: number, recordOf: (entity: EntityName) => { key: string; value: string }) => {
    for (let from = 0; from < count; from += perSend) {
      const messages = Array.from({ length: Math.min(perSend, count - from) }, (_, index) => {
        const entity = accountName(from + index) as EntityName
        return { ...recordOf(entity), partition: keyPartition(Buffer.from(entity), stage.partitions) }
      })
      await writer.send({ topic: stateTopicOf(stage), messages })
    }
  }
  const timersOf = (entity: EntityName): { key: string; value: string } => {
    const id = messageIdOf(crypto.getRandomValues(new Uint8Array(timerIdBytes)))
    const timer = { dueAt: Date.now() + afterMs, name: 'silent', id, body: JSON.stringify(body) }
    return { key: timersKey(entity), value: encodeTimers([timer]) }
  }
  // These first timers show that the member has read the states in all partitions.
  const first = Math.min(1_000, timers)
  await write(timers, (key) => ({ key, value: '{"balance":0}' }))
  await write(first, timersOf)
  await pod.ask('index', first)
  const before = await pod.ask('weigh')
  await write(timers, timersOf)
  await pod.ask('index', timers)
  const bytes = ((await pod.ask('weigh')) - before) / Math.max(1, timers - first)
  // The collector's threads go on for a moment.
  await delay(shrunk(bench, 5_000))
  const costs = await pod.ask('idleFor', shrunk(bench, 20_000))
  await pod.ask('close')
  return { ...costs, bytes }
}

function pendingRow(name: string, timers: number, field: 'bytes' | 'cpuMs' | 'requests', cacheBytes?: number) {
  const trial = {
    name: `named timers: ${name}`,
    run: (bench: Bench) => pending(bench, shrunk(bench, timers), cacheBytes),
  }
  return rowOf(name, trial, (figures) => [figures[field]])
}

const [none, many] = ['mandate, no named timers', 'mandate, 1,000,000 named timers']
const once = { better: 'lower', rounds: 1 } as const

export const namedTimerMeasures: readonly Measure[] = [
  {
    name: 'timer-resets',
    title: `Updates of 10,000 accounts by ${callers} callers`,
    unit: 'updates/s',
    better: 'higher',
    rounds: 5,
    subjects: [
      { name: 'mandate, each changes the state', open: (bench) => heartbeats(bench, false) },
      { name: 'mandate, each also resets a named timer', open: (bench) => heartbeats(bench, true) },
    ],
  },
  {
    name: 'timer-leftovers',
    title: 'The timers that are pending after a million resets in 10,000 accounts',
    unit: 'timers',
    ...once,
    subjects: [rowOf('mandate', { name: 'a million resets', run: pendingAfterResets }, (count) => [count])],
  },
  {
    name: 'timer-memory',
    title: 'Heap and buffers in use for each pending named timer, one for each account',
    unit: 'bytes',
    ...once,
    subjects: [pendingRow(many, million, 'bytes'), pendingRow(`${many}, cacheBytes: 0`, million, 'bytes', 0)],
  },
  {
    name: 'timer-cpu',
    partOf: 'timer-memory',
    title: "A member's CPU time while no named timer is due",
    unit: 'ms/s',
    ...once,
    subjects: [pendingRow(none, 0, 'cpuMs'), pendingRow(many, million, 'cpuMs')],
  },
  {
    name: 'timer-requests',
    partOf: 'timer-memory',
    title: "A member's requests to Kafka while no named timer is due",
    unit: 'requests/s',
    ...once,
    subjects: [pendingRow(none, 0, 'requests'), pendingRow(many, million, 'requests')],
  },
]
