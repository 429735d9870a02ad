/** Trials that give several figures at once. Each figure has a measure of its own, and those share the trials of a run. */
import type { Stored } from '../durable/stored.js'
import type { Bench, Subject } from '../measure.js'
import { sharedRounds } from '../once-per-run.js'
import { missingJava } from '../writes.js'
import { type IdleFleet, storedFleet } from './fleets.js'

/** Starts its members, and has closed them when it resolves with the samples of each figure. */
export type Trial<Figure extends string> = (
  stored: Stored,
  bench: Bench,
) => Promise<Readonly<Record<Figure, readonly number[]>>>

/** One row for each fleet, with one trial in each round. The function's name identifies the trial. */
export function rowsOf<Figure extends string>(
  trial: Trial<Figure>,
  figure: NoInfer<Figure>,
  fleets: readonly IdleFleet[],
): readonly Subject[] {
  return fleets.map((fleet) => ({
    name: fleet.name,
    usesLibrary: true,
    missing: missingJava,
    async open(bench) {
      const stored = await storedFleet(bench, fleet)
      const next = sharedRounds(bench, `${trial.name} ${fleet.name}`, () => trial(stored, bench))
      return { round: async () => (await next())[figure], close: async () => {} }
    },
  }))
}
