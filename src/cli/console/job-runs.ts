/**
 * Reads the runs of all jobs at each poll, and tells the registry which jobs need a look. It keeps the runs, so that
 * they can be shown while Kafka is away.
 */
import { isCoordinationError } from '../../base/errors.js'
import type { Runtime } from '../../base/runtime.js'
import type { AskOptions, LeadershipStatus, PastRun } from '../../index.js'
import { jobFindingsOf } from './findings.js'
import type { ConsoleClient } from './observer.js'
import type { RoleRegistry } from './role-registry.js'

/** The runs of each role that has some, newest first. */
export type RecordedRuns = (
  options: AskOptions,
  statusOf: (role: string) => LeadershipStatus | undefined,
) => Promise<ReadonlyMap<string, readonly PastRun[]>>

export interface JobRuns {
  /** Never rejects. If the runs cannot be read, the known ones stay. */
  refresh(): Promise<void>
  /** The runs of the role as they were last read. */
  known(role: string): readonly PastRun[]
}

const longestReadMs = 30_000
/** The brokers log each refusal. */
const askAfterRefusalMs = 60_000

export function jobRuns(
  { client, recordedRuns }: { readonly client: ConsoleClient; readonly recordedRuns?: RecordedRuns },
  registry: RoleRegistry,
  runtime: Runtime,
  signal: AbortSignal,
): JobRuns {
  const options = { signal, timeoutMs: longestReadMs }
  let known: ReadonlyMap<string, readonly PastRun[]> = new Map()
  let refusedAt = Number.NEGATIVE_INFINITY
  let reading: Promise<void> | undefined

  async function read(): Promise<void> {
    if (recordedRuns === undefined || runtime.monotonicNow() - refusedAt < askAfterRefusalMs) return
    const before = known
    try {
      known = await recordedRuns(options, (role) => registry.view(role)?.status)
    } catch (error) {
      if (isCoordinationError(error, 'UNAUTHORIZED')) refusedAt = runtime.monotonicNow()
      return
    }
    for (const role of before.keys()) if (!known.has(role)) registry.runsRemoved(role)
    await Promise.all([...known].map(([role, runs]) => judge(role, runs)))
  }

  async function judge(role: string, runs: readonly PastRun[]): Promise<void> {
    const findings = jobFindingsOf(runs)
    // No list has a job that nobody leads between its runs, as under `runOncePer`.
    if (findings.length > 0 && registry.view(role) === undefined) {
      const status = await client.describe(role, options).catch(() => undefined)
      if (status !== undefined && registry.view(role) === undefined) registry.putWatched(status)
    }
    registry.putJobFindings(role, findings)
  }

  function refresh(): Promise<void> {
    reading ??= read().finally(() => {
      reading = undefined
    })
    return reading
  }

  return { refresh, known: (role) => known.get(role) ?? [] }
}
