/** The processes of `programs/replica.ts` in one deploy, on this build or on that of a release. */
import { expect, onTestFinished } from 'vitest'
import { Child, type ChildEvent } from '../../support/child.js'
import { eventually } from '../../support/eventually.js'
import { tell } from '../../support/form.js'
import type { Task } from './programs/replica.js'
import { type Build, expectLibrary, pathIn } from './service.js'

export const replicaProgram = 'test/system/interop/programs/replica.js'

const distinct = (events: readonly ChildEvent[], field: string): number => new Set(events.map((one) => one[field])).size

export class Replicas {
  /** Also those that have ended. */
  readonly all: Child[] = []
  readonly #task: Omit<Task, 'isMember'>
  /** The processes that run, and that do more than call. */
  readonly #members = new Set<Child>()
  /** How many events of each process `report` has covered. */
  readonly #told = new Map<Child, number>()

  constructor(task: Omit<Task, 'isMember'>) {
    this.#task = task
  }

  /** Resolves when one call of the process has ended. */
  async start(build: Build, isMember: boolean = true): Promise<Child> {
    const task: Task = { ...this.#task, isMember }
    const child = Child.start(pathIn(build, replicaProgram), { arguments: [JSON.stringify(task)] })
    onTestFinished(async () => void (await child.kill()))
    this.all.push(child)
    if (isMember) this.#members.add(child)
    await expectLibrary(child, build)
    await child.nextWhere(({ event }) => event === 'returned' || event === 'failed', 'outcome of a call')
    return child
  }

  async stop(child: Child): Promise<void> {
    this.#members.delete(child)
    expect(await child.kill('SIGTERM'), child.stderr).toEqual({ code: 0, signal: null })
    expect(this.#failures()).toEqual([])
  }

  async kill(child: Child): Promise<void> {
    this.#members.delete(child)
    await child.kill('SIGKILL')
  }

  /**
   * Resolves when all work has been done anew by the members that run now: the role, the job and each shard. Each
   * process has a result of every counter and from every member, and each member has a message from every member.
   */
  async untilServed(outsider: Child): Promise<void> {
    const members = [...this.#members]
    const marks = new Map([outsider, ...members].map((child) => [child, child.events.length]))
    const since = (child: Child, name: string): ChildEvent[] =>
      child.events.slice(marks.get(child)).filter(({ event }) => event === name)
    const ofMembers = (name: string): ChildEvent[] => members.flatMap((member) => since(member, name))
    const isMember = (pid: unknown): boolean => members.some((member) => member.pid === pid)

    const progress = (): object => ({
      role: ofMembers('counted').length > 0,
      job: ofMembers('ran').length > 0,
      shards: distinct(ofMembers('copied'), 'shard'),
      calls: [...marks.keys()].map((caller) => {
        const results = since(caller, 'returned').filter(({ owner }) => isMember(owner))
        return { entities: distinct(results, 'entity'), owners: distinct(results, 'owner') }
      }),
      senders: members.map((member) => {
        const received = since(member, 'received').filter(({ sender }) => isMember(sender))
        return distinct(received, 'sender')
      }),
    })
    const wanted = {
      role: true,
      job: true,
      shards: this.#task.shards,
      calls: [...marks.keys()].map(() => ({ entities: this.#task.entities.length, owners: members.length })),
      senders: members.map(() => members.length),
    }
    await eventually(() => this.#failures().length > 0 || expect(progress()).toEqual(wanted))
    expect(this.#failures()).toEqual([])
  }

  /** Reports the calls that have ended since the last report. */
  report(phase: string): void {
    const events = this.all.flatMap((child) => child.events.slice(this.#told.get(child)))
    for (const child of this.all) this.#told.set(child, child.events.length)
    const calls = events.filter(({ event }) => event === 'returned')
    const slowestMs = calls.reduce((most, { ms }) => Math.max(most, Number(ms)), 0)
    tell(`${phase}: the slowest of ${calls.length} calls took ${slowestMs} ms`)
  }

  #failures(): readonly object[] {
    return this.all.flatMap(({ events }) => events.filter(({ event }) => event === 'failed'))
  }
}
