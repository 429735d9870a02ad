/** What must hold of a story of jobs besides the guarantees of roles, judged from the raw logs and from what callers got. */
import { type CommittedWrite, committedWrites } from '../checkers.js'
import type { JobCall } from './history.js'
import { hasCrashedOut, lastRows, type NotesLog, notesLogOf } from './notes-log.js'
import {
  clockSpreadMs,
  cronMs,
  firstPauseMs,
  inputPartitions,
  notedKey,
  type Plan,
  periodMs,
  readerGroup,
  role,
  type Stage,
} from './plan.js'

/** A lone `tryAcquire` ends within so many leases. */
const leasesToAcquire = 3
/** The part of its period for which a run of `runOncePer` counts. */
const periodShare = 0.9
const roundingMs = 2

export function jobViolationsOf(stage: Stage): string[] {
  const writes = committedWrites(stage.world)
  const log = notesLogOf(stage.world)
  return [
    ...untakenRoles(stage),
    ...(stage.plan.kind === 'cron' ? omittedRuns(stage) : omittedDueTimes(stage, log)),
    ...repeatedRuns(stage.history.jobCalls, stage.plan, log),
    ...unrecordedRuns(stage, log),
    ...earlyRuns(stage),
    ...tornNotes(stage, log, writes),
    ...staleRecalls(stage, log, writes),
    ...wrongResponses(stage, writes),
  ]
}

/** A lone caller leads in time. One that is hindered may die or get `TRANSPORT`, but is never told that the role is taken. */
function untakenRoles({ world, history }: Stage): string[] {
  return history.visits.flatMap(({ life, isAlone, isHindered, from, acquired }) => {
    if (!isAlone || (isHindered && (acquired === undefined || acquired.result === 'TRANSPORT'))) return []
    if (acquired?.result !== 'led')
      return [`${role} is free, but tryAcquire of ${life} gave ${acquired?.result ?? 'no result'}`]
    world.counts.note('judged: a free role was taken')
    const ms = acquired.at - from
    return isHindered || ms <= leasesToAcquire * world.setting.leaseMs ? [] : [`${life} took ${ms} ms for a free role`]
  })
}

/** The job is due for a lone caller. `runOncePer` says truly whether it has called the job. */
function omittedRuns({ history }: Stage): string[] {
  return history.visits.flatMap(({ life, isAlone, isHindered, acquired, hasRun }) => {
    const isCalled = history.jobCalls.some((call) => call.life === life)
    if (hasRun === !isCalled) return [`runOncePer of ${life} gave ${hasRun}, which is not true`]
    const isDue = isAlone && acquired?.result === 'led' && (!isHindered || hasRun === false)
    return isDue && !isCalled ? [`the job was due, but ${life} did not run it`] : []
  })
}

/** Each due time of the quiet time runs. Each earlier one has a row, and an interrupted run is made up if the options say so. */
function omittedDueTimes({ world, history, plan }: Stage, log: NotesLog): string[] {
  const { quiet, jobCalls } = history
  if (quiet === undefined) return ['no scheduled run began after the last fault']
  const rows = lastRows(log)
  const found: string[] = []
  for (let dueAt = rows[0]?.dueAt ?? quiet.from; dueAt <= quiet.to; dueAt += cronMs) {
    const last = rows.findLast((row) => row.dueAt <= dueAt && dueAt <= (row.lastDueAt ?? row.dueAt))
    if (last === undefined) found.push(`the due time ${dueAt} was neither run nor recorded as skipped`)
    else if (last.outcome === 'running' || (last.outcome === 'interrupted' && plan.interrupted === 'run')) {
      found.push(`the run of ${dueAt} was left ${last.outcome}`)
    }
    if (dueAt < quiet.from) continue
    world.counts.note('judged: a due time ran')
    if (!jobCalls.some((call) => call.dueAt === dueAt)) found.push(`the job was due at ${dueAt}, but did not run`)
  }
  return found
}

/**
 * No run begins for a due time, or in a period, whose run has finished. With `interrupted: 'skip'`, none begins twice.
 * A repeat needs a new term, or the pause after an error of Kafka.
 */
export function repeatedRuns(
  calls: readonly JobCall[],
  plan: Pick<Plan, 'kind' | 'interrupted'>,
  { runs }: NotesLog,
): string[] {
  const countsForMs = plan.kind === 'cron' ? periodShare * periodMs : 1
  return calls.flatMap((call) => {
    const covers = (earlier: Pick<JobCall, 'dueAt' | 'term'>): boolean =>
      earlier.term <= call.term && call.dueAt - earlier.dueAt < countsForMs
    const finished = runs.find((run) => isFinished(run) && run.decidedAt <= call.at && covers(run))
    if (finished !== undefined) {
      return [`${call.life} ran the job of ${call.dueAt}, though the run of ${finished.dueAt} was ${finished.outcome}`]
    }
    const begun = calls.slice(0, calls.indexOf(call)).find(covers)
    const isLater = call.term !== begun?.term || call.at - begun.at >= firstPauseMs - clockSpreadMs
    const mayRepeat = plan.interrupted === 'run' && call.attempt > (begun?.attempt ?? 0) && isLater
    return begun === undefined || mayRepeat ? [] : [`${call.life} ran the job of ${call.dueAt} after ${begun.life}`]
  })
}

