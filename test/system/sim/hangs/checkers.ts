/** What must hold of a story of hangs besides the guarantees of roles. */
import { codeOf } from '../../../support/code-of.js'
import { committedWrites, leasesOf } from '../checkers.js'
import { role } from '../jobs/plan.js'
import { dueOf } from './due.js'
import { type Call, isTimeout } from './history.js'
import { jobViolationsOf } from './job-checkers.js'
import type { Stage } from './plan.js'
import {
  type Evidence,
  handoverMs,
  hungAt,
  lateMs,
  nameOf,
  probesOf,
  roundingMs,
  successorOf,
  wallOf,
} from './readings.js'

/** The longest pause of `lead` between two terms. */
const longestPauseMs = 5_000
const stillRuns = /still runs/

export function hangViolationsOf(ended: Stage): string[] {
  const stage: Evidence = { ...ended, leases: leasesOf(ended.world) }
  const judges = [earlyTimeout, missedTimeout, overlap, lateHandover, lateReturn, lateClose, wrongOnError, hiddenHang]
  return [
    ...stage.history.calls.flatMap((call) => judges.flatMap((judge) => judge(stage, call) ?? [])),
    ...unlawfulEndings(stage),
    ...committedHangs(stage),
    ...rememberedHangs(stage),
    ...(stage.plan.kind === 'schedule' ? jobViolationsOf(stage) : []),
  ]
}

/** A function times out only while it runs, and only when it is due. The error names the role and the option. */
function earlyTimeout({ world }: Stage, call: Call): string | undefined {
  const { abort, settledAt = Number.POSITIVE_INFINITY } = call
  if (!isTimeout(abort?.reason)) return
  if (settledAt < abort.at - roundingMs) return `${nameOf(call)} timed out after it had settled`
  const earlyMs = dueOf(call).earliest - abort.at
  if (earlyMs > roundingMs) return `${nameOf(call)} timed out ${earlyMs.toFixed(0)} ms before it was due`
  world.counts.note(`timed out: ${call.hang ?? 'in a slow call'}`)
  const { message } = abort.reason
  return message.includes(role) && message.includes('progressTimeoutMs') ? undefined : `a timeout says: ${message}`
}

function missedTimeout(stage: Stage, call: Call): string | undefined {
  const dueAt = hungAt(stage, call)
  if (dueAt === undefined || (call.abort !== undefined && call.abort.at <= dueAt + lateMs)) return
  return `${nameOf(call)} was due to time out at ${dueAt.toFixed(0)}, but its signal did not abort then`
}

/** A process begins its next function only when the one before has settled or is due, also after a lost role. */
function overlap({ history }: Stage, call: Call): string | undefined {
  const freeAt = Math.min(call.settledAt ?? Number.POSITIVE_INFINITY, dueOf(call).earliest)
  const next = history.calls.slice(history.calls.indexOf(call) + 1).find(({ life }) => life === call.life)
  if (next === undefined || next.at >= freeAt - roundingMs) return
  return `${nameOf(next)} began beside ${nameOf(call)}, which had not timed out`
}

/** The leader resigns at once, also during `close`. A standby that waits takes the role. */
function lateHandover(stage: Evidence, call: Call): string | undefined {
  const { world, plan, leases } = stage
  const dueAt = hungAt(stage, call)
  if (plan.hasFaults || dueAt === undefined || !(isTimeout(call.abort?.reason) || call.hang === 'during close')) return
  const by = wallOf(stage, dueAt + handoverMs)
  const after = leases[leases.findLastIndex(({ token, member }) => token === call.token && member !== undefined) + 1]
  if (after === undefined || after.decidedAt > by) return `${nameOf(call)} kept its lease after its timeout`
  const successor = successorOf(stage, call, dueAt)
  if (successor === 'no standby') return
  world.counts.note('judged: a standby led in time')
  if (successor !== undefined && successor.decidedAt <= by && successor.member !== call.life.memberId) return
  return `no standby led within ${handoverMs} ms of the timeout of ${nameOf(call)}`
}

