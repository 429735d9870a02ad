/** `mandate describe` and `mandate roles`: print who holds the named roles, or all of them. */
import { isCoordinationError } from '../../base/errors.js'
import { systemRuntime } from '../../base/runtime.js'
import { internalsOf, isProven, untilProven, withNote } from '../../client/internals.js'
import type { LeadershipStatus } from '../../election/status.js'
import { newWithJson } from '../../format/json.js'
import type { CoordinationClient, PastRun, StatusWithNote } from '../../index.js'
import { exitCodes } from '../exit-codes.js'
import { jobStatesOf } from '../job-states.js'
import { jobCell, lastRunOf, troubledJobsBlock } from '../output/jobs-text.js'
import { printMessage } from '../output/print-message.js'
import { withProgress } from '../output/progress.js'
import { openOutput } from '../output/results.js'
import { runsBlock } from '../output/runs-text.js'
import { checkpointLines, rolesTable, statusBlock, unprovenNote, vacantNote } from '../output/status-text.js'
import { readableRuns, runsOfAll } from '../readable-runs.js'
import { type TypedTimeout, type WaitFlags, withSession } from '../session.js'
import { unprobedStatus, unprobedStatuses } from '../unprobed-status.js'

export type DescribeFlags = WaitFlags & { readonly notes?: boolean }
type StatusWithRuns = StatusWithNote & { readonly runs?: readonly PastRun[] }
type Jobs = ReadonlyMap<string, readonly PastRun[]>

/** The notes topic may be large or away, and the list of roles does not depend on it. */
const jobsWithinMs = 3_000

/** Ends with 3 if a named role is not held. */
export async function describe(roles: readonly string[], flags: DescribeFlags & TypedTimeout): Promise<number> {
  const { waitMs = 0, notes = false, timeoutMs } = flags
  const output = openOutput(flags.output, 'json')
  return await withSession(flags, { client: { createTopic: false }, roles }, async ({ client }) => {
    const options = { timeoutMs }
    const askAll = () => (waitMs > 0 ? unprobedStatuses(client, options) : client.roles(options))
    const askOne = (role: string) =>
      waitMs > 0 ? unprobedStatus(client, role, options) : client.describe(role, options)
    const ask = (): Promise<readonly LeadershipStatus[]> =>
      roles.length === 0 ? askAll() : Promise.all(roles.map(askOne))
    let jobs: Jobs = new Map()
    const statuses: readonly StatusWithRuns[] = await withProgress('reading the coordination topic', async (show) => {
      const jobsOf = roles.length === 0 ? beginReadingJobs(client, flags.typedTimeoutMs ?? jobsWithinMs) : undefined
      const proven = await untilProven(systemRuntime, waitMs, async () => {
        const response = await ask()
        show('waiting until leases are renewed or expire')
        return response
      })
      const found = notes ? await withNotes(client, proven, timeoutMs) : proven
      if (jobsOf === undefined) return await Promise.all(found.map((status) => withRuns(client, status, timeoutMs)))
      jobs = await jobsOf(found)
      return found.map((status) => withJob(status, jobs.get(status.role)))
    })
    const blockOf = (status: StatusWithRuns): string =>
      statusBlock(status) + (notes ? checkpointLines(status) : '') + runsBlock(status.runs)
    const hasBlocks = (notes ? statuses : roles).length > 0
    const jobOf = jobs.size === 0 ? undefined : (role: string) => jobCell(jobs.get(role))
    const text = hasBlocks ? statuses.map(blockOf).join('\n') + vacantNote(statuses) : rolesTable(statuses, jobOf)
    const lines: readonly LeadershipStatus[] = statuses
    // A job that nobody leads has no role in the list.
    const troubledJobs = [...jobs]
      .map(([role, runs]) => ({ role, jobStates: jobStatesOf(runs) }))
      .filter(({ jobStates }) => jobStates.length > 0)
    output.print({
      document: { roles: lines, ...(troubledJobs.length > 0 && { troubledJobs }) },
      lines,
      text: text + unprovenNote(statuses, waitMs) + troubledJobsBlock(jobs),
    })
    const areHeld = statuses.every((status) => isHeld(status) && (waitMs === 0 || isProven(status)))
    return roles.length === 0 || areHeld ? exitCodes.ok : exitCodes.notHeld
  })
}

async function withNotes(client: CoordinationClient, statuses: readonly LeadershipStatus[], timeoutMs: number) {
  const { ask, services } = internalsOf(client)
  const roles = statuses.map(({ role }) => role)
  await ask({ timeoutMs }, 'describe --notes', (deadline) => services.notes.readIfPresent(roles, deadline))
  return statuses.map((status) => withNote(status, services.notes.rowsOf(status.role).note))
}

/** Reads the notes topic beside the roles. The function that it returns gives no job if that topic cannot be read. */
function beginReadingJobs(client: CoordinationClient, timeoutMs: number) {
  const { ask, services } = internalsOf(client)
  const read = ask({ timeoutMs }, 'The list of runs', (deadline) => services.notes.readIfPresent(undefined, deadline))
  read.catch(() => undefined)
  return async (statuses: readonly LeadershipStatus[]): Promise<Jobs> => {
    const byRole = new Map<string, LeadershipStatus>(statuses.map((status) => [status.role, status]))
    try {
      return (await read) ? await runsOfAll(client, (role) => byRole.get(role), { timeoutMs }) : new Map()
    } catch (error) {
      if (!isCoordinationError(error)) throw error
      printMessage(`The list does not show the states of jobs, because their runs could not be read: ${error.message}`)
      return new Map()
    }
  }
}

function withJob(status: LeadershipStatus, runs: readonly PastRun[] | undefined): LeadershipStatus {
  if (runs === undefined) return status
  const [lastRun, nextRun] = [lastRunOf(runs), runs.find(({ outcome }) => outcome === 'due')]
  return newWithJson({
    ...status,
    jobStates: jobStatesOf(runs),
    ...(lastRun && { lastRun }),
    ...(nextRun && { nextRun }),
  })
}

async function withRuns(
  client: CoordinationClient,
  status: LeadershipStatus,
  timeoutMs: number,
): Promise<StatusWithRuns> {
  const { runs, problem } = await readableRuns(client, status.role, timeoutMs)
  if (problem !== undefined)
    printMessage(`Could not read the past runs of job ${JSON.stringify(status.role)}: ${problem}`)
  return runs.length === 0 ? status : newWithJson({ ...status, runs })
}

function isHeld({ state, authority }: LeadershipStatus): boolean {
  return (state === 'held' || state === 'unproven') && authority !== 'superseded'
}
