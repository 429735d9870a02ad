/** Replicas of one job, and an operator, for the tests of orders and crashes. Each test begins at 9:59:50. */
import { beforeEach } from 'vitest'
import { sleep } from '../../src/base/runtime.js'
import type { DueRun, Leadership, OrderOptions, ScheduleOptions, TriggerOptions } from '../../src/index.js'
import { warningsTo } from '../support/logger.js'
import { clock } from '../support/memory.js'
import { type ClientProcess, startProcess, useProcesses } from '../support/memory-processes.js'

export const ten = Date.parse('2027-01-01T10:00Z')
export const [minute, hour, day] = [60_000, 3_600_000, 86_400_000]

export interface ReplicaOptions extends ScheduleOptions {
  /** Default: each day at 10:00. */
  readonly cron?: string
  /** How long each call takes. It ignores its signal. Default 1000. */
  readonly runMs?: number
  /** Called at the end of each call, and may throw. */
  readonly finish?: (run: DueRun, leadership: Leadership) => unknown
}

/** Each call of the job, in any replica. */
export let calls: (DueRun & { readonly by: string; readonly at: number })[]
export let warnings: string[]
export let operator: ClientProcess

export function useReplicas(): void {
  useProcesses()
  beforeEach(() => {
    setTime(ten - 10_000)
    calls = []
    warnings = []
    operator = startProcess('operator')
  })
}

export const setTime = (ms: number): void => clock.stepWall(ms - clock.wallNow())
export const advanceTo = (ms: number): Promise<void> => clock.advance(ms - clock.wallNow())

/** Schedules the job, and lets a second pass. */
export async function replica(id: string, given: ReplicaOptions = {}): Promise<ClientProcess> {
  const { cron = '0 10 * * *', runMs = 1_000, finish, ...options } = given
  const started = startProcess(id, { logger: warningsTo(warnings) })
  const job = async (leadership: Leadership, run: DueRun): Promise<void> => {
    calls.push({ ...run, by: id, at: Math.floor(clock.wallNow()) })
    await sleep(started.process, runMs)
    await finish?.(run, leadership)
  }
  void started.client.schedule('job', cron, job, options)
  await clock.advance(1_000)
  return started
}

export const stop = ({ client }: ClientProcess): Promise<void> => clock.settle(client.close())
export const trigger = (options?: TriggerOptions) => clock.settle(operator.client.trigger('job', options))
export const pauseJob = (options?: OrderOptions) => clock.settle(operator.client.pause('job', options))
export const resumeJob = (options?: OrderOptions) => clock.settle(operator.client.resume('job', options))
export const runs = () => clock.settle(operator.client.runs('job'))
export const outcomes = async () => (await runs()).map(({ outcome }) => outcome)

/** The calls as `MINUTES.ATTEMPT`, where the minutes are those from 10:00 to the due time. An extra run is `extra`. */
export const called = (): readonly string[] =>
  calls.map(({ dueAt, attempt }) => `${(dueAt - ten) % minute === 0 ? (dueAt - ten) / minute : 'extra'}.${attempt}`)

export const failsIf =
  (holds: (run: DueRun) => boolean) =>
  (run: DueRun): void => {
    if (holds(run)) throw new Error('The database is down')
  }
