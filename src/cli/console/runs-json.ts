/** Writes the runs of a job for the console's JSON, with the words that the command line has for them. */
import { repeatIdOf } from '../../client/internals.js'
import type { LeadershipStatus, PastRun } from '../../index.js'
import { errorTextHint, outcomeOf, triggerNotes, whyFailed } from '../output/runs-text.js'

/** `runs` are newest first, and `status` is that of their role. */
export function runsJson(runs: readonly PastRun[], status: LeadershipStatus | undefined): object {
  const next = runs.find(({ outcome }) => outcome === 'due')
  const notes = next === undefined ? [] : triggerNotes(next)
  // A trigger keeps the next run in the list even while nobody leads.
  const isLed = notes.length === 0 || status?.state === 'held' || status?.state === 'unproven'
  function withWords(run: PastRun): object {
    // The page writes times in the browser's zone, and sets the failure apart.
    const { lastDueAt: _, failure, ...rest } = run
    const isLast = run === runs.find((one) => one.dueAt === run.dueAt && one !== next && one.outcome !== 'skipped')
    // Only a schedule takes orders, and only a schedule has a next run.
    const canRepeat = next !== undefined && run.outcome === 'failed' && isLast
    return {
      ...run,
      outcomeText: outcomeOf(rest),
      ...(failure && { failureText: whyFailed(failure) }),
      ...(canRepeat && { repeatId: repeatIdOf(run) }),
    }
  }
  return {
    runs: runs.map((run) => (run === next ? run : withWords(run))),
    isScheduled: next !== undefined && isLed,
    triggerNotes: notes,
    errorTextHint: errorTextHint(runs),
  }
}
