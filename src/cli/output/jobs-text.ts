/** Writes the jobs in the list of all roles for people. */
import type { PastRun } from '../../index.js'
import { type JobState, jobStatesOf } from '../job-states.js'
import { tableText } from './results.js'
import { dueText, outcomeOf } from './runs-text.js'
import { nothing } from './status-text.js'

const stateWords: Readonly<Record<JobState, string>> = {
  overdue: 'overdue',
  failing: 'failing',
  interrupted: 'interrupted again and again',
  paused: 'paused',
  'pause-unconfirmed': 'pause unconfirmed',
  'trigger-waits': 'trigger waits',
}

/** The newest attempt. A skipped due time is none. */
export function lastRunOf(runs: readonly PastRun[]): PastRun | undefined {
  return runs.find(({ outcome }) => outcome !== 'due' && outcome !== 'skipped')
}

/** The cell of a role in the table of all roles: the states of its job, or else the outcome of its last run. */
export function jobCell(runs: readonly PastRun[] | undefined): string {
  if (runs === undefined) return nothing
  return statesText(runs) || (lastRunOf(runs)?.outcome ?? 'no run yet')
}

/** The jobs that need a look, to append to the table of all roles. It also has jobs that nobody leads now. */
export function troubledJobsBlock(jobs: ReadonlyMap<string, readonly PastRun[]>): string {
  const rows = [...jobs]
    .filter(([, runs]) => jobStatesOf(runs).length > 0)
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([role, runs]) => {
      const last = lastRunOf(runs)
      return [role, statesText(runs), last ? dueText(last.dueAt) : nothing, last ? outcomeOf(last) : nothing]
    })
  if (rows.length === 0) return ''
  const table = tableText({ columns: ['JOB', 'STATE', 'LAST RUN WAS DUE', 'OUTCOME'], rows })
  return `\n\nThese jobs need a look; mandate describe JOB lists their runs:\n\n${table}`
}

function statesText(runs: readonly PastRun[]): string {
  return jobStatesOf(runs)
    .map((state) => stateWords[state])
    .join(', ')
}
