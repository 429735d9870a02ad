/** The rate of transfers from a topic, beside PostgreSQL and Kafka Streams. */
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { largeAccount, newAccount } from '../durable/accounts.js'
import type { Bench, Measure, Subject } from '../measure.js'
import { oncePerRun, wasDone } from '../once-per-run.js'
import { freshName } from '../place.js'
import { compileWithStreams } from '../streams-program.js'
import { missingJava } from '../writes.js'
import { type Cost, type Feed, type Ledger, withFeed } from './feed.js'
import { inPostgresql } from './postgresql.js'
import { inMandate, type Variant } from './transfer-fleet.js'

/** The row of a cost has the rounds of the row of the rate, if that ran before it. */
function mandateRows(name: string, variant: Variant): Record<'rate' | Cost, Subject> {
  const row = (open: Subject['open']): Subject => ({
    name,
    usesLibrary: true,
    isOptional: variant !== service,
    missing: missingJava,
    open,
  })
  const start = (bench: Bench) => withFeed(bench, (feed) => inMandate(bench, feed, variant))
  const keyOf = ({ library, series }: Bench): string => `transfers ${name} ${library} ${series}`
  const rowOf = (cost: Cost): Subject =>
    row(async (bench) => {
      if (wasDone(bench, keyOf(bench))) {
        const samples = await oncePerRun<Record<Cost, number>[]>(bench, keyOf(bench), async () => [])
        return { round: async () => samples.splice(0).map((one) => one[cost]), close: async () => {} }
      }
      const { round, close, costs } = await start(bench)
      return { round: () => round().then(() => costs.slice(-1).map((one) => one[cost])), close }
    })
  return {
    rate: row(async (bench) => {
      const { round, close, costs } = await start(bench)
      const share = async () => void (await oncePerRun(bench, keyOf(bench), async () => costs))
      return { round, close: () => close().then(share) }
    }),
    cpuUs: rowOf('cpuUs'),
    kB: rowOf('kB'),
  }
}

const service: Variant = { isService: true, members: 1, state: largeAccount }
const serviceRow = 'mandate, a service: async receive, metrics on'

const mandate = [
  mandateRows(serviceRow, service),
  mandateRows('mandate, that service with fleet.feed in place of its loop', { ...service, usesFeed: true }),
  mandateRows('mandate, ten members of that service', { ...service, members: 10 }),
  mandateRows('mandate, synchronous, no metrics', { ...service, isService: false }),
  mandateRows('mandate, plain: synchronous, no metrics, 200 bytes', {
    ...service,
    isService: false,
    state: newAccount(),
  }),
]

async function inStreams(bench: Bench, feed: Feed): Promise<Ledger> {
  const start = await compileWithStreams(bench, 'messages/StreamsTransfers')
  const folder = mkdtempSync(join(bench.shared, 'state-'))
  const setup = { ...feed, bootstrap: bench.brokers.join(), application: freshName(), folder, state: largeAccount }
  const child = start(setup)
  await child.ask({ credited: 0 })
  return {
    opening: 0,
    credited: (count) => child.ask({ credited: count }),
    balances: async () => new Map(Object.entries((await child.ask({})).value as Record<string, number>)),
    close: () => child.kill(),
  }
}

export const transferMeasure: Measure = {
  name: 'message-transfers',
  title: 'Transfers from a topic among 100,000 stored accounts of 1 kB, until their credits are committed',
  unit: 'transfers/s',
  better: 'higher',
  rounds: 3,
  subjects: [
    ...mandate.map(({ rate }) => rate),
    ...inPostgresql.map((row) => ({ ...row, isOptional: !row.name.includes('function') })),
    {
      isOptional: true,
      name: 'Kafka Streams, exactly_once_v2, RocksDB',
      missing: missingJava,
      open: (bench) => withFeed(bench, (feed) => inStreams(bench, feed)),
    },
  ],
}

export const transferCpuMeasure: Measure = {
  name: 'message-transfers-cpu',
  title: 'The CPU time of all members for a transfer of message-transfers',
  unit: 'µs',
  better: 'lower',
  rounds: 3,
  subjects: mandate.map(({ cpuUs }) => cpuUs),
}

export const transferBytesMeasure: Measure = {
  ...transferCpuMeasure,
  name: 'message-transfers-bytes',
  title: 'The allocations of all members for a transfer of message-transfers',
  unit: 'kB',
  subjects: mandate.map(({ kB }) => kB),
}

export const transferTimeMeasure: Measure = {
  name: 'message-transfer-time',
  title: 'From the commit of a single transfer to the topic, through its debit, until its credit is committed',
  unit: 'ms',
  better: 'lower',
  rounds: 2,
  subjects: [
    {
      name: serviceRow,
      missing: missingJava,
      open: (bench) => withFeed(bench, (feed) => inMandate(bench, feed, service), 'ms'),
    },
    {
      name: 'Kafka Streams, exactly_once_v2, RocksDB',
      missing: missingJava,
      open: (bench) => withFeed(bench, (feed) => inStreams(bench, feed), 'ms'),
    },
  ],
}
