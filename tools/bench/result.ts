/** Turns the samples of a measure's subjects into the rows of its table. */
import type { Measure } from './measure.js'
import { type Summary, summarise } from './statistics.js'

/** What came of a subject: its samples, or why there are none. */
export type Outcome = { readonly subject: string } & (
  | { readonly samples: readonly number[] }
  /** It cannot run here. */
  | { readonly missing: string }
  | { readonly failed: string }
)

/** The outcomes of two runs of the same subjects. A subject that is absent from one of them has no samples. */
export function joined(first: readonly Outcome[], second: readonly Outcome[]): readonly Outcome[] {
  return first.map((one, index) => {
    const other = second[index] ?? one
    if (!('samples' in one)) return one
    return 'samples' in other ? { ...one, samples: [...one.samples, ...other.samples] } : other
  })
}

/** One subject's figures, or why there are none. */
export type Row = { readonly subject: string } & (
  | (Summary & {
      /** The median divided by that of the baseline; null if that is 0 or there is none. */
      readonly ratio: number | null
      /** The median less that of the baseline, if the measure asks for it. */
      readonly difference?: number
    })
  | { readonly missing: string }
  | { readonly failed: string }
)

/** A measure's figures. */
export interface Result
  extends Omit<Measure, 'subjects' | 'rounds' | 'warmUpRounds' | 'isConcurrent' | 'showsDifference' | 'ownCluster'> {
  readonly rows: readonly Row[]
}

/** The first outcome is the baseline. */
export function resultOf(
  { name, title, unit, better, showsDifference }: Measure,
  outcomes: readonly Outcome[],
): Result {
  const [first] = outcomes
  const baseline = first !== undefined && 'samples' in first ? summarise(first.samples).median : undefined
  const rows = outcomes.map((outcome) => {
    if (!('samples' in outcome)) return outcome
    const summary = summarise(outcome.samples)
    return {
      subject: outcome.subject,
      ...summary,
      ratio: baseline === undefined || baseline === 0 ? null : summary.median / baseline,
      ...(showsDifference && baseline !== undefined && outcome !== first && { difference: summary.median - baseline }),
    }
  })
  return { name, title, unit, better, rows }
}
