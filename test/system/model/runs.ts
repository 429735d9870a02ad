/**
 * Runs the searches of `scenarios.ts`, one after the other, and sums up what they reached.
 *
 * It must not forgive: a search that was cut short is as bad as a breach.
 */
import type { Counterexample, SearchResult } from './checker.js'
import { type Form, type Scenario, scenarios, sightsOfTheLongForm, sightsToReach } from './scenarios.js'

/** Of each search, far above what it needs on a machine that does nothing else. */
const searchBounds = {
  short: { maxStates: 500_000, maxMs: 300_000 },
  long: { maxStates: 6_000_000, maxMs: 1_800_000 },
} as const

export interface RunResult {
  readonly scenario: Scenario
  readonly result: SearchResult
  readonly seconds: number
}

export interface Failure {
  readonly scenario: string
  readonly counterexample: Counterexample
}

/** Every search, or those of `name`, until one finds a breach; `told` hears of each when it has ended. */
export function runAll(
  form: Form,
  told: (run: RunResult) => void,
  name?: string,
): { readonly runs: readonly RunResult[]; readonly failure: Failure | undefined } {
  const runs: RunResult[] = []
  for (const scenario of scenarios.filter((one) => name === undefined || one.name === name)) {
    const startedAt = performance.now()
    const result = scenario.search(form, searchBounds[form])
    const run: RunResult = { scenario, result, seconds: (performance.now() - startedAt) / 1000 }
    runs.push(run)
    told(run)
    const { counterexample } = result
    if (counterexample !== undefined) return { runs, failure: { scenario: scenario.name, counterexample } }
  }
  return { runs, failure: undefined }
}

/** One line about a search. */
export function lineOf({ scenario, result, seconds }: RunResult): string {
  const { states, transitions, depth, isComplete, cutBy } = result
  const end = isComplete ? 'complete' : `NOT COMPLETE (${cutBy ?? 'a breach'})`
  return `${scenario.name}: ${states} states, ${transitions} transitions, depth ${depth}, ${seconds.toFixed(1)} s, ${end}`
}

/** How often each sight was reached by all searches together. */
export function sightsOf(runs: readonly RunResult[]): ReadonlyMap<string, number> {
  const sum = new Map<string, number>()
  for (const { result } of runs) {
    for (const [sight, count] of result.sights) sum.set(sight, (sum.get(sight) ?? 0) + count)
  }
  return sum
}

/** What was promised to be reached and was not. */
export function missedSights(runs: readonly RunResult[], form: Form): readonly string[] {
  const reached = sightsOf(runs)
  const wanted = form === 'long' ? [...sightsToReach, ...sightsOfTheLongForm] : sightsToReach
  return wanted.filter((sight) => !reached.has(sight))
}
