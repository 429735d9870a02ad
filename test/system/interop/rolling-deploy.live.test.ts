/**
 * This build replaces the replicas of the last release one at a time, under steady load and with the default leases.
 * A crash and a rollback follow. The judge then counts each effect in what Kafka has committed.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { Partitioners } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { partitionOf } from '../../../src/fleet/log/partitions.js'
import type { EntityName } from '../../../src/format/fleet/names.js'
import { CoordinationClient, type PastRun } from '../../../src/index.js'
import type { Child } from '../../support/child.js'
import { eventually } from '../../support/eventually.js'
import { tell } from '../../support/form.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { committedRecords, guardedTopic, valuesOf } from '../../support/live-member.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { lastRelease } from './older-build.js'
import type { CounterState, Effect } from './programs/replica.js'
import { Replicas, replicaProgram } from './replicas.js'
import { type Build, prepareServices } from './service.js'

const shards = 6
const jobPeriodMs = 2_000
const defaultPartitions = 32
const names = Array.from({ length: 1_000 }, (_, index) => `counter-${index}`)
const partitions = names.map((name) => partitionOf(name as EntityName, defaultPartitions))
const firstOfEach = new Set(partitions.map((partition) => partitions.indexOf(partition)))
/** Some counters share a partition. Each partition has one, because a member's fair share could else consist of empty ones. */
const entities = names.filter((_, index) => index < 24 || firstOfEach.has(index))

function range(first: number, last: number, step: number = 1): number[] {
  return Array.from({ length: (last - first) / step + 1 }, (_, index) => first + index * step)
}

/** Repeats `step` until the returned function is called. That function rejects if a step has failed. */
function repeat(pauseMs: number, step: () => Promise<unknown>): () => Promise<void> {
  let isOver = false
  const loop = (async () => {
    for (; !isOver; await delay(pauseMs)) await step()
  })()
  loop.catch(() => undefined)
  const end = (): Promise<void> => {
    isOver = true
    return loop
  }
  onTestFinished(end)
  return end
}

/** Soft, so that one run shows all kinds of work that have failed. */
function expectEachOnce(what: string, found: readonly unknown[], wanted: readonly unknown[]): void {
  const counts = new Map<string, number>()
  for (const id of wanted.map(String)) counts.set(id, (counts.get(id) ?? 0) - 1)
  for (const id of found.map(String)) counts.set(id, (counts.get(id) ?? 0) + 1)
  const idsWith = (sign: number): string[] => [...counts].filter(([, n]) => Math.sign(n) === sign).map(([id]) => id)
  const [lost, surplus] = [idsWith(-1), idsWith(1)]
  const examples = { lost: lost.slice(0, 10), surplus: surplus.slice(0, 10) }
  expect.soft(examples, `${what}: ${lost.length} lost, ${surplus.length} surplus`).toEqual({ lost: [], surplus: [] })
}

/** Each due time has one run that is done, with one effect, unless the job's history says why it was skipped. */
function judgeJob(runs: readonly PastRun[], effects: readonly string[]): void {
  const done = runs.filter(({ outcome }) => outcome === 'done').map(({ dueAt }) => dueAt)
  const [first, last] = [Math.min(...runs.map(({ dueAt }) => dueAt)), Math.max(...done)]
  const skipped = runs
    .filter(({ outcome, reason, dueAt }) => outcome === 'skipped' && reason !== undefined && dueAt < last)
    .flatMap(({ dueAt, lastDueAt = dueAt }) => range(dueAt, lastDueAt, jobPeriodMs))
  expectEachOnce('due times of the job', [...done, ...skipped], range(first, last, jobPeriodMs))
  // No replica is left to retry the run that the last shutdown has interrupted.
  const settled = effects.filter((dueAt) => Number(dueAt) <= last)
  expectEachOnce('effects of the job', settled, done)
  const retries = runs.filter(({ attempt }) => attempt > 1).length
  tell(`job: ${done.length} due times ran, ${retries} in a retry, and ${skipped.length} were skipped`)
}

/** Each counter counts the calls of each caller, so a lost or doubled call shows in the next result. */
function judgeCalls(callers: readonly Child[], killed: Child, stored: ReadonlyMap<string, CounterState>): void {
  for (const caller of callers) {
    const miscounted = entities.filter((entity) => {
      const counts = caller.events.filter((event) => event.entity === entity).map(({ count }) => count)
      const unreported = (stored.get(entity)?.calls[caller.pid] ?? 0) - counts.length
      // The killed process has not learnt the outcome of its last call.
      const isStored = (caller === killed ? [0, 1] : [0]).includes(unreported)
      return !isStored || counts.some((count, index) => count !== index + 1)
    })
    expect.soft(miscounted, `counters with a lost or doubled call of process ${caller.pid}`).toEqual([])
  }
}

