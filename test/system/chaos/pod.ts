/** A program behind a proxy of its own, which can be ended and started again. Any end that nobody asked for goes into the journal. */
import { Child } from '../../support/child.js'
import type { FrameProxy } from '../../support/frame-proxy.js'
import { type Build, pathIn } from '../interop/service.js'
import type { Journal } from './journal.js'
import type { Command, Task } from './programs/setup.js'
import type { Crash } from './schedule.js'
import { killedByMessage } from './transfers/workload.js'
import { countProfile, idMs, type Profile } from './wallets/workload.js'
import { plannedCrash } from './workload.js'

export interface PodOptions {
  readonly program: 'member' | 'watcher' | 'callers' | 'wallet-pod' | 'transfer-pod' | 'method-pod'
  readonly name: string
  readonly proxy: FrameProxy
  readonly folder: string
  readonly note: Journal
  readonly leaseMs: number
  /** Default: that of the chaos run. */
  readonly idMs?: number | undefined
  readonly profile?: Profile | undefined
  readonly port?: number
  readonly podPorts?: readonly number[]
  readonly hasCalls?: boolean
  readonly exitNotice?: boolean | undefined
  /** Default: the current one. */
  readonly build?: Build
}

/** `close` may take 15 s for the fleet and 10 s for the roles. */
const closingMs = 40_000
const joiningMs = 120_000

export class Pod implements AsyncDisposable {
  readonly proxy: FrameProxy
  readonly #options: PodOptions
  #memberId: string
  #child: Child
  #started: Promise<unknown> | undefined
  #starts = 0
  #version = 1
  #endedBy: 'SIGKILL' | 'SIGTERM' | Crash | undefined

  constructor(options: PodOptions) {
    this.#options = options
    this.proxy = options.proxy
    this.#memberId = options.name
    this.#child = this.#spawn()
  }

  get memberId(): string {
    return this.#memberId
  }

  get child(): Child {
    return this.#child
  }

  send(command: Command): void {
    this.#child.send(command)
  }

  async end(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    this.#endedBy = signal
    const enforce = setTimeout(() => void this.#child.kill(), closingMs)
    // A process that has only just replaced a killed one has no handler for the signal yet.
    if (signal === 'SIGTERM') await this.#started?.catch(() => undefined)
    await this.#child.kill(signal)
    clearTimeout(enforce)
  }

  async crash(how: Crash): Promise<void> {
    this.#endedBy = how
    const enforce = setTimeout(() => void this.#child.kill(), closingMs)
    this.send({ do: how })
    await this.#child.ended
    clearTimeout(enforce)
  }

  async startAgain(id: 'same id' | 'new id'): Promise<void> {
    if (id === 'new id') this.#memberId = `${this.#options.name}${this.#starts}`
    this.#child = this.#spawn()
    await this.#started
  }

  /** Replaces the process by one of the next version, and waits until that serves wallets. */
  async deploy(): Promise<void> {
    await this.end('SIGTERM')
    this.#version += 1
    await this.startAgain('new id')
    await this.#child.next('joined', joiningMs)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end('SIGKILL')
    await this.proxy.close()
  }

  #spawn(): Child {
    const { program, name, folder, note, leaseMs, profile = countProfile, port = 0, podPorts = [] } = this.#options
    const task: Task = {
      brokers: [...this.proxy.bootstrap],
      folder,
      leaseMs,
      idMs: this.#options.idMs ?? idMs,
      profile,
      port,
      podPorts,
      hasCalls: this.#options.hasCalls ?? false,
      exitNotice: this.#options.exitNotice ?? false,
      version: String(this.#version),
      memberId: this.#memberId,
      process: `${name}.${this.#starts++}`,
    }
    const child = Child.start(pathIn(this.#options.build ?? 'current', `test/system/chaos/programs/${program}.js`), {
      arguments: [JSON.stringify(task)],
    })
    this.#endedBy = undefined
    this.#started = child.next('started')
    this.#started.catch(() => undefined)
    void child.ended.then(({ code, signal }) => {
      if (code === killedByMessage) {
        note({ event: 'killed', member: task.memberId })
        // A fault that was ending the process starts the next one itself.
        if (this.#endedBy === undefined) this.#child = this.#spawn()
        return
      }
      const isUncaught = code === 1 && child.stderr.includes(plannedCrash.message)
      const fits = {
        SIGTERM: code === 0,
        SIGKILL: signal === 'SIGKILL',
        throw: isUncaught,
        reject: isUncaught,
        exit: code === plannedCrash.exitCode,
      }
      if (this.#endedBy === undefined || !fits[this.#endedBy])
        note({ event: 'crashed', message: `${task.process} ended with ${signal ?? code}: ${child.stderr}` })
    })
    return child
  }
}
