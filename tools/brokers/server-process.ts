/**
 * The JVM of a broker or of ZooKeeper, with its log.
 *
 * It ends when this process exits or is interrupted, and, because it watches its standard input, even when this process
 * is killed.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, mkdirSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { javaArguments, type KafkaArtifacts } from './artifacts.js'

const readyMs = 480_000
const controlledShutdownMs = 30_000
const logTailLines = 40

export interface ServerOptions {
  /** Begins each error, such as "Broker 1". */
  readonly name: string
  readonly folder: string
  readonly artifacts: KafkaArtifacts
  readonly jvmArguments: readonly string[]
  readonly hasJvmDefaults?: boolean
}

export class ServerProcess {
  readonly #options: ServerOptions
  readonly #logPath: string
  #child: ChildProcess | undefined
  #gone: Promise<unknown> = Promise.resolve()

  constructor(options: ServerOptions) {
    this.#options = options
    this.#logPath = join(options.folder, 'server.log')
    mkdirSync(options.folder, { recursive: true })
  }

  get pid(): number {
    return this.#child?.pid ?? 0
  }

  get isRunning(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null
  }

  /** Starts the process: `program` is a class and its arguments. */
  spawn(program: readonly string[]): void {
    const { name, artifacts, jvmArguments, hasJvmDefaults } = this.#options
    if (this.isRunning) throw new Error(`${name} is running already (pid ${this.pid})`)
    const log = openSync(this.#logPath, 'a')
    const child = spawn(
      artifacts.java,
      [
        ...jvmArguments,
        '-Dorg.slf4j.simpleLogger.showDateTime=true',
        ...javaArguments(artifacts, hasJvmDefaults),
        ...program,
      ],
      { stdio: ['pipe', log, log] },
    )
    closeSync(log)
    this.#child = child
    this.#gone = once(child, 'exit').finally(() => running.delete(child))
    running.add(child)
    endWithThisProcess()
  }

  /** Resolves when `ready` does; rejects with the log's tail as soon as the process ends, or after `readyMs`. */
  async watch(ready: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const ended = new AbortController()
    const timeout = AbortSignal.timeout(readyMs)
    void this.#gone.then(
      () => ended.abort(new Error('the process has ended')),
      (error: unknown) => ended.abort(error),
    )
    try {
      await ready(AbortSignal.any([ended.signal, timeout]))
    } catch (error) {
      throw new Error(`${this.#options.name} did not get ready. Its log ends:\n${this.#logTail()}`, { cause: error })
    }
  }

  async kill(): Promise<void> {
    await this.#end('SIGKILL')
  }

  async stop(): Promise<void> {
    const enforce = setTimeout(() => this.#child?.kill('SIGKILL'), controlledShutdownMs)
    try {
      await this.#end('SIGTERM')
    } finally {
      clearTimeout(enforce)
    }
  }

  async pause(): Promise<void> {
    this.#signal('SIGSTOP')
    // Until the system has stopped it, it may still respond; where there is no /proc nobody can tell.
    const stat = `/proc/${this.pid}/stat`
    while (existsSync(stat) && !readFileSync(stat, 'utf8').includes(') T ')) await delay(1)
  }

  async resume(): Promise<void> {
    this.#signal('SIGCONT')
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    if (this.isRunning) this.#child?.kill(signal)
    await this.#gone
  }

  #signal(signal: NodeJS.Signals): void {
    if (!this.isRunning) throw new Error(`${this.#options.name} is not running, so it cannot take ${signal}`)
    this.#child?.kill(signal)
  }

  log(): string {
    return readFileSync(this.#logPath, 'utf8')
  }

  #logTail(): string {
    return readFileSync(this.#logPath, 'utf8').trimEnd().split('\n').slice(-logTailLines).join('\n')
  }
}

const running = new Set<ChildProcess>()
let armed = false

/** Ends every broker with this process, paused ones included, which cannot see the end of their input. */
function endWithThisProcess(): void {
  if (armed) return
  armed = true
  const endAll = (): void => {
    for (const child of running) child.kill('SIGKILL')
  }
  process.once('exit', endAll)
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.once(signal, () => {
      // A program with a handler of its own decides about its end; without one the signal keeps its meaning.
      if (process.listenerCount(signal) > 0) return
      endAll()
      process.kill(process.pid, signal)
    })
  }
}
