/** Three replicas whose clocks are 90 s apart have a job each second, while their leader is killed, stopped and woken. The raw logs are judged. */
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { decodeNotesKey } from '../../src/format/notes/key.js'
import type { RunRow } from '../../src/format/notes/rows.js'
import { decodeRunRow } from '../../src/format/notes/rows.js'
import { notesPartitions } from '../../src/format/notes/topic.js'
import { Child } from '../support/child.js'
import { describeUnless } from '../support/describe-unless.js'
import { percentile, rounds, tell } from '../support/form.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { readCommittedLog } from '../support/raw-log.js'
import { missingServer, redis, startServer } from '../support/servers.js'
import { makeTopics } from '../support/topics.js'
import type { Execution, ReplicaSettings, Way } from './programs/replica.js'

const ways: Record<Way, string> = {
  skip: "schedule, interrupted: 'skip'",
  run: "schedule, interrupted: 'run'",
  mutex: 'node-cron, a Redis lock around the job',
  key: 'node-cron, a Redis key for each due time',
}

/** The verdict needs every row. With the library's settings, compaction begins after ten minutes. */
const keptWhole = [
  { name: 'cleanup.policy', value: 'compact' },
  { name: 'message.timestamp.type', value: 'LogAppendTime' },
  { name: 'min.compaction.lag.ms', value: '3600000' },
]

describeWithKafka('a job each second on three replicas', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  describeUnless(missingServer(redis), 'beside node-cron behind Redis', () => {
    test('no ended run is repeated, and the log accounts for each due time', { timeout: 900_000 }, async () => {
      const brokers = [...cluster().bootstrap]
      const name = freshName('jobs')
      const server = await startServer(redis)
      onTestFinished(() => server.stop())
      await makeTopics(brokers, [
        { topic: `${name}-executions`, numPartitions: 1 },
        { topic: `${name}_notes`, numPartitions: notesPartitions, configEntries: keptWhole },
      ])
      await harass({ brokers, redis: server.address, name, leaseMs: 3_000 })

      const lines = new Set((await readCommittedLog(brokers, `${name}-executions`)).map(({ value }) => String(value)))
      const executions = [...lines].map((line) => JSON.parse(line) as Execution)
      const of = (way: string) => executions.filter((one) => one.way === way)
      for (const [way, title] of Object.entries(ways)) tell(`${title}: ${summary(of(way))}`)
      const log = await readCommittedLog(brokers, `${name}_notes`)
      for (const way of ['skip', 'run'] as const) {
        const rows = log.flatMap(({ key: bytes, value, outcome }) => {
          const key = bytes && decodeNotesKey(bytes)
          const isRun = outcome === 'committed' && key?.kind === 'run' && key.role === `${name}-${way}`
          return isRun && value !== null && value.length > 0 ? [decodeRunRow(value)] : []
        })
        judge(way, rows, of(way))
      }
    })
  })
})

/** Kills and stops a leader in turn, each during its job and between two jobs. */
async function harass(settings: Omit<ReplicaSettings, 'clockOffsetMs'>): Promise<void> {
  const start = (index: number): Child =>
    Child.start('test/jobs/programs/replica.js', {
      arguments: [JSON.stringify({ ...settings, clockOffsetMs: (index - 1) * 90_000 })],
    })
  const replicas = [0, 1, 2].map(start)
  const nextRunner = (way: Way, afterMs: number): Promise<Child> => {
    const from = Date.now() + afterMs
    return Promise.any(
      replicas.map((child) =>
        child.nextWhere((ran) => ran.way === way && Number(ran.at) > from, 'run').then(() => child),
      ),
    )
  }
  try {
    await Promise.all([nextRunner('skip', 0), nextRunner('run', 0)])
    let faults = 0
    for (const end = Date.now() + rounds(0, 600_000); faults < 2 || Date.now() < end; faults++) {
      const way = faults % 8 < 4 ? 'run' : 'skip'
      const leader = await nextRunner(way, rounds(1_000, 10_000))
      if (faults % 4 >= 2) await delay(500)
      if (faults % 2 === 0) {
        await leader.kill()
        const index = replicas.indexOf(leader)
        replicas[index] = start(index)
      } else leader.stop()
      await nextRunner(way, 100)
      if (faults % 2 === 1) leader.continue()
    }
    await Promise.all([nextRunner('skip', 1_000), nextRunner('run', 1_000)])
    tell(`${faults} faults`)
  } finally {
    await Promise.all(replicas.map((child) => child.kill()))
  }
}

function summary(executions: readonly Execution[]): string {
  const times = executions.map(({ dueAt }) => dueAt).sort((a, b) => a - b)
  if (times.length === 0) return 'no run'
  const span = (Math.max(...times) - Math.min(...times)) / 1_000 + 1
  const doubled = new Set(times.filter((at, index) => at === times[index - 1])).size
  const delays = executions.map(({ at, dueAt }) => at - dueAt)
  const spread = [0, 0.5, 0.99].map((share) => percentile(delays, share)).join(' / ')
  return `${span} due times, ${doubled} begun more than once, ${span - new Set(times).size} missing; delay min / median / p99 ${spread} ms`
}

function judge(way: 'skip' | 'run', rows: readonly RunRow[], executions: readonly Execution[]): void {
  const nameOf = ({ dueAt, attempt }: RunRow | Execution): string => `${dueAt}/${attempt}`
  const executed = executions.map(nameOf)
  const named = (outcome: string) => rows.filter((row) => row.outcome === outcome).map(nameOf)
  expect(executed).toEqual([...new Set(executed)])
  expect(named('running')).toEqual(expect.arrayContaining(executed))
  expect(executed).toEqual(expect.arrayContaining(named('done')))
  // A run by the fast clock would be 90 s early.
  expect(executions.filter(({ at, dueAt }) => at < dueAt - 5_000)).toEqual([])

  const runs = [...new Map(rows.map((row) => [row.number, row])).values()]
  const leftOut = { 'no-leader': 0, overlap: 0, late: 0, paused: 0, longest: 0 }
  for (const [index, run] of runs.entries()) {
    const before = runs[index - 1]
    if (before === undefined) continue
    const isRepeat = before.outcome === 'interrupted' && way === 'run'
    const dueAt = isRepeat ? before.dueAt : (before.lastDueAt ?? before.dueAt) + 1_000
    expect(run).toMatchObject({ dueAt, attempt: isRepeat ? before.attempt + 1 : 1 })
    if (run.lastDueAt === undefined || run.reason === undefined) continue
    const count = (run.lastDueAt - run.dueAt) / 1_000 + 1
    leftOut[run.reason] += count
    leftOut.longest = Math.max(leftOut.longest, count)
    if (run.reason === 'no-leader') expect(run.term > before.term || before.attempt > 1).toBe(true)
  }
  const terms = new Set(runs.map(({ term }) => term)).size
  tell(`${ways[way]}: ${terms} terms, ${named('interrupted').length} runs cut off, left out ${JSON.stringify(leftOut)}`)
}
