/** How long `mandate fleet export` and `import` take, beside a plain read and plain writes of the same entities. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { Fleet } from '../../../src/fleet/index.js'
import { clientOf } from '../fleet/stage.js'
import type { Bench, Measure, Subject } from '../measure.js'
import { oncePerRun } from '../once-per-run.js'
import { freshName } from '../place.js'
import { accountName, check, type DurableStage, defaultStage, newAccount, shrunk, stateTopicOf } from './accounts.js'

const million = 1_000_000
const perSend = 5_000
const value = JSON.stringify(newAccount())

async function secondsOf(work: () => Promise<unknown>): Promise<readonly number[]> {
  const startedAt = performance.now()
  await work()
  return [(performance.now() - startedAt) / 1_000]
}

/** Makes the state topic, and writes the accounts with one fenced write at a time. */
async function writeAccounts(stage: DurableStage, accounts: number): Promise<void> {
  await using client = clientOf(stage, freshName())
  await client.prepareTopic({ durable: [stage.fleet], placement: 'partition' })
  const writer = await client.acquire(freshName())
  for (let from = 0; from < accounts; from += perSend) {
    const length = Math.min(perSend, accounts - from)
    const messages = Array.from({ length }, (_, index) => ({ key: accountName(from + index), value }))
    await writer.send({ topic: stateTopicOf(stage), messages })
  }
}

/** Runs the command line with `file` as its standard input or output. Resolves with what it prints. */
async function mandate(bench: Bench, stage: DurableStage, verb: 'export' | 'import', file: string): Promise<string> {
  const words = ['fleet', verb, stage.fleet, '--brokers', stage.brokers.join(), '--topic', stage.coordinationTopic]
  const descriptor = openSync(file, verb === 'export' ? 'w' : 'r')
  const child = spawn(process.execPath, [join(bench.library, 'dist', 'cli', 'main.js'), ...words], {
    stdio: verb === 'export' ? ['ignore', descriptor, 'inherit'] : [descriptor, 'pipe', 'inherit'],
  })
  closeSync(descriptor)
  const [printed, [code]] = await Promise.all([child.stdout ? text(child.stdout) : '', once(child, 'close')])
  check(`The exit code of the ${verb}`, code, 0)
  return printed
}

/** The first subject of a run that asks fills the fleet and exports it. */
function source(bench: Bench, accounts: number): Promise<{ readonly stage: DurableStage; readonly file: string }> {
  return oncePerRun(bench, `backup of ${accounts}`, async () => {
    const stage = await defaultStage(bench, 'partition')
    const file = join(bench.shared, `backup-${accounts}.ndjson`)
    await writeAccounts(stage, accounts)
    await mandate(bench, stage, 'export', file)
    return { stage, file }
  })
}

type Round = (bench: Bench, from: Awaited<ReturnType<typeof source>>, accounts: number) => Promise<readonly number[]>

function row(name: string, size: number, round: Round): Subject {
  return {
    name,
    async open(bench) {
      const accounts = shrunk(bench, size)
      const from = await source(bench, accounts)
      return { round: () => round(bench, from, accounts), close: async () => undefined }
    },
  }
}

const listing: Round = (_, { stage }, accounts) =>
  secondsOf(async () => {
    await using client = clientOf(stage, freshName())
    let count = 0
    for await (const _ of new Fleet({ client, name: stage.fleet }).stored()) count += 1
    check('The number of listed entities', count, accounts)
  })

const exporting: Round = (bench, { stage, file }) => secondsOf(() => mandate(bench, stage, 'export', `${file}.again`))

const writing: Round = (_, { stage }, accounts) =>
  secondsOf(() => writeAccounts({ ...stage, fleet: freshName() }, accounts))

const importing: Round = (bench, { stage, file }, accounts) =>
  secondsOf(async () => {
    const printed = await mandate(bench, { ...stage, fleet: freshName() }, 'import', file)
    check('The number of imported entities', JSON.parse(printed).entities, accounts)
  })

const inSeconds = { unit: 's', better: 'lower', rounds: 3 } as const

export const backupMeasures: readonly Measure[] = [
  {
    name: 'durable-export',
    title: 'Reading a million entities of 200 bytes in 32 partitions',
    ...inSeconds,
    subjects: [row('fleet.stored', million, listing), row('mandate fleet export', million, exporting)],
  },
  {
    name: 'durable-import',
    title: 'Writing entities of 200 bytes to a new state topic of 32 partitions',
    ...inSeconds,
    subjects: [
      row('fenced writes of 5,000 records, 1,000,000 entities', million, writing),
      row('mandate fleet import, 1,000,000 entities', million, importing),
      row('mandate fleet import, 100,000 entities', million / 10, importing),
    ],
  },
]
