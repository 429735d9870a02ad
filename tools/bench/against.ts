/**
 * Compares two builds of the library by one subject of a measure.
 *
 * Two processes of one build differ by a few per cent for as long as they live, so each round opens a new pair of them. The builds alternate in
 * going first.
 */
import type { Bench, Measure } from './measure.js'
import { type Outcome, type Result, resultOf } from './result.js'
import { runSubjects } from './runner.js'
import { centreInterval, type Interval, summarise } from './statistics.js'

/** A build and what its rows are called. */
export interface Build {
  readonly name: string
  readonly bench: Bench
}

/** Both builds' figures, the older first, and how the newer one differs. */
export interface Comparison extends Result {
  /** Holds the ratio of the medians, new to old, with a confidence of 99 %; null if there were too few rounds to tell. */
  readonly interval: Interval | null
  readonly verdict: 'better' | 'worse' | 'unchanged' | 'unknown'
}

const confidence = 0.99
const defaultRounds = 10

/** Runs `rounds` pairs of processes, each for one round. Rejects with the signal's reason when it aborts. */
export async function compareBuilds(
  measure: Measure,
  index: number,
  [older, newer]: readonly [Build, Build],
  rounds: number = defaultRounds,
  signal: AbortSignal,
): Promise<Comparison> {
  const pairs: (readonly [Outcome, Outcome])[] = []
  for (let round = 0; round < rounds; round++) {
    const inSequence = round % 2 === 0 ? [older, newer] : [newer, older]
    const outcomes = await runSubjects(
      measure,
      inSequence.map(({ name, bench }) => ({
        name: `${measure.subjects[index]?.name}, ${name}`,
        index,
        bench: { ...bench, series: round },
      })),
      1,
      signal,
    )
    const [first, second] = round % 2 === 0 ? outcomes : outcomes.toReversed()
    if (first === undefined || second === undefined) throw new Error('a pair of builds has two outcomes')
    pairs.push([first, second])
    if (!('samples' in first && 'samples' in second)) break
  }
  return comparisonOf(measure, pairs)
}

/** What the rounds say. Each pair holds the outcomes of the older and the newer build. */
export function comparisonOf(measure: Measure, pairs: readonly (readonly [Outcome, Outcome])[]): Comparison {
  const result = resultOf(measure, [together(pairs.map(([older]) => older)), together(pairs.map(([, newer]) => newer))])
  const changes = pairs.flatMap(([older, newer]) => {
    if (!('samples' in older && 'samples' in newer)) return []
    return [Math.log(summarise(newer.samples).median / summarise(older.samples).median)]
  })
  const logarithms = changes.length < pairs.length ? undefined : centreInterval(changes, confidence)
  if (logarithms === undefined) return { ...result, interval: null, verdict: 'unknown' }
  const interval = { low: Math.exp(logarithms.low), high: Math.exp(logarithms.high) }
  return { ...result, interval, verdict: verdictOf(interval, measure.better) }
}

function verdictOf({ low, high }: Interval, better: Measure['better']): Comparison['verdict'] {
  if (low <= 1 && high >= 1) return 'unchanged'
  return high < 1 === (better === 'lower') ? 'better' : 'worse'
}

/** All samples of one build, or why one of its processes gave none. */
function together(outcomes: readonly Outcome[]): Outcome {
  const [first] = outcomes
  if (first === undefined) throw new RangeError('There are no rounds to compare')
  const samples = outcomes.flatMap((outcome) => ('samples' in outcome ? outcome.samples : []))
  return outcomes.find((outcome) => !('samples' in outcome)) ?? { subject: first.subject, samples }
}
