/**
 * Decides whether and when a run gets another attempt. Pure: all times are arguments, in ms since 1970 by the broker's
 * clock. The counts and the pause are in the run's rows, so each leader decides alike.
 */
import type { RunRow } from '../format/notes/rows.js'
import type { MakeUp } from './plan.js'

/**
 * How an attempt ended. It is `cut-off` by a shutdown or the loss of the role, and `stalled` by an error of the library
 * that may pass, as in an outage of Kafka.
 */
export type Ending = 'done' | 'cut-off' | 'stalled' | 'failed' | 'hung'

export interface RepeatRules {
  readonly interrupted: MakeUp
  readonly maxAttempts?: number | undefined
  /** A failed run is retried before this time, which is the next due time. Undefined if it is never retried. */
  readonly retriesBefore?: number | undefined
}

/** Without `maxAttempts`, a run ends after this many failures, or this many stalls. */
const defaultLimit = 5
const firstPauseMs = 10_000
/** No due time ends the repeats of a stalled run, and its pauses hold up later runs. */
const longestStallPauseMs = 600_000

/** The row that ends the attempt which `row` began. */
export function endOf(row: RunRow, ending: Ending, endedAt: number, rules: RepeatRules): RunRow {
  const { interrupted, maxAttempts, retriesBefore = 0 } = rules
  const pauseMs = (count: number): number => firstPauseMs * 2 ** (count - 1)
  switch (ending) {
    case 'done':
      return { ...row, endedAt, outcome: 'done' }
    case 'hung':
      return { ...row, endedAt, outcome: 'failed' }
    case 'cut-off':
      return { ...row, endedAt, outcome: 'interrupted' }
    case 'failed': {
      const failures = (row.failures ?? 0) + 1
      const retryAt = endedAt + pauseMs(failures)
      const end: RunRow = { ...row, endedAt, outcome: 'failed' }
      return isLast(row, failures, maxAttempts) || retryAt >= retriesBefore ? end : { ...end, failures, retryAt }
    }
    case 'stalled': {
      const stalls = (row.stalls ?? 0) + 1
      const end: RunRow = { ...row, endedAt, outcome: 'interrupted', stalls }
      if (interrupted === 'skip') return end
      if (isLast(row, stalls, maxAttempts)) return { ...end, outcome: 'failed' }
      return { ...end, retryAt: endedAt + Math.min(pauseMs(stalls), longestStallPauseMs) }
    }
  }
}

/** Whether the newest run is repeated. With `give-up`, it waits for an attempt that the rules no longer allow. */
export function fateOf(last: RunRow, now: number, rules: RepeatRules): 'over' | 'give-up' | 'repeat' {
  const { interrupted, maxAttempts, retriesBefore = 0 } = rules
  const isInterrupted = last.outcome === 'interrupted'
  if (isInterrupted ? interrupted === 'skip' : last.retryAt === undefined) return 'over'
  const isInTime = isInterrupted || now + restOfPause(last, now) < retriesBefore
  return isInTime && !isLast(last, last.stalls ?? 0, maxAttempts) ? 'repeat' : 'give-up'
}

function isLast({ attempt }: RunRow, count: number, maxAttempts: number | undefined): boolean {
  return maxAttempts === undefined ? count >= defaultLimit : attempt >= maxAttempts
}

/** In ms. A clock that was set back does not make the pause longer. */
export function restOfPause({ retryAt = 0, endedAt = 0 }: RunRow, now: number): number {
  return Math.max(0, retryAt - Math.max(now, endedAt))
}

/** The fields that the row of the next attempt derives from the last one. */
export function nextAttempt({
  dueAt,
  attempt,
  failures,
  stalls,
}: RunRow): Pick<RunRow, 'dueAt' | 'attempt' | 'failures' | 'stalls'> {
  return { dueAt, attempt: attempt + 1, failures, stalls }
}
