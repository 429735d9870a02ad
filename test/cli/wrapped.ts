/** Starts `mandate run` with a wrapper script, whose workers are those of `programs/wrapped.py`. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { onTestFinished } from 'vitest'
import { passes } from '../../src/base/passes.js'
import { processTable } from '../../src/cli/run/process-table.js'
import { Child, type ChildEvent } from '../support/child.js'
import { eventually } from '../support/eventually.js'
import { projectPath } from '../support/project-root.js'
import { isAlive, program } from './mandate.js'

/** The interpreter itself, because a version manager's `python3` is one more wrapper script. */
export const python: string = execFileSync('python3', ['-c', 'import sys; print(sys.executable, end="")'], {
  encoding: 'utf8',
})

/** A script starts a worker by `$WORKER NAME`. */
export const workerEnvironment: Readonly<Record<string, string>> = {
  WORKER: `${python} -S ${projectPath('test/cli/programs/wrapped.py')}`,
  KAFKA_BROKERS: '',
  KAFKA_BOOTSTRAP_SERVERS: '',
}

export interface WrappedOptions {
  readonly flags?: readonly string[]
  readonly shell?: string
  /** Words before `node`, such as those of `unshare`. */
  readonly before?: readonly string[]
  /** The program of `mandate`. Default: that of this build. */
  readonly main?: string
}

/** `mandate` leads a session and a process group of its own, as in a terminal. The end of the test kills what is left. */
export function startWrapped(
  brokers: readonly string[],
  role: string,
  script: string,
  { flags = [], shell = 'sh', before = [], main = program }: WrappedOptions = {},
): Child {
  const own = [process.execPath, main, 'run', role, '-b', brokers.join(), ...flags]
  const run = Child.run('mandate run', 'setsid', [...before, ...own, '--', shell, '-c', script], workerEnvironment)
  onTestFinished(() => {
    if (isAlive(run.pid)) passes(() => process.kill(-run.pid, 'SIGKILL'))
    const done = new Set(run.events.filter(({ event }) => event === 'done').map(({ pid }) => pid))
    // The pids of a namespace name other processes here.
    if (before.includes('--pid')) return
    for (const { event, pid } of run.events) {
      if (event === 'started' && !done.has(pid) && isAlive(pid)) passes(() => process.kill(Number(pid), 'SIGKILL'))
    }
  })
  return run
}

export function nextOf(run: Child, name: string, event: string): Promise<ChildEvent> {
  return run.nextWhere((one) => one.name === name && one.event === event, `"${event}" of ${name}`)
}

/** What the worker has said so far. */
export function storyOf(run: Child, name: string): readonly string[] {
  return run.events.filter((one) => one.name === name).map(({ event }) => event)
}

/** `Child.ended` also waits for each process that shares the output. */
export async function untilGone(pid: unknown): Promise<void> {
  await eventually(() => !isAlive(pid))
}

/**
 * Resolves when `run` has seen the processes that run now. The script must begin with `$WORKER first &`. The next look
 * finds a change when that worker has gone, and `run` then writes a line to its watchdog.
 */
export async function untilSeen(run: Child): Promise<void> {
  const first = Number((await nextOf(run, 'first', 'started')).pid)
  const watchdog = processTable([]).rows.find(({ pid, parent, session }) => parent === run.pid && session === pid)
  const bytesRead = (): string | undefined => readFileSync(`/proc/${watchdog?.pid}/io`, 'utf8').split('\n')[0]
  const before = bytesRead()
  process.kill(first, 'SIGKILL')
  await eventually(() => bytesRead() !== before)
}