/** After a timeout the member competes again, unless it closes. That also holds after a lost role. */
function lateReturn(stage: Stage, call: Call): string | undefined {
  const dueAt = hungAt(stage, call)
  if (dueAt === undefined || stage.plan.hasFaults) return
  const by = dueAt + handoverMs + longestPauseMs
  const probes = probesOf(stage, call.life)
  if (call.hang === 'during close' || !probes.some(({ at }) => at > by)) return
  stage.world.counts.note(
    `judged: competed again, after ${isTimeout(call.abort?.reason) ? 'a TimeoutError' : 'another end'}`,
  )
  const isBack =
    probes.some(({ at, activity }) => at > dueAt && at <= by && activity === 'standing-by') ||
    stage.history.calls.some(({ life, term, at }) => life === call.life && term > call.term && at <= by + 2_000)
  return isBack ? undefined : `${nameOf(call)} timed out, but its member did not compete again`
}

/** During `close`, the timeout lets `lead` and `schedule` resolve. */
function lateClose(stage: Stage, call: Call): string | undefined {
  const dueAt = hungAt(stage, call)
  if (dueAt === undefined || stage.plan.hasFaults || call.abort?.reason !== call.life.signal.reason) return
  stage.world.counts.note('judged: a timeout during close')
  const ending = stage.history.endings.find(({ life, at }) => life === call.life && at >= call.at)
  if (ending !== undefined && ending.error === undefined && ending.at <= dueAt + handoverMs) return
  return `${nameOf(call)} timed out during close, but its call did not resolve then`
}

/** With `onError: 'reject'`, `lead` rejects with the signal's reason. */
function wrongOnError(stage: Stage, call: Call): string | undefined {
  const { plan, history, world } = stage
  if (plan.kind !== 'lead' || plan.onError !== 'reject' || plan.hasFaults || !isTimeout(call.abort?.reason)) return
  if (hungAt(stage, call) === undefined) return
  world.counts.note('judged: lead rejected with the timeout')
  if (history.endings.some(({ error }) => error === call.abort?.reason)) return
  return `${nameOf(call)} timed out, but lead did not reject with that error`
}

/** Without the option, a function that runs long after its term is a problem of health, also after its own `resign`. */
function hiddenHang(stage: Stage, call: Call): string | undefined {
  const { abort, settledAt = Number.POSITIVE_INFINITY } = call
  if (call.timeoutMs !== undefined || abort === undefined || call.hang === 'during close') return
  const probe = probesOf(stage, call.life).find(
    ({ at }) => at > abort.at + longestPauseMs + handoverMs && at < settledAt,
  )
  if (probe === undefined || stage.plan.hasFaults) return
  stage.world.counts.note('judged: a hang without the option is unhealthy')
  return stillRuns.test(probe.problem ?? '')
    ? undefined
    : `${nameOf(call)} outlasts its term, but health says: ${probe.problem}`
}

/** A call rejects only for a twin, or with the timeout of a term that it still led. `schedule` resolves only at the end. */
function unlawfulEndings({ history, plan }: Stage): string[] {
  return history.endings.flatMap(({ life, error }) => {
    const mayTimeOut = plan.kind === 'lead' && plan.onError === 'reject'
    const call = history.calls.findLast((one) => one.life === life && one.abort?.reason === error)
    const hasResigned = history.calls.some((one) => one.life === life && one.hang === 'after its own resign')
    const isLawful =
      error === undefined
        ? plan.kind === 'lead' || life.signal.aborted
        : codeOf(error) === 'SUPERSEDED' || (mayTimeOut && isTimeout(error) && (call !== undefined || hasResigned))
    return isLawful ? [] : [`${plan.kind} of ${life.process.name} ended with ${error}`]
  })
}

/** A `transact` that is open at the timeout never commits. */
function committedHangs({ history, world }: Stage): string[] {
  const writes = committedWrites(world)
  return history.calls.flatMap((call) => {
    if (call.openWrite === undefined || !isTimeout(call.abort?.reason)) return []
    world.counts.note('judged: an open transact was aborted')
    return writes.some(({ value }) => value === call.openWrite) ? [`${nameOf(call)} committed after its timeout`] : []
  })
}

/** Health does not count a function that has timed out. */
function rememberedHangs({ history }: Stage): string[] {
  const wrong = history.probes.find(({ life, at, problem = '' }) => {
    if (!stillRuns.test(problem) || life.process.wasPaused) return false
    const runs = (call: Call): boolean => Math.min(call.settledAt ?? at, dueOf(call).latest + lateMs) >= at
    return !history.calls.some((call) => call.life === life && call.at <= at && runs(call))
  })
  return wrong
    ? [`no function of ${wrong.life.process.name} counts at ${wrong.at}, but health says: ${wrong.problem}`]
    : []
}
