/** Says whether a user is worse off on the newer build. */
import type { Draw } from './draw.js'
import { promiseOf } from './programs.js'

/** Less is better in each. A measure is worse above `factor` times the older value, plus `slack`. */
const tolerances = {
  lost: { factor: 1.5, slack: 0 },
  doubled: { factor: 1.5, slack: 0 },
  finishS: { factor: 1.4, slack: 3 },
  /** The longest time from an item's arrival to its result. */
  delayS: { factor: 1.5, slack: 10 },
  /** Ends of the program's main call, and rejections that nothing handles. */
  errors: { factor: 1.5, slack: 0 },
  unhealthyS: { factor: 1.5, slack: 10 },
  /** Of the shards or entities, in one process. */
  largestShare: { factor: 1.5, slack: 0.1 },
  /** For each second, because a run that takes longer also renews and polls for longer. */
  requestsPerS: { factor: 1.5, slack: 3 },
  storedBytes: { factor: 1.5, slack: 2_000 },
}

export type Measure = keyof typeof tolerances
export type Measures = Readonly<Record<Measure, number>>

/** A difference that a release has accepted. */
export interface Intended {
  /** The release that has brought it. It counts only between a build before that release and one from then on. */
  readonly release: string
  readonly reason: string
  /** By how much each measure of this draw may be higher, beyond its tolerance. */
  allowance(draw: Draw, older: Measures): Partial<Measures> | false
}

export function brokenPromise(draw: Draw, { lost, doubled }: Measures): string | undefined {
  const promised = promiseOf(draw)
  const isBroken = (promised !== 'nothing' && lost > 0) || (promised === 'exactly once' && doubled > 0)
  return isBroken ? `${lost} lost and ${doubled} doubled, although the manual promises ${promised}` : undefined
}

export function worseMeasures(draw: Draw, older: Measures, newer: Measures, intended: readonly Intended[]): Measure[] {
  // A program without a promise may be stopped, if it then loses less.
  if (promiseOf(draw) === 'nothing' && (newer.lost - older.lost || newer.doubled - older.doubled) < 0) return []
  const allowances = intended.map(({ allowance }) => allowance(draw, older) || {})
  return (Object.keys(tolerances) as Measure[]).filter((measure) => {
    const { factor, slack } = tolerances[measure]
    const allowed = allowances.reduce((all: number, one) => all + (one[measure] ?? 0), 0)
    // A run that finishes sooner makes its requests in less time.
    const haste = measure === 'requestsPerS' ? Math.max(1, older.finishS / newer.finishS) : 1
    return newer[measure] > haste * factor * older[measure] + slack + allowed
  })
}

/** Whether a release lies behind the older version, and no later than the newer. A prerelease counts as its release. */
export function isBetween(release: string, older: string, newer: string): boolean {
  const compare = (one: string, other: string) => one.localeCompare(other.split('-')[0] ?? '', 'en', { numeric: true })
  return compare(release, newer) <= 0 && (compare(release, older) > 0 || older.startsWith(`${release}-`))
}