describeWithKafka(`a rolling deploy from ${lastRelease.version}`, { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test('loses and doubles nothing of roles, jobs, shards, calls and messages, and no call fails', async () => {
    await prepareServices(lastRelease, replicaProgram)
    const { bootstrap } = cluster()
    const [brokers, name] = [bootstrap.join(), freshName('deploy')]
    const [input, output] = await Promise.all([guardedTopic(bootstrap, shards), guardedTopic(bootstrap)])
    const replicas = new Replicas({ brokers, name, input, shards, output, entities, jobPeriodMs })
    await using client = new CoordinationClient({ kafka: { brokers } })

    const producer = kafkaAt(bootstrap).producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    onTestFinished(() => producer.disconnect())
    let rounds = 0
    const endInput = repeat(50, () => {
      rounds += 1
      const messages = range(0, shards - 1).map((partition) => ({ partition, value: `${partition} ${rounds}` }))
      return producer.send({ topic: input, messages })
    })

    const oldOne = await replicas.start(lastRelease)
    // The job's history keeps only its last runs.
    const runs = new Map<string, PastRun>()
    const readRuns = async (): Promise<void> => {
      for (const run of await client.runs(`${name}-job`))
        if (run.outcome !== 'due') runs.set(`${run.dueAt} ${run.attempt}`, run)
    }
    const endReadingRuns = repeat(jobPeriodMs, readRuns)
    const [oldTwo, outsider] = await Promise.all([replicas.start(lastRelease), replicas.start('current', false)])
    await replicas.untilServed(outsider)
    replicas.report('start')

    /** The successor works beside all others before the replica stops. */
    async function replace(replica: Child, build: Build): Promise<Child> {
      const successor = await replicas.start(build)
      await replicas.untilServed(outsider)
      await replicas.stop(replica)
      await replicas.untilServed(outsider)
      return successor
    }

    const newOne = await replace(oldOne, 'current')
    const killed = await replace(oldTwo, 'current')
    replicas.report(`upgrade from ${lastRelease.version}`)
    const survivor = await replace(newOne, 'current')
    replicas.report('deploy of this build')
    await replicas.kill(killed)
    await replicas.untilServed(outsider)
    replicas.report('kill -9')
    const returned = await replace(survivor, lastRelease)
    replicas.report(`rollback to ${lastRelease.version}`)

    await replicas.stop(outsider)
    process.kill(returned.pid, 'SIGUSR2')
    await Promise.all([returned.next('quiet'), endInput()])
    const inputs = valuesOf(await readCommittedLog(bootstrap, input))
    expect(inputs.length).toBeGreaterThanOrEqual(rounds * shards)
    const counters = new Fleet({ client, name: `${name}-counters` })
    const readStates = async (): Promise<Map<string, CounterState>> => {
      const states = new Map<string, CounterState>()
      for await (const stored of counters.stored()) states.set(stored.name, stored.state as CounterState)
      return states
    }
    const readEffects = async (): Promise<(kind: Effect['kind']) => string[]> => {
      const all = valuesOf(await committedRecords(bootstrap, output)).map((value): Effect => JSON.parse(value))
      return (kind) => all.filter((effect) => effect.kind === kind).map(({ id }) => id)
    }
    const sent = [...(await readStates())].flatMap(([from, state]) => range(1, state.sent).map((n) => `${from} ${n}`))
    await eventually(async () => {
      const idsOf = await readEffects()
      // A retry of the test's producer can store a value twice, and each stored record gets a copy.
      expect(idsOf('shard').length, 'copied records').toBeGreaterThanOrEqual(inputs.length)
      expect(new Set(idsOf('message')).size, 'received messages').toBeGreaterThanOrEqual(sent.length)
    })
    await replicas.stop(returned)
    await endReadingRuns()
    await readRuns()

    const [idsOf, states] = await Promise.all([readEffects(), readStates()])
    const checkpoint = Number((await client.describe(`${name}-role`, { notes: true })).note?.text)
    const sequence = idsOf('role').map(Number)
    expectEachOnce('the sequence of the role', sequence, range(1, checkpoint))
    expect
      .soft(
        sequence.findIndex((number, index) => number !== index + 1),
        'the first number out of order',
      )
      .toBe(-1)
    judgeJob([...runs.values()], idsOf('job'))
    expectEachOnce("records of the shards' input", idsOf('shard'), inputs)
    judgeCalls(replicas.all, killed, states)
    expectEachOnce('messages', idsOf('message'), sent)
    const received = [...states.values()].reduce((sum, state) => sum + state.received, 0)
    expect.soft(received, "messages in the receivers' states").toBe(sent.length)
    tell(`counted: ${checkpoint} checkpoints, ${inputs.length} records, and ${sent.length} calls with a message each`)
  })
})