function isFinished({ outcome }: NotesLog['runs'][number]): boolean {
  return outcome === 'done' || outcome === 'failed'
}

/** A run is committed before it begins. It is finished only if it has begun, and at the latest when `runOncePer` resolves. */
function unrecordedRuns({ history }: Stage, log: NotesLog): string[] {
  const { runs } = log
  const isSame = (one: Pick<JobCall, 'dueAt' | 'term'>) => (other: typeof one) =>
    one.dueAt === other.dueAt && one.term === other.term
  const unrecorded = history.jobCalls.filter((call) => {
    const hasReturned = history.visits.some(({ life, hasRun }) => life === call.life && hasRun === true)
    return !runs.filter(isSame(call)).some(({ outcome }) => outcome === (hasReturned ? 'done' : 'running'))
  })
  // The last of five crashes may come between the commit and the call of the job.
  const isGivenUp = (run: NotesLog['runs'][number]): boolean => run.outcome === 'failed' && hasCrashedOut(log, run)
  const invented = runs.filter((run) => isFinished(run) && !isGivenUp(run) && !history.jobCalls.some(isSame(run)))
  return [
    ...unrecorded.map(({ life, dueAt }) => `the run of ${dueAt} by ${life} is not recorded`),
    ...invented.map(({ dueAt, outcome }) => `the run of ${dueAt} is recorded as ${outcome}, but never began`),
  ]
}

/** No run begins before the fastest broker's clock shows its due time. */
function earlyRuns({ world, history }: Stage): string[] {
  const aheadMs = Math.max(...world.brokerClocks.aheadMs.values())
  return history.jobCalls
    .filter(({ dueAt, at }) => dueAt > at + aheadMs + roundingMs)
    .map(({ life, dueAt, at }) => `${life} ran the job of ${dueAt} at ${at}`)
}

/** An acknowledged note is stored once. A note of `send` is stored if its record is, and only then. */
function tornNotes({ world, history }: Stage, { notes }: NotesLog, writes: readonly CommittedWrite[]): string[] {
  return history.notes.flatMap(({ text, hasRecord, isAcked }) => {
    const stored = notes.filter((note) => note.text === text).length
    if (stored > 1 || (isAcked && stored === 0)) return [`the note '${text}' is stored ${stored} times`]
    if (!hasRecord) return []
    world.counts.note(stored === 1 ? 'judged: a note with its record' : 'judged: neither note nor record')
    const records = writes.filter(({ value }) => value === text).length
    return records === stored ? [] : [`the note '${text}' is stored ${stored} times, and its record ${records} times`]
  })
}

/** A leader reads nothing uncommitted, and nothing older than the last write of an earlier term or its own acknowledged one. */
function staleRecalls({ history }: Stage, { notes }: NotesLog, writes: readonly CommittedWrite[]): string[] {
  const records = writes.filter(({ key }) => key === notedKey).map(({ value, term }) => ({ text: value, term }))
  return history.recalls.flatMap(({ call, life, term, text, own }) => {
    const log = call === 'lastNote' ? notes : records
    const known = log.findLastIndex((one) => one.term < term || own.includes(one.text))
    const isLawful = text === undefined ? known < 0 : log.slice(Math.max(0, known)).some((one) => one.text === text)
    return isLawful ? [] : [`${call} of ${life} gave '${text}', where '${log[known]?.text}' was committed`]
  })
}

/** In each partition, each input has one response, in order, and the group stands behind the last input. */
function wrongResponses({ world, history }: Stage, writes: readonly CommittedWrite[]): string[] {
  const responses = writes.filter(({ key }) => key.startsWith('input '))
  world.counts.note('judged: a response', responses.length)
  const offsets = world.cluster.committedOffsets(readerGroup)
  return [...Array(inputPartitions).keys()].flatMap((partition) => {
    const own = responses.filter(({ key }) => Number(key.split(' ')[1]) % inputPartitions === partition)
    const wrong = own.findIndex(({ key }, index) => key !== `input ${index * inputPartitions + partition}`)
    if (wrong >= 0)
      return [`response ${wrong} in partition ${partition}, of ${own[wrong]?.value}, is for ${own[wrong]?.key}`]
    const inputs = Math.ceil((history.inputs - partition) / inputPartitions)
    const offset = offsets.find((one) => one.partition === partition)?.offset
    if (own.length === inputs && offset === BigInt(inputs)) return []
    return [
      `${inputs} inputs of partition ${partition} have ${own.length} responses, and the group stands at ${offset}`,
    ]
  })
}
