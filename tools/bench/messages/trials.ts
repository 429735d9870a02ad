/** Rows that take their samples from a trial. Rows with the same trial share it, also across measures. */
import type { Bench, Subject } from '../measure.js'
import { sharedRounds } from '../once-per-run.js'

export interface Trial<Figures> {
  /** Identifies the trial within a run. */
  readonly name: string
  /** Starts its members, and has closed them when it resolves. The figures must survive JSON. */
  run(bench: Bench): Promise<Figures>
}

export function rowOf<Figures>(
  name: string,
  trial: Trial<Figures>,
  samplesOf: (figures: Figures) => readonly number[],
): Subject {
  return {
    name,
    usesLibrary: true,
    async open(bench) {
      const next = sharedRounds(bench, trial.name, () => trial.run(bench))
      return { round: async () => samplesOf(await next()), close: async () => {} }
    },
  }
}
