/**
 * What pending timers cost a member, and how it drains them when all fall due at once. Each timer goes to a new account
 * of its own, so no update receives two.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { accountName, check, defaultStage, shrunk } from '../durable/accounts.js'
import { million } from '../idle/fleets.js'
import type { Bench, Measure, Subject } from '../measure.js'
import { Remote } from '../remote.js'
import { type Bank, bankOn, storedBalances } from './bank.js'
import type { Commands, Drain, IdleCosts } from './member.js'
import { rowOf } from './trials.js'

interface Figures extends IdleCosts, Drain {
  readonly bytesForEach: number
}

const perSend = 5_000
const warmUpMessages = 10_000
/** Two renewals of the default lease. */
const idleMs = 20_000
/** The time that sending and indexing may take for each timer, at the first attempt. */
const fillMsForEach = 0.06
/** A timer adds 1, so a balance shows both. */
const callersAmount = 1_000

async function checkBalances(bank: Bank, timers: number, { updates }: Drain): Promise<void> {
  const balances = await storedBalances(bank)
  check('The number of accounts', balances.size, timers)
  let money = 0
  for (const [name, balance] of balances) {
    check(`The number of timers of ${name}`, balance % callersAmount, 1)
    money += balance
  }
  check('The sum of the money', money, timers + updates * callersAmount)
}

/** Undefined if the timers fell due before the idle stretch had ended. */
async function attempt(bench: Bench, timers: number, fillMs: number): Promise<Figures | undefined> {
  const stage = await defaultStage(bench, 'partition')
  await using pod = new Remote<Commands>('messages/member', stage)
  const [bank] = await Promise.all([bankOn(stage), pod.ask('join')])
  await using client = bank.client
  const sender = await client.acquire('sender')
  const send = async (count: number, nameOf: (index: number) => string, dueAt = 0): Promise<void> => {
    for (let from = 0; from < count; from += perSend) {
      const options = { afterMs: Math.max(0, dueAt - Date.now()) }
      const messageTo = (_: unknown, index: number) => bank.fleet.message(nameOf(from + index), { amount: 1 }, options)
      await sender.send(Array.from({ length: Math.min(perSend, count - from) }, messageTo))
    }
  }
  await send(shrunk(bench, warmUpMessages), (index) => `warm-${index}`)
  await pod.ask('warmUp', shrunk(bench, warmUpMessages))
  const before = await pod.ask('weigh')

  const [settleMs, stretchMs] = [shrunk(bench, 1_000), shrunk(bench, idleMs)]
  const dueAt = Date.now() + fillMs + settleMs + stretchMs
  await send(timers, accountName, dueAt)
  await pod.ask('index', timers)
  const bytes = (await pod.ask('weigh')) - before
  // The collector's threads go on for a moment.
  await delay(settleMs)
  const costs = await pod.ask('idleFor', stretchMs)
  const drain = timers === 0 ? nothingDrained : await pod.ask('drain', timers, dueAt, callersAmount)
  if (drain === null) return undefined
  await pod.ask('close')
  await checkBalances(bank, timers, drain)
  return { ...costs, ...drain, bytesForEach: bytes / Math.max(1, timers) }
}

const nothingDrained: Drain = { ms: 0, heap: 0, liveHeap: 0, buffers: 0, lostTerms: 0, updates: 0, slowestUpdateMs: 0 }

/** The instant at which the timers fall due is fixed before the first is sent. A slow machine needs a later one. */
async function run(bench: Bench, timers: number): Promise<Figures> {
  for (const factor of [1, 3, 9]) {
    const figures = await attempt(bench, timers, factor * (1_500 + timers * fillMsForEach))
    if (figures !== undefined) return figures
  }
  throw new Error('In three attempts the timers fell due before the idle stretch had ended')
}

function rowsOf(counts: readonly number[], sampleOf: (figures: Figures) => number): readonly Subject[] {
  return counts.map((timers) => {
    const name = `mandate, ${timers === 0 ? 'no' : timers.toLocaleString('en')} timers`
    return rowOf(name, { name, run: (bench) => run(bench, shrunk(bench, timers)) }, (figures) => [sampleOf(figures)])
  })
}

const bothSizes = [million / 10, million]
const mebibyte = 2 ** 20
const common = { better: 'lower', rounds: 1 } as const
const part = { ...common, partOf: 'message-backlog' } as const

export const backlogMeasures: readonly Measure[] = [
  {
    name: 'message-backlog',
    title: 'The time in which one member receives timers that fall due at once, each for a new account',
    unit: 's',
    ...common,
    subjects: rowsOf(bothSizes, ({ ms }) => ms / 1_000),
  },
  {
    name: 'message-pending-memory',
    title: 'Heap and buffers in use for each pending timer',
    unit: 'bytes',
    ...part,
    subjects: rowsOf(bothSizes, ({ bytesForEach }) => bytesForEach),
  },
  {
    name: 'message-pending-cpu',
    title: "A member's CPU time while no timer is due",
    unit: 'ms/s',
    ...part,
    subjects: rowsOf([0, ...bothSizes], ({ cpuMs }) => cpuMs),
  },
  {
    name: 'message-pending-requests',
    title: "A member's requests to Kafka while no timer is due",
    unit: 'requests/s',
    ...part,
    subjects: rowsOf([0, ...bothSizes], ({ requests }) => requests),
  },
  {
    name: 'message-burst-heap',
    title: 'The largest growth of the heap in message-backlog, with garbage',
    unit: 'MiB',
    ...part,
    subjects: rowsOf(bothSizes, ({ heap }) => heap / mebibyte),
  },
  {
    name: 'message-burst-live',
    title: 'As message-burst-heap, right after full collections',
    unit: 'MiB',
    ...part,
    subjects: rowsOf(bothSizes, ({ liveHeap }) => liveHeap / mebibyte),
  },
  {
    name: 'message-burst-buffers',
    title: "The largest growth of the buffers in message-backlog, with the new accounts' index and cached values",
    unit: 'MiB',
    ...part,
    subjects: rowsOf(bothSizes, ({ buffers }) => buffers / mebibyte),
  },
  {
    name: 'message-burst-terms',
    title: 'The terms that the member loses in message-backlog',
    unit: 'terms',
    ...part,
    subjects: rowsOf(bothSizes, ({ lostTerms }) => {
      check('The number of lost terms', lostTerms, 0)
      return lostTerms
    }),
  },
  {
    name: 'message-burst-update',
    title: 'The slowest of the updates that one caller makes throughout message-backlog',
    unit: 'ms',
    ...part,
    subjects: rowsOf(bothSizes, ({ slowestUpdateMs }) => slowestUpdateMs),
  },
]
