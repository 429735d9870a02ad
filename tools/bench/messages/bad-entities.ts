/** The rate at which one member receives good messages, without and beside entities whose messages never succeed. */
import { randomBytes } from 'node:crypto'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { diagnosticChannelName } from '../../../src/telemetry/diagnostics.js'
import { makeTopics } from '../../../test/support/topics.js'
import { accountName, check, defaultStage, shrunk, sumOf } from '../durable/accounts.js'
import type { Bench, Measure, Subject } from '../measure.js'
import { freshName } from '../place.js'
import { bankOn, pendingOf, storedBalances, untilCounted } from './bank.js'
import { rowOf } from './trials.js'

interface Figures {
  readonly rate: number
  readonly lostTerms: number
}

/** The number of bad entities, by the start of their names. */
type BadEntities = Readonly<Record<'throws' | 'hangs' | 'refused', number>>

const accounts = 10_000
const perSend = 5_000
const warmUpMs = 5_000
/** Longer than the default lease and `durable.timeoutMs`, so the calls that hang are given up. */
const timedMs = 45_000
const maxRecordBytes = 1_000

async function run(bench: Bench, bad: BadEntities): Promise<Figures> {
  const narrowTopic = freshName()
  const configEntries = [{ name: 'max.message.bytes', value: String(maxRecordBytes) }]
  await makeTopics(bench.brokers, [{ topic: narrowTopic, numPartitions: 1, configEntries }])
  const tried = new Set<string>()
  const counts = { sent: 0, credits: 0, lostTerms: 0 }
  const bank = await bankOn(await defaultStage(bench, 'partition'), (name, turn) => {
    if (name.startsWith('account-')) return void counts.credits++
    tried.add(name)
    if (name.startsWith('throws-')) throw new Error('This version cannot read the message')
    if (name.startsWith('hangs-')) return new Promise(() => undefined)
    return turn.send({ topic: narrowTopic, messages: [{ value: randomBytes(10 * maxRecordBytes) }] })
  })
  await using client = bank.client
  await bank.fleet.join()
  const sender = await client.acquire('sender')
  const trackLoss = (): void => void counts.lostTerms++
  subscribe(diagnosticChannelName('lost'), trackLoss)

  async function send(names: readonly string[]): Promise<void> {
    for (let from = 0; from < names.length; from += perSend) {
      await sender.send(names.slice(from, from + perSend).map((name) => bank.fleet.message(name, { amount: 1 })))
    }
  }

  /** Each account gets one message at a time. */
  async function rateFor(ms: number, stuck: number): Promise<number> {
    const names = Array.from({ length: shrunk(bench, accounts) }, (_, index) => accountName(index))
    const before = { at: performance.now(), sent: counts.sent }
    do {
      await send(names)
      counts.sent += names.length
      await untilCounted(
        () => counts.credits,
        counts.sent,
        () => pendingOf(bank) === stuck,
      )
    } while (performance.now() - before.at < shrunk(bench, ms))
    return ((counts.sent - before.sent) / (performance.now() - before.at)) * 1_000
  }

  await rateFor(warmUpMs, 0)
  const badNames = Object.entries(bad).flatMap(([kind, count]) =>
    Array.from({ length: shrunk(bench, count) }, (_, index) => `${kind}-${index}`),
  )
  await send(badNames)
  await untilCounted(() => tried.size, badNames.length)
  const rate = await rateFor(timedMs, badNames.length)
  unsubscribe(diagnosticChannelName('lost'), trackLoss)
  check('The sum of the money', sumOf([...(await storedBalances(bank)).values()]), counts.sent)
  return { rate, lostTerms: counts.lostTerms }
}

const cases: Readonly<Record<string, BadEntities>> = {
  'mandate, no bad entity': { throws: 0, hangs: 0, refused: 0 },
  'mandate, 20,000 throw, 2,000 hang, 1 is refused': { throws: 20_000, hangs: 2_000, refused: 1 },
}

function rowsOf(sampleOf: (figures: Figures) => number): readonly Subject[] {
  return Object.entries(cases).map(([name, bad]) =>
    rowOf(name, { name, run: (bench) => run(bench, bad) }, (figures) => [sampleOf(figures)]),
  )
}

export const badEntityMeasures: readonly Measure[] = [
  {
    name: 'message-beside-bad',
    title: 'Good messages to 10,000 accounts that one member receives, beside entities whose messages never succeed',
    unit: 'messages/s',
    better: 'higher',
    rounds: 1,
    subjects: rowsOf(({ rate }) => rate),
  },
  {
    name: 'message-beside-bad-terms',
    partOf: 'message-beside-bad',
    title: 'The leases that the member loses in message-beside-bad',
    unit: 'terms',
    better: 'lower',
    rounds: 1,
    subjects: rowsOf(({ lostTerms }) => lostTerms),
  },
]
