/** Runs a job that an outside scheduler starts on several machines, unless another start in the same period has done it. */
import type { Services } from '../context/services.js'
import type { Leadership } from '../term/leadership.js'
import { Journal } from './journal.js'
import type { MakeUp } from './plan.js'
import type { DueRun } from './runs.js'

export interface OncePer {
  readonly periodMs: number
  /** Monotonic instant of this start. The wait for the role must not carry a start into the next period. */
  readonly startedAt: number
  readonly interrupted: MakeUp
  /** Ends the wait for the topic of notes, with its reason. */
  readonly signal?: AbortSignal
}

/**
 * A period counts from the start that ran, because starts around the full hour would fall into two periods of the calendar. It ends a tenth
 * early, because the next start may come from a machine whose clock is ahead.
 */
const periodShare = 0.9

/** Resolves with what `job` gave, or with undefined if there was nothing to do. */
export async function runOncePer<End extends { readonly outcome: 'done' | 'failed' | 'interrupted' }>(
  services: Services,
  leadership: Leadership,
  { periodMs, startedAt, interrupted, signal }: OncePer,
  job: (run: DueRun) => Promise<End>,
): Promise<End | undefined> {
  const journal = await Journal.open(services, leadership, { signal })
  const { last } = journal
  let run: DueRun = { dueAt: journal.now() - Math.floor(services.runtime.monotonicNow() - startedAt), attempt: 1 }
  if (last !== undefined && last.outcome !== 'skipped' && run.dueAt - last.dueAt < periodShare * periodMs) {
    if (last.outcome !== 'interrupted' || interrupted === 'skip') return undefined
    run = { dueAt: last.dueAt, attempt: last.attempt + 1 }
  }
  signal?.throwIfAborted()
  const row = journal.newRow('running', run)
  await journal.record([row])
  const end = await job(run)
  // The next leader finds a run that was cut off by its missing end.
  if (end.outcome !== 'interrupted') await journal.record([{ ...row, outcome: end.outcome, endedAt: journal.now() }])
  return end
}
