/** Reports a run that holds up later runs. Health stays good, because a probe would kill a long run that is sound. */
import { withSignal } from '../base/linked-signal.js'
import { longestTimeoutMs, waitAtMost } from '../base/runtime.js'
import type { Term } from '../roles/term/term.js'
import type { Services } from '../services/services.js'

/** Settles as `run`, which begins `now`. Warns once if it outlasts a minute and one due time, or ten due times. */
export async function watchRun(
  { runtime, diagnostics, userWork }: Services,
  { role, signal }: Term,
  now: number,
  nextDue: (after: number) => number,
  run: Promise<void>,
): Promise<void> {
  const ended = Promise.allSettled([withSignal(run, signal)])
  let dueAt = nextDue(now)
  const longestMs = Math.max(dueAt - now, 60_000)
  for (let passed = 1; passed < 10 && dueAt - now < longestMs; passed++) dueAt = nextDue(dueAt)
  const limitMs = Math.min(dueAt - now, longestMs)
  for (let restMs = limitMs; restMs > 0; restMs -= longestTimeoutMs)
    if (await waitAtMost(runtime, Math.min(restMs, longestTimeoutMs), ended)) return await run
  const message = `A run of '${role}' has not ended after ${Math.round(limitMs / 1_000)} s, and holds up later runs. If it hangs, restart this process, and give the job a timeout`
  userWork.overdueRuns.add(role)
  diagnostics.alert({ role }, message)
  await ended.then(() => userWork.overdueRuns.delete(role))
  await run
}
