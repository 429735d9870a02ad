/** Reports a run that holds up later runs. Health stays good, because a probe would kill a long run that is sound. */
import { withSignal } from '../base/linked-signal.js'
import { longestTimeoutMs, waitAtMost } from '../base/runtime.js'
import type { RunRow } from '../format/notes/rows.js'
import type { Term } from '../roles/term/term.js'
import type { Services } from '../services/services.js'
import type { RoleRows } from '../topics/notes-view.js'

/** A run is overdue when it has outlasted this time and one due time, or this many due times. */
const limit = { ms: 60_000, dueTimes: 10 }

/** The rule of `watchRun` for an observer, which knows only one due time behind the run's. Pure. */
export function isOverdue({ due, orders }: RoleRows, run: RunRow, now: number): boolean {
  const { dueAt, beganAt = dueAt } = run
  const { pausedAt = Infinity, resumedAt = Infinity } = orders?.pause ?? {}
  // The stored due time stays behind during a pause.
  if (due === undefined || now < due.dueAt || (pausedAt <= beganAt && beganAt < resumedAt)) return false
  // Only a first attempt by the schedule shows the time between two due times.
  const stepMs = run.triggerId === undefined && run.attempt === 1 ? due.dueAt - dueAt : Infinity
  return now - beganAt >= limit.ms || now >= dueAt + limit.dueTimes * stepMs
}

/** Settles as `run`, which begins `now`. Warns once if it is overdue. */
export async function watchRun(
  { runtime, diagnostics, userWork }: Services,
  { role, signal }: Term,
  now: number,
  nextDue: (after: number) => number,
  run: Promise<void>,
): Promise<void> {
  const ended = Promise.allSettled([withSignal(run, signal)])
  let dueAt = nextDue(now)
  const longestMs = Math.max(dueAt - now, limit.ms)
  for (let passed = 1; passed < limit.dueTimes && dueAt - now < longestMs; passed++) dueAt = nextDue(dueAt)
  const limitMs = Math.min(dueAt - now, longestMs)
  for (let restMs = limitMs; restMs > 0; restMs -= longestTimeoutMs)
    if (await waitAtMost(runtime, Math.min(restMs, longestTimeoutMs), ended)) return await run
  const message = `A run of '${role}' has not ended after ${Math.round(limitMs / 1_000)} s, and holds up later runs. If it hangs, restart this process, and give the job a timeout`
  userWork.overdueRuns.add(role)
  diagnostics.alert({ role }, message)
  await ended.then(() => userWork.overdueRuns.delete(role))
  await run
}
