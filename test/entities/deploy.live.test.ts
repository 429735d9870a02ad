/** Real processes with the default options. Each counter counts the calls of each caller, so a lost or doubled call shows. */
import { expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { partitionOf } from '../../src/fleet/log/partitions.js'
import type { EntityName } from '../../src/format/fleet/names.js'
import { CoordinationClient } from '../../src/index.js'
import { Child } from '../support/child.js'
import { eventually } from '../support/eventually.js'
import { tell } from '../support/form.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { lastRelease } from '../system/interop/older-build.js'
import { type Build, pathIn, prepareServices } from '../system/interop/service.js'
import type { Task } from './programs/counting.js'

const program = 'test/entities/programs/counting.js'
const defaultPartitions = 32
const names = Array.from({ length: 1_000 }, (_, index) => `counter-${index}`)
const partitions = names.map((name) => partitionOf(name as EntityName, defaultPartitions))
const firstOfEach = new Set(partitions.map((partition) => partitions.indexOf(partition)))
/** Some counters share a partition. Each partition has one, because a member's fair share could else consist of empty ones. */
const entities = names.filter((_, index) => index < 24 || firstOfEach.has(index))

class Processes {
  readonly all: Child[] = []
  readonly #task: Pick<Task, 'brokers' | 'fleet'>
  readonly #told = new Map<Child, number>()

  constructor(task: Pick<Task, 'brokers' | 'fleet'>) {
    this.#task = task
  }

  async start(isMember: boolean, build: Build = 'current'): Promise<Child> {
    const task: Task = { ...this.#task, entities, isMember }
    const child = Child.start(pathIn(build, program), { arguments: [JSON.stringify(task)] })
    onTestFinished(async () => void (await child.kill()))
    this.all.push(child)
    await child.nextWhere(() => true, 'outcome of a call')
    return child
  }

  async stop(child: Child): Promise<void> {
    expect(await child.kill('SIGTERM'), child.stderr).toEqual({ code: 0, signal: null })
    expect(this.#failures()).toEqual([])
  }

  /** Resolves when each process has a new result of every counter from these members, and one from each of them. */
  async untilServed(outsider: Child, members: readonly Child[]): Promise<void> {
    const marks = [outsider, ...members].map(({ events }) => ({ events, from: events.length }))
    const servedIn = ({ events, from }: (typeof marks)[number]): object => {
      const results = events.slice(from).filter(({ owner }) => members.some(({ pid }) => pid === owner))
      const distinct = (field: string): number => new Set(results.map((result) => result[field])).size
      return { entities: distinct('entity'), owners: distinct('owner') }
    }
    const wanted = marks.map(() => ({ entities: entities.length, owners: members.length }))
    await eventually(() => this.#failures().length > 0 || expect(marks.map(servedIn)).toEqual(wanted))
    expect(this.#failures()).toEqual([])
  }

  /** Reports the calls that have ended since the last report. */
  report(phase: string): void {
    const calls = this.all.flatMap((child) => child.events.slice(this.#told.get(child)))
    for (const child of this.all) this.#told.set(child, child.events.length)
    const slowestMs = calls.reduce((most, { ms }) => Math.max(most, Number(ms)), 0)
    tell(`${phase}: the slowest of ${calls.length} calls took ${slowestMs} ms`)
  }

  #failures(): readonly object[] {
    return this.all.flatMap(({ events }) => events.filter(({ event }) => event === 'failed'))
  }
}

describeWithKafka('calls without pause', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test('none fails in an upgrade, a rolling deploy, a kill -9 or a rollback, and each takes effect once', async () => {
    await prepareServices(lastRelease, program)
    const [brokers, fleet] = [cluster().bootstrap.join(), freshName('counters')]
    const processes = new Processes({ brokers, fleet })
    const released = await processes.start(true, lastRelease)
    const outsider = await processes.start(false)
    await processes.untilServed(outsider, [released])
    processes.report('start')

    const [first, second] = await Promise.all([processes.start(true), processes.start(true)])
    await processes.untilServed(outsider, [released, first, second])
    await processes.stop(released)
    await processes.untilServed(outsider, [first, second])
    processes.report(`upgrade from ${lastRelease.version}`)

    const killed = await processes.start(true)
    await processes.stop(first)
    const survivor = await processes.start(true)
    await processes.stop(second)
    await processes.untilServed(outsider, [killed, survivor])
    processes.report('rolling deploy')

    await killed.kill('SIGKILL')
    await processes.untilServed(outsider, [survivor])
    processes.report('kill -9')

    const returned = await processes.start(true, lastRelease)
    await processes.stop(survivor)
    await processes.untilServed(outsider, [returned])
    processes.report(`rollback to ${lastRelease.version}`)
    await processes.stop(outsider)
    await processes.stop(returned)

    await using client = new CoordinationClient({ kafka: { brokers } })
    const stored = new Map<string, unknown>()
    for await (const { name, state } of new Fleet({ client, name: fleet }).stored()) stored.set(name, state)
    for (const caller of processes.all) {
      for (const entity of entities) {
        const counts = caller.events.filter((event) => event.entity === entity).map(({ count }) => count)
        expect(counts).toEqual(counts.map((_, index) => index + 1))
        // The killed process has not learnt the outcome of its last call.
        const unreported = Object(stored.get(entity))[caller.pid] - counts.length
        expect(caller === killed ? [0, 1] : [0]).toContain(unreported)
      }
    }
  })
})
