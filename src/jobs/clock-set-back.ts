/**
 * Finds a run that is recorded for a time which the broker's clock has not reached.
 *
 * Either the clock was ahead then, or it is behind now. The records cannot tell which, so the user chooses.
 */
import { dateOf } from '../base/runtime.js'
import type { RunRow } from '../format/notes/rows.js'
import { dealtWithUntil } from './plan.js'

/**
 * With `wait`, no run begins until the clock has passed the last one. With `run`, runs go on by the clock as it is now.
 */
export type ClockSetBack = 'wait' | 'run'

/** A smaller step is always waited out: the clocks of brokers differ, and a partition may move between them. */
const toleranceMs = 60_000

export function isSetBack(last: RunRow | undefined, now: number): boolean {
  return dealtWithUntil(last) - now > toleranceMs
}

/** Names both times and what follows from them; undefined if the last run does not lie ahead. */
export function clockProblem(
  role: string,
  journal: { readonly last: RunRow | undefined; now(): number },
  choice: ClockSetBack,
): string | undefined {
  const { last } = journal
  const now = journal.now()
  if (!isSetBack(last, now)) return undefined
  const [clock, recorded] = [now, dealtWithUntil(last)].map((ms) => dateOf(ms).toISOString())
  const outcome =
    choice === 'run'
      ? 'Runs go on, and due times until then may run a second time'
      : "No run begins until then. If the clock is right now, start the job with clockSetBack: 'run' (--clock-set-back run)"
  return `The broker's clock shows ${clock}, but the last run of '${role}' is recorded for ${recorded}. ${outcome}`
}
