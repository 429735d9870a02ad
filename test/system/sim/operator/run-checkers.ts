/** What must hold of the runs of a job that takes orders, judged from the raw log and from what each call of the job did. */
import { crashLimit } from '../jobs/notes-log.js'
import { clockSpreadMs } from '../jobs/plan.js'
import type { Entry, JobLog } from './log.js'
import { dueTimeFrom, type JobCall, type Plan, type Stage } from './plan.js'

const roundingMs = 2

export function runViolationsOf(stage: Stage, log: JobLog, lastDueAt: number): string[] {
  return [
    ...untrueRows(stage, log),
    ...overlaps(stage),
    ...log.attempts.flatMap((attempt) => wrongAttempt(stage, log, attempt)),
    ...unfinishedRuns(stage.plan, log),
    ...wrongDueTimes(stage, log, lastDueAt),
  ]
}

export function nameOf({ attempt, dueAt, triggerId }: Entry): string {
  return `attempt ${attempt} of ${dueAt}${triggerId === undefined ? '' : ` for '${triggerId}'`}`
}

/** Each call of the job is committed before it begins, and comes after its due time. Done means done. */
function untrueRows({ world, jobCalls }: Stage, { attempts }: JobLog): string[] {
  const aheadMs = Math.max(...world.brokerClocks.aheadMs.values())
  return [
    ...jobCalls
      .filter((call) => !attempts.some((attempt) => attempt.call === call))
      .map(({ attempt, dueAt }) => `attempt ${attempt} of ${dueAt} began without a committed row`),
    ...jobCalls
      .filter(({ dueAt, at }) => dueAt > at + aheadMs + roundingMs)
      .map(({ dueAt, at }) => `the run of ${dueAt} began at ${at}`),
    ...attempts
      .filter(({ outcome, call }) => outcome === 'done' && call?.end !== 'finished')
      .map((attempt) => `${nameOf(attempt)} is done, but has ${attempt.call?.end}`),
  ]
}

function overlaps({ jobCalls }: Stage): string[] {
  return jobCalls.flatMap((call, index) => {
    const before = jobCalls.slice(0, index).findLast(({ term }) => term === call.term)
    if (before === undefined || (before.endedAt ?? Number.POSITIVE_INFINITY) <= call.at) return []
    return [`term ${call.term} began the run of ${call.dueAt} beside that of ${before.dueAt}`]
  })
}

/** The attempts of a run are those of one request, or those that the schedule has made at one due time. */
function isSameRun(one: Entry, other: Entry): boolean {
  return one.triggerId === other.triggerId && (one.triggerId !== undefined || one.dueAt === other.dueAt)
}

/** An attempt that is not the first of its run needs a reason, and so does a run that is given up. */
function wrongAttempt({ world, plan }: Stage, { attempts }: JobLog, attempt: Entry): string[] {
  const earlier = attempts.slice(0, attempts.indexOf(attempt))
  const own = [...earlier.filter((one) => isSameRun(one, attempt)), attempt]
  const atDueTime = [...earlier.filter(({ dueAt }) => dueAt === attempt.dueAt), attempt]
  const found: string[] = []
  const wrong = (what: string): void => void found.push(`${nameOf(attempt)} ${what}`)

  const before = own.at(-2)
  if (before !== undefined) {
    const kind = attempt.triggerId === undefined ? 'due' : 'requested'
    world.counts.note(`judged: a ${kind} run was repeated after it was ${before.outcome}`)
    if (atDueTime.indexOf(before) < 0) wrong(`is a second run, after that of ${before.dueAt}`)
    const isRepeated =
      before.outcome === 'failed'
        ? plan.onError === 'retry'
        : before.outcome === 'interrupted' && plan.interrupted === 'run'
    if (!isRepeated) wrong(`follows an attempt that is ${before.outcome}`)
    else if (atDueTime.at(-2)?.outcome === 'done') wrong('follows a run by hand that is done')
    if (earlier.at(-1) !== before) world.counts.note('judged: a repeat has waited behind a requested run')
    const nextDueAt = dueTimeFrom(plan, (before.endedAt ?? 0) + clockSpreadMs)
    const isLate = (attempt.beganAt ?? 0) > nextDueAt + clockSpreadMs
    if (kind === 'due' && before.outcome === 'failed' && isLate) wrong(`is a retry after the due time ${nextDueAt}`)
  }
  if (own.length > (plan.maxAttempts ?? Number.POSITIVE_INFINITY) + (attempt.triggerId === undefined ? 0 : 1))
    wrong(`is attempt ${own.length} of its run`)
  if (attempt.droppedAt !== undefined) {
    world.counts.note('judged: a retry was dropped')
    const from = attempt.triggerId === undefined ? attempt.dueAt + 1 : (attempt.beganAt ?? 0) - clockSpreadMs
    if (attempt.droppedAt + clockSpreadMs < dueTimeFrom(plan, from)) wrong('lost its retry before the next due time')
  }
  // The end of a standby that is older than the run may be a deploy.
  const isNew = (call: JobCall): boolean => call.scheduledAt > (own[0]?.beganAt ?? 0) + clockSpreadMs
  const crashes = own.filter(({ call }, index) => call?.end === 'crashed' && (index === 0 || isNew(call))).length
  // Nobody can tell whether a leader that was deposed had crashed before.
  if (crashes > crashLimit + world.counts.of('fault: operator deposes')) wrong(`is crash ${crashes} of its run`)

  const hasFailed = attempt.call?.end === 'thrown' || attempt.call?.end === 'met an error of Kafka'
  if (attempt.outcome === 'failed' && !hasFailed) {
    world.counts.note(
      `judged: a run was given up ${plan.maxAttempts === undefined ? 'after crashes' : 'at maxAttempts'}`,
    )
    if (!mayGiveUp(plan, own, atDueTime)) wrong('was given up too early')
  }
  if (attempt.outcome === 'done' && own.filter(({ call }) => call?.isDeployed).length > crashLimit)
    world.counts.note('judged: a run has outlasted six deploys')
  return found
}

