/** What must hold of a job whose runs hang, or keep failing on some machines. */
import { codeOf } from '../../../support/code-of.js'
import { repeatedRuns } from '../jobs/checkers.js'
import { type NotesLog, notesLogOf } from '../jobs/notes-log.js'
import { type Call, isTimeout } from './history.js'
import type { Stage } from './plan.js'
import { type Evidence, handoverMs, hungAt, nameOf, probesOf, roundingMs, successorOf, wallOf } from './readings.js'

export function jobViolationsOf(stage: Evidence): string[] {
  const { history, plan, world } = stage
  const log = notesLogOf(world)
  const runs = history.calls.flatMap(({ run }) => run ?? [])
  return [
    ...repeatedRuns(runs, { kind: 'schedule', interrupted: plan.interrupted }, log),
    ...history.calls.flatMap((call) => unfailedHang(stage, call, log) ?? []),
    ...(plan.hasFaults ? [] : history.calls.flatMap((call) => wrongMove(stage, call) ?? [])),
  ]
}

/** A hung run is recorded as `failed`, so nobody repeats it. Under faults, its term may end before that record. */
function unfailedHang(stage: Stage, call: Call, { runs }: NotesLog): string | undefined {
  const hangsInClose = call.hang === 'during close' && hungAt(stage, call) !== undefined
  if (!isTimeout(call.abort?.reason) && !hangsInClose) return
  const { outcome } = runs.findLast(({ dueAt, term }) => dueAt === call.run?.dueAt && term === call.term) ?? {}
  if (outcome === 'failed') stage.world.counts.note('judged: a hung run has failed')
  const isCutOff = outcome !== 'done' && (stage.plan.hasFaults || hungAt(stage, call) === undefined)
  return outcome === 'failed' || isCutOff ? undefined : `${nameOf(call)} timed out, but its run is ${outcome}`
}

/**
 * After a failed run the leader hands over if a standby waits, and two or more runs in a row have failed over at least
 * a lease. Otherwise it keeps its term. It stays healthy either way.
 */
function wrongMove(stage: Evidence, call: Call): string | undefined {
  const { history, world } = stage
  if (call.hasFailed !== true) return
  const ofTerm = history.calls.filter(({ term }) => term === call.term)
  const upToNow = ofTerm.slice(0, ofTerm.indexOf(call) + 1)
  const failures = upToNow.slice(upToNow.findLastIndex(({ hasFailed }) => hasFailed !== true) + 1)
  const isRipe = failures.length >= 2 && call.at - (failures[0]?.at ?? 0) >= world.setting.leaseMs - roundingMs
  const probe = probesOf(stage, call.life).find(({ at }) => at > call.at + handoverMs)
  if (probe === undefined) return
  if (probe.problem !== undefined) return `${nameOf(call)} has failed, and health says: ${probe.problem}`
  const hasResigned = codeOf(call.abort?.reason) === 'RESIGNED'
  if (!isRipe || stage.plan.members === 1) {
    world.counts.note('judged: a failing job stayed')
    return hasResigned ? `${nameOf(call)} gave up the role after ${failures.length} failed runs` : undefined
  }
  const successor = successorOf(stage, call, call.at)
  if (successor === 'no standby') return
  world.counts.note('judged: a failing job moved')
  const isInTime = successor !== undefined && successor.decidedAt <= wallOf(stage, call.at + handoverMs)
  if (isInTime && successor.member !== call.life.memberId) return
  return `${nameOf(call)} is failed run ${failures.length} in a row, but no standby took over`
}
