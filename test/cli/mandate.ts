/**
 * Runs the compiled command line as a process of its own, to its end or for as long as a test likes.
 *
 * The environment of the command line has no `KAFKA_` variables, except those that a test gives.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { afterEach } from 'vitest'
import { orUndefined } from '../../src/base/thrown.js'
import { Child, inheritedEnvironment } from '../support/child.js'
import { projectPath } from '../support/project-root.js'

/** How a command line ended, and all it said. */
export interface Finished {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  readonly stdout: string
  readonly stderr: string
}

export interface MandateOptions {
  readonly environment?: Readonly<Record<string, string>>
  /** What its standard input holds; default nothing. */
  readonly input?: string | Uint8Array
  readonly cwd?: string
}

/** The program as the package ships it. */
export const program: string = projectPath('dist/cli/main.js')
/** The compiled command of `run`, see there. */
export const worker: string = projectPath('build', 'test', 'cli', 'programs', 'worker.js')

/**
 * A waiting `run` that a signal ends within this time has taken back its registration. If that takes longer, `run` may give up, and the
 * registration stays until a lease has passed.
 */
export const allToldMs = 2_000

/** The environment of this process without its `KAFKA_` variables, and with `more`. */
export function bareEnvironment(more: Readonly<Record<string, string>> = {}): Record<string, string> {
  const kept = Object.entries(inheritedEnvironment()).filter(([name]) => !name.startsWith('KAFKA_'))
  return { ...Object.fromEntries(kept.map(([name, value]) => [name, value ?? ''])), ...more }
}

/** Runs it to its end. */
export function mandate(words: readonly string[], options: MandateOptions = {}): Promise<Finished> {
  return startMandate(words, options).finished
}

/** A command line that is running. */
export interface Running {
  readonly process: ChildProcess
  readonly finished: Promise<Finished>
  /** The next line of standard output that `matches`, which may have come already. */
  line(matches: (line: string) => boolean): Promise<string>
}

const running = new Set<ChildProcess>()

/** Starts it. */
export function startMandate(words: readonly string[], { environment, input, cwd }: MandateOptions = {}): Running {
  const child = spawn(process.execPath, ['--unhandled-rejections=strict', program, ...words], {
    stdio: ['pipe', 'pipe', 'pipe'],
    env: bareEnvironment(environment),
    cwd,
  })
  running.add(child)
  child.stdin.on('error', () => undefined)
  child.stdin.end(input ?? '')
  let stdout = ''
  let stderr = ''
  const lines: string[] = []
  const waiting = new Set<(line: string) => void>()
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    stdout += text
  })
  createInterface({ input: child.stdout }).on('line', (line) => {
    lines.push(line)
    for (const take of waiting) take(line)
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr += text
  })
  const finished = new Promise<Finished>((resolve, reject) => {
    child.once('error', reject)
    child.once('close', (code, signal) => {
      running.delete(child)
      resolve({ code, signal, stdout, stderr })
    })
  })
  const line = (matches: (line: string) => boolean): Promise<string> => {
    const index = lines.findIndex(matches)
    if (index >= 0) return Promise.resolve(lines.splice(index, 1)[0] ?? '')
    return new Promise((resolve, reject) => {
      const take = (candidate: string): void => {
        if (!matches(candidate)) return
        waiting.delete(take)
        lines.splice(lines.indexOf(candidate), 1)
        resolve(candidate)
      }
      waiting.add(take)
      void finished.then(() => reject(new Error(`it ended without such a line:\n${stdout}\n${stderr}`)))
    })
  }
  return { process: child, finished, line }
}

/** Starts `mandate run`, whose command talks in events. `words` are its flags, then `--` and the worker's. */
export function startRun(brokers: readonly string[], role: string, words: readonly string[]): Child {
  const end = words.indexOf('--')
  const [flags, told] = end < 0 ? [words, []] : [words.slice(0, end), words.slice(end + 1)]
  const own = ['--unhandled-rejections=strict', program, 'run', role, '--brokers', brokers.join(','), ...flags]
  return Child.run('mandate run', process.execPath, [...own, '--', process.execPath, worker, ...told], {
    // Empty ones count as not set.
    KAFKA_BROKERS: '',
    KAFKA_BOOTSTRAP_SERVERS: '',
  })
}

/**
 * Whether any thread of the process runs. Its state is that of its first thread, so an ending Node.js looks like a
 * zombie before its other threads have gone. This judges the product's `processRow`, and so does not call it.
 */
export function isAlive(pid: unknown): boolean {
  const status = orUndefined(() => readFileSync(`/proc/${Number(pid)}/status`, 'utf8'))
  if (!status) return false
  return !/^State:\s+[ZX]/m.test(status) || Number(/^Threads:\s+(\d+)/m.exec(status)?.[1]) > 1
}

/** Kills the command lines that a failed test left running. Call it once in each block of tests that starts some. */
export function endRunningAfterEach(): void {
  afterEach(() => {
    for (const child of running) child.kill('SIGKILL')
  })
}