/** A repeat by hand does not count towards `maxAttempts`, and a deploy is no crash. */
function mayGiveUp({ maxAttempts }: Plan, own: readonly Entry[], atDueTime: readonly Entry[]): boolean {
  if (maxAttempts === undefined) return atDueTime.filter(({ call }) => call?.isDeployed !== true).length >= crashLimit
  const byHand = new Set(atDueTime.flatMap(({ triggerId }) => triggerId ?? [])).size
  return own.length >= maxAttempts || atDueTime.length - byHand >= maxAttempts
}

/** In the end, no due time's last attempt is left running, or waits for a repeat. */
export function unfinishedRuns({ interrupted }: Plan, { attempts }: JobLog): string[] {
  return attempts.flatMap((attempt) => {
    const { outcome, dueAt } = attempt
    const isLast = attempts.findLast((one) => one.dueAt === dueAt) === attempt
    const waits = outcome === 'interrupted' ? interrupted === 'run' : attempt.retryAt !== undefined
    const isOpen = outcome === 'running' || (isLast && waits)
    return isOpen ? [`${nameOf(attempt)} was left ${outcome}`] : []
  })
}

/** Each due time has one run of the schedule or lies in one skipped stretch, whatever was requested in between. */
function wrongDueTimes({ world, plan }: Stage, { attempts, skipped }: JobLog, lastDueAt: number): string[] {
  const { periodMs, missed } = plan
  const scheduled = attempts.filter(({ triggerId }) => triggerId === undefined)
  const found = [...scheduled, ...skipped]
    .filter(({ dueAt }) => dueAt % periodMs !== 0)
    .map(({ dueAt, outcome }) => `${dueAt} is ${outcome}, but was neither due nor requested`)
  const firstDueAt = Math.min(...[...scheduled, ...skipped].map(({ dueAt }) => dueAt))
  for (let dueAt = firstDueAt; dueAt <= lastDueAt; dueAt += periodMs) {
    const stretches = skipped.filter((one) => one.dueAt <= dueAt && dueAt <= (one.lastDueAt ?? one.dueAt))
    const hasRun = scheduled.some((one) => one.dueAt === dueAt)
    const times = stretches.length + (hasRun ? 1 : 0)
    if (times === 0) found.push(`the due time ${dueAt} was neither run nor recorded as skipped`)
    if (times > 1) found.push(`the due time ${dueAt} is skipped ${stretches.length} times${hasRun ? ', and ran' : ''}`)
    if (hasRun) world.counts.note('judged: a due time ran')
  }
  for (const stretch of skipped) {
    const next = (stretch.lastDueAt ?? stretch.dueAt) + periodMs
    const isMadeUp = scheduled.some(({ dueAt }) => dueAt === next)
    const isPaused = skipped.some(({ dueAt, reason }) => reason === 'paused' && [next, stretch.dueAt].includes(dueAt))
    if (missed === 'run' && !isMadeUp && !isPaused) found.push(`no run makes up for the due time ${next - periodMs}`)
  }
  return found
}
