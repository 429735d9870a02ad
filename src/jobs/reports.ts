/** What the leader of a schedule logs about a run that did not succeed, and the way out. */
import { dateOf } from '../base/runtime.js'
import { shellWord } from '../base/shell-word.js'
import { thrownText } from '../base/thrown.js'
import type { RunRequest } from '../format/notes/orders.js'
import type { RunRow } from '../format/notes/rows.js'
import type { Term } from '../roles/term/term.js'
import type { Attempt } from './attempt.js'
import type { Schedule } from './next-step.js'
import { repeatIdOf } from './orders.js'
import type { ScheduleChange } from './plan.js'
import { countedAttempts, defaultLimit, restOfPause } from './repeats.js'

const interruptionAdvice = 'Check whether the job crashes the process or blocks the event loop, as execSync does'

const blockCause =
  'its process blocked the event loop until the lease had expired. Replace synchronous calls such as execSync, or raise leaseMs'

const iso = (at: number): string => dateOf(at).toISOString()

export function nameOf(role: string, { dueAt }: RunRow): string {
  return `The run of '${role}' that was due at ${iso(dueAt)}`
}

/** The command for an order. A name that begins with a dash would pass for a flag. */
function orderCommand(verb: 'trigger' | 'resume', role: string, flags = ''): string {
  const name = shellWord(role)
  return role.startsWith('-') ? `mandate ${verb}${flags} -- ${name}` : `mandate ${verb} ${name}${flags}`
}

const rerunAdvice = (role: string, run: RunRow): string =>
  `Then repeat the run with \`${orderCommand('trigger', role, ` --due ${iso(run.dueAt)} --id ${repeatIdOf(run)}`)}\``

export function failureReport(term: Term, { ending, error }: Attempt, end: RunRow, schedule: Schedule): string {
  const how = end.outcome === 'failed' ? 'failed' : 'was interrupted'
  const cause = ending === 'stalled' && term.wasBlocked ? blockCause : thrownText(error)
  return `${nameOf(term.role, end)} ${how}: ${cause}. ${sequelOf(term, ending, end, schedule)}`
}

function sequelOf(term: Term, ending: Attempt['ending'], end: RunRow, schedule: Schedule): string {
  // After a block the lease can be over, although no timer has aborted the signal yet.
  const isOver = term.leaseRestMs <= 0 || term.ended !== undefined
  const sooner = isOver && ending === 'stalled' ? ', or at once on a standby' : ''
  if (end.retryAt !== undefined)
    return `Attempt ${end.attempt + 1} follows in ${restOfPause(end, 0) / 1_000} s${sooner}`
  if (isOver && schedule.interrupted === 'run' && countedAttempts(end) !== schedule.maxAttempts) {
    const last =
      ending === 'stalled' ? `. Otherwise it is not retried. Fix the cause. ${rerunAdvice(term.role, end)}` : ''
    return `${term.leaseRestMs <= 0 ? 'Its lease had expired' : 'Its term had ended'}, so another leader may run it again${last}`
  }
  const advice = schedule.retries
    ? '. Retries end at the next due time, and at maxAttempts, or else after 5 failures'
    : ". To retry such runs, set onError: 'retry'"
  const option = ending === 'failed' ? advice : ''
  return `It is not retried${end.attempt > 1 ? ` after attempt ${end.attempt}` : ''}; the schedule continues. Fix the cause. ${rerunAdvice(term.role, end)}${option}`
}

/** `run` is the row from before it was given up. */
export function givenUpReport(role: string, run: RunRow, { maxAttempts }: Schedule): string {
  return `${nameOf(role, run)} has failed: ${whyOver(run, maxAttempts)}. ${rerunAdvice(role, run)}`
}

function whyOver({ outcome, attempt, stalls = 0 }: RunRow, maxAttempts: number | undefined): string {
  if (outcome !== 'interrupted')
    return `the next due time or the options of this leader leave no room for attempt ${attempt + 1}. The schedule continues. Fix the cause`
  if (maxAttempts !== undefined)
    return `attempt ${attempt} was interrupted, and maxAttempts is ${maxAttempts}. The schedule continues. ${interruptionAdvice}`
  if (stalls >= defaultLimit)
    return `errors of Kafka or a blocked event loop have interrupted ${stalls} attempts. The schedule continues. Check the topics that the job uses, and its synchronous calls`
  return `its leader has crashed in ${defaultLimit} attempts or more. The schedule continues. Find out what ends the process, such as a lack of memory. The cause can be any job or other code of that process`
}

export function repeatReport(role: string, again: RunRow): string {
  return `${nameOf(role, again)} begins attempt ${again.attempt}, because its leader crashed or lost the role. An outage of Kafka can cause that, and so can the job. ${interruptionAdvice}. Raise leaseMs for a job that must block, or limit the attempts with maxAttempts`
}

export function pauseReport(role: string, pausedAt: number): string {
  return `The job '${role}' is paused since ${iso(pausedAt)}, so its due times are skipped. To end the pause, run \`${orderCommand('resume', role)}\``
}

export function lapseReport(role: string, { id, orderedAt }: RunRequest): string {
  return `The request ${JSON.stringify(id)} for a run of '${role}' has lapsed, because no leader began it within 24 hours of ${iso(orderedAt)}. If the run is still wanted, trigger it again`
}

/** The dropped due time may lie ahead, so the advice is an extra run. */
export function changeReport(role: string, cron: string, { awaited }: ScheduleChange, first: number): string {
  return `The schedule of '${role}' has changed to '${cron}', so nothing runs for ${iso(awaited)}, and the next due time is ${iso(first)}. If the job cannot wait, run \`${orderCommand('trigger', role)}\``
}
