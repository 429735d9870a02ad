/**
 * Runs an example program in its own process, as a user would, and reads its output line by line.
 *
 * Its output is meant for people. `child.ts` runs programs that print JSON lines.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { inheritedEnvironment, strictNode } from './child.js'
import { failOnMistakes } from './mistakes.js'
import { projectPath, projectRoot } from './project-root.js'
import { hangsAfterMs } from './timeouts.js'

export class Program {
  readonly lines: string[] = []
  /** Resolves with the exit code, null after a signal, when all output is read. */
  readonly ended: Promise<number | null>
  readonly #process: ChildProcess
  readonly #watchers = new Set<() => void>()
  #stderr = ''
  #wasFrozen = false
  /** The exit code is known earlier, while lines may still be unread. */
  #isClosed = false

  /** `brokers` is its KAFKA_BROKERS; undefined = the environment names no cluster. */
  constructor(
    path: string,
    brokers: readonly string[] | undefined,
    args: readonly string[] = [],
    variables: Readonly<Record<string, string>> = {},
  ) {
    const { KAFKA_BROKERS: _named, KAFKA_BOOTSTRAP_SERVERS: _alsoNamed, ...environment } = inheritedEnvironment()
    // Examples create their topics with kafkajs, whose timers make newer versions of Node.js warn.
    const flags = [...strictNode, '--disable-warning=TimeoutNegativeWarning']
    this.#process = spawn(process.execPath, [...flags, projectPath(path), ...args], {
      cwd: projectRoot,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...environment, ...(brokers && { KAFKA_BROKERS: brokers.join(',') }), ...variables },
    })
    const { stdout, stderr } = this.#process
    stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr += text
    })
    if (stdout !== null) {
      createInterface({ input: stdout }).on('line', (line) => {
        this.lines.push(line)
        this.#notify()
      })
    }
    // Tools and test programs cause faults on purpose, and the `run.mjs` of an example freezes its children.
    if (!/^(build\/(.*\/)?)?(tools|test)\//.test(path))
      failOnMistakes([stdout, stderr], () => this.#wasFrozen || path.endsWith('/run.mjs'))
    this.ended = new Promise((resolve, reject) => {
      this.#process.once('error', reject)
      this.#process.once('close', (code) => resolve(code))
    })
    const close = (): void => {
      this.#isClosed = true
      this.#notify()
    }
    void this.ended.then(close, close)
  }

  get output(): string {
    return `${this.lines.join('\n')}\n${this.#stderr}`
  }
  get stderr(): string {
    return this.#stderr
  }

  /** The first match of a line, once there is one. Rejects, with its output, when it ends or five minutes pass before. */
  async line(pattern: RegExp): Promise<RegExpExecArray> {
    let isOver = false
    const timer = setTimeout(() => {
      isOver = true
      this.#notify()
    }, hangsAfterMs)
    try {
      for (;;) {
        const ended = isOver || this.#isClosed
        for (const line of this.lines) {
          const match = pattern.exec(line)
          if (match !== null) return match
        }
        if (ended) throw new Error(`No line like ${pattern}\n${this.output}`)
        await new Promise<void>((resolve) => this.#watchers.add(resolve))
      }
    } finally {
      clearTimeout(timer)
    }
  }

  signal(signal: NodeJS.Signals): void {
    this.#wasFrozen ||= signal === 'SIGSTOP'
    this.#process.kill(signal)
  }

  /** Kills the program if it still runs. */
  async end(): Promise<void> {
    if (this.#process.exitCode === null) this.#process.kill('SIGKILL')
    await this.ended
  }

  #notify(): void {
    const watchers = [...this.#watchers]
    this.#watchers.clear()
    for (const watcher of watchers) watcher()
  }
}
