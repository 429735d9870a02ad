/**
 * The production guide's program on two replicas, with a supervisor that restarts them.
 *
 * The program runs as printed. Only its role gets a fresh name, and `production-faults.mjs` stands for the reader's work.
 */
import { rmSync, writeFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { eventually } from '../../support/eventually.js'
import { type FrameProxy, startFrameProxy } from '../../support/frame-proxy.js'
import { freePorts } from '../../support/free-ports.js'
import { freshName } from '../../support/kafka-suites.js'
import { Program } from '../../support/program.js'
import { projectPath } from '../../support/project-root.js'
import { Supervisor } from '../../support/supervisor.js'
import { recipeOf } from './recipe-trial.js'

const restartMs = 1_000

/** The start of a step of the leader's work. The send of the step before it has been committed. */
export interface Step {
  readonly replica: Replica
  readonly term: number
  readonly at: number
}

function programFor(role: string): string {
  const faults = pathToFileURL(projectPath('test/project/docs/production-faults.mjs'))
  const code = recipeOf('production.md')
    .replace("'controller'", `'${role}'`)
    .replace('// Do one step of your work here.', 'if (await step(leadership)) return')
  return `import { step } from '${faults}'\n${code}`
}

export class Replica {
  readonly port: number
  /** Present if the service was started with `hasProxies`. */
  readonly proxy: FrameProxy | undefined
  /** One for each `start`. */
  readonly #supervisors: Supervisor[] = []
  readonly #start: () => Program
  readonly #faultFile: string

  constructor(path: string, brokers: readonly string[], port: number, proxy: FrameProxy | undefined) {
    this.port = port
    this.proxy = proxy
    this.#faultFile = projectPath(`${path}.fault`)
    const variables = { PORT: `${port}`, FAULT_FILE: this.#faultFile, NODE_OPTIONS: '--max-old-space-size=128' }
    this.#start = () => new Program(path, proxy?.bootstrap ?? brokers, [], variables)
    this.start()
  }

  /** The running process, or the last one. */
  get program(): Program {
    return this.#supervisor.program
  }

  get steps(): readonly Step[] {
    const lines = this.#supervisors.flatMap(({ programs }) => programs).flatMap(({ lines }) => lines)
    return lines
      .filter((line) => line.startsWith('step '))
      .map((line) => line.split(' '))
      .map(([, term, at]) => ({ replica: this, term: Number(term), at: Number(at) }))
  }

  start(): void {
    const pause = async (isStopped: boolean): Promise<void> => {
      if (!isStopped) await delay(restartMs)
    }
    this.#supervisors.push(new Supervisor(this.#start, pause))
  }

  stop(): Promise<void> {
    return this.#supervisor.stop('SIGKILL')
  }

  /** Returns the time of the signal. */
  signal(signal: NodeJS.Signals): number {
    const at = Date.now()
    this.program.signal(signal)
    return at
  }

  /** Resolves with the time at which the fault began. */
  async fail(fault: string): Promise<number> {
    const { lines } = this.program
    const from = lines.length
    writeFileSync(this.#faultFile, fault)
    this.signal('SIGALRM')
    const line = await eventually(() => lines.slice(from).find((one) => one.startsWith('fault ')) ?? false)
    return Number(String(line).split(' ')[1])
  }

  get #supervisor(): Supervisor {
    return this.#supervisors.at(-1) as Supervisor
  }
}

export class Service implements AsyncDisposable {
  readonly role: string = freshName('controller')
  readonly replicas: Replica[] = []
  // Within the project, the program finds the package by its name.
  readonly #path = `build/test/${this.role}.mjs`

  /** With `hasProxies`, each replica reaches Kafka through a proxy of its own. */
  static async start(brokers: readonly string[], hasProxies = false): Promise<Service> {
    const service = new Service()
    writeFileSync(projectPath(service.#path), programFor(service.role))
    for (const port of await freePorts(2)) {
      const proxy = hasProxies ? await startFrameProxy(brokers) : undefined
      service.replicas.push(new Replica(service.#path, brokers, port, proxy))
    }
    return service
  }

  /** The steps of both replicas, oldest first. */
  get steps(): readonly Step[] {
    return this.replicas.flatMap(({ steps }) => steps).toSorted((one, other) => one.at - other.at)
  }

  /** Resolves with the first step of the first term above `term` that has committed a send. */
  async workAfter(term: number): Promise<Step> {
    const found = await eventually(() => {
      const later = this.steps.filter((step) => step.term > term)
      return later.find((first) => later.some((step) => step !== first && step.term === first.term)) ?? false
    })
    return found as Step
  }

  /** Resolves with the leader's newest step, when the other replica waits as a standby. */
  async settled(): Promise<Step> {
    const since = Date.now()
    const found = await eventually(async () => {
      const roles = await Promise.all(this.replicas.map(({ port }) => roleHealthAt(port)))
      const newest = this.steps.at(-1)
      const isSound =
        roles
          .map(({ activity }) => activity)
          .toSorted()
          .join() === 'leading,standing-by'
      return (
        isSound &&
        roles.every(({ holder }) => holder !== undefined) &&
        newest !== undefined &&
        newest.at > since &&
        newest
      )
    })
    return found as Step
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.replicas.map((replica) => replica.stop()))
    for (const { proxy } of this.replicas) await proxy?.close()
    for (const ending of ['', '.fault']) rmSync(projectPath(this.#path + ending), { force: true })
  }
}

/** Rejects unless the replica is healthy. */
async function roleHealthAt(port: number): Promise<{ readonly activity?: string; readonly holder?: string }> {
  const response = await fetch(`http://127.0.0.1:${port}/health`, { signal: AbortSignal.timeout(5_000) })
  const text = await response.text()
  if (!response.ok) throw new Error(text)
  return JSON.parse(text).roles[0] ?? {}
}
