/** Replicas of a job as processes of `mandate run --cron`, whose command reports each of its starts. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import type { PastRun } from '../../src/index.js'
import { Child } from '../support/child.js'
import { eventually } from '../support/eventually.js'
import { freshName } from '../support/kafka-suites.js'
import { patientFlags } from '../support/patient-flags.js'
import { mandate, program } from './mandate.js'

type Environment = Readonly<Record<string, string>>

export interface Start {
  readonly dueAt: number
  readonly attempt: number
  readonly member: string
}

interface JobStatus {
  readonly leader?: string
  readonly term?: string
  readonly runs?: readonly PastRun[]
}

/** Only the first start of all can make the folder, and that one exits with 3. */
const script = `printf '{"event":"ran","due":"%s","attempt":%s,"member":"%s"}\\n' "$MANDATE_DUE" "$MANDATE_ATTEMPT" "$MANDATE_MEMBER"
if mkdir "$0/first" 2>/dev/null; then exit 3; fi`

/** Its replicas end with the test. */
export class CronJob {
  readonly role: string = freshName('job')
  readonly #replicas = new Map<string, Child>()
  readonly #folder = mkdtempSync(join(tmpdir(), 'mandate-job-'))
  readonly #cron: string
  readonly #environment: Environment

  constructor(cron: string, environment: Environment) {
    this.#cron = cron
    this.#environment = environment
    onTestFinished(async () => {
      await Promise.all([...this.#replicas.values()].map((replica) => replica.kill()))
      rmSync(this.#folder, { recursive: true })
    })
  }

  /** `main` is the command line of the build to run. */
  start(member: string, main: string = program): Child {
    const flags = ['--cron', this.#cron, '--member-id', member, '--lease-ms', '10000', ...patientFlags]
    const words = [main, 'run', this.role, ...flags, '--', 'sh', '-c', script, this.#folder]
    const replica = Child.run(member, process.execPath, words, this.#environment)
    this.#replicas.set(member, replica)
    return replica
  }

  async stop(member: string | undefined, signal: NodeJS.Signals): Promise<void> {
    const replica = this.#replicas.get(member ?? '')
    if (replica === undefined) throw new Error(`${member} is no replica of ${this.role}`)
    await replica.kill(signal)
  }

  /** In the order of their due times. */
  starts(): readonly Start[] {
    return [...this.#replicas.values()]
      .flatMap(({ events }) => events)
      .map(({ due, attempt, member }) => ({
        dueAt: Date.parse(String(due)),
        attempt: Number(attempt),
        member: String(member),
      }))
      .sort((a, b) => a.dueAt - b.dueAt || a.attempt - b.attempt)
  }

  /** Resolves with the first status from `mandate describe` that is `wanted`. */
  async until(wanted: (status: JobStatus) => boolean | undefined): Promise<JobStatus> {
    return await eventually(async () => {
      const { stdout } = await mandate(['describe', this.role, '-o', 'json'], { environment: this.#environment })
      const status: JobStatus = JSON.parse(stdout).roles[0]
      if (!wanted(status)) throw new Error(`The status is still ${stdout}`)
      return status
    })
  }
}
