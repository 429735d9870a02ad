/** A job that is due each night, five seconds after a test begins, and the replicas that schedule it. */
import { beforeEach } from 'vitest'
import type { DueRun, Leadership, ScheduleOptions } from '../../src/index.js'
import { warningsTo } from '../support/logger.js'
import { clock, newClient } from '../support/memory.js'
import { type ClientProcess, startProcess, useProcesses } from '../support/memory-processes.js'

export type Job = (leadership: Leadership, run: DueRun) => Promise<void>

export const dueAt: number = Date.parse('2027-01-01T03:00Z')
export const warnings: string[] = []
/** For each call of the job, the whole seconds since the due time. */
export const starts: number[] = []

export function useNight(): void {
  useProcesses({ topics: ['orders'] })
  beforeEach(() => {
    clock.stepWall(dueAt - 5_000 - clock.wallNow())
    warnings.length = 0
    starts.length = 0
  })
}

export function replica(
  id: string,
  job: Job,
  { cron = '0 3 * * *', ...options }: ScheduleOptions & { readonly cron?: string } = {},
): ClientProcess {
  const started = startProcess(id, { logger: warningsTo(warnings) })
  const noted: Job = (leadership, run) => {
    starts.push(Math.floor((clock.wallNow() - dueAt) / 1_000))
    return job(leadership, run)
  }
  void started.client.schedule('billing', cron, noted, options)
  return started
}

export const advanceTo = (seconds: number): Promise<void> => clock.advance(dueAt + seconds * 1_000 - clock.wallNow())

/** The attempts at the first due time, oldest first, such as `failed 1`. */
export async function attempts(): Promise<readonly string[]> {
  const runs = await clock.settle(newClient().runs('billing'))
  const first = runs.filter((run) => Math.abs(run.dueAt - dueAt) < 10_000)
  return first.map(({ outcome, attempt }) => `${outcome} ${attempt}`).reverse()
}
