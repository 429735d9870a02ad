/** Says which jobs need a look, for `mandate roles` and the console. Pure. */
import type { PastRun } from '../index.js'

/**
 * - `overdue`: a run holds up later runs, and may hang.
 * - `failing`: a run has failed, and none for that due time or a later one has succeeded since.
 * - `interrupted`: the runs are cut off again and again, as when they crash their process.
 * - `paused`: an operator has paused the job, and its leader has confirmed that.
 * - `pause-unconfirmed`: a pause is ordered, but runs may still begin.
 * - `trigger-waits`: no leader has begun a request of `trigger` yet.
 */
export type JobState = 'overdue' | 'failing' | 'interrupted' | 'paused' | 'pause-unconfirmed' | 'trigger-waits'

/** A rolling deploy may cut off a run on each of two replicas. */
const maxCalmInterruptions = 2

/** The states of a job with these runs, which are newest first. The worst comes first, and a sound job has none. */
export function jobStatesOf(runs: readonly PastRun[]): readonly JobState[] {
  const { paused, waitingId } = runs[0] ?? {}
  const lastDone = runs.findIndex(({ outcome }) => outcome === 'done')
  const since = (lastDone < 0 ? runs : runs.slice(0, lastDone)).map(({ outcome }) => outcome)
  // The repeat of an older due time mends no later failure.
  const isMended = ({ dueAt }: PastRun, index: number): boolean =>
    runs.slice(0, index).some((later) => later.outcome === 'done' && later.dueAt >= dueAt)
  const isFailing = runs.some((run, index) => run.outcome === 'failed' && !isMended(run, index))
  const rules: [state: JobState, applies: boolean][] = [
    ['overdue', runs.some(({ isOverdue }) => isOverdue)],
    ['failing', isFailing],
    ['interrupted', !isFailing && since.filter((outcome) => outcome === 'interrupted').length > maxCalmInterruptions],
    ['paused', paused === 'confirmed'],
    ['pause-unconfirmed', paused === 'unconfirmed'],
    ['trigger-waits', waitingId !== undefined],
  ]
  return rules.flatMap(([state, applies]) => (applies ? [state] : []))
}
