/** Words the outcome of a comparison of vectors for people. Pure. */
import { groupBy } from '../../base/maps.js'
import type { VectorFinding, VectorOutcome, VectorsReport } from './compare.js'
import { vectorSets } from './demands.js'
import { groupOf } from './rows.js'

/** The whole report. A port that has crashed gets no advice to add `--partial`. */
export function reportLines(report: VectorsReport, { hasCrashed = false } = {}): readonly string[] {
  const faults = report.findings.filter(({ kind }) => kind !== 'missing').map(({ text }) => text)
  const isIncomplete = faults.length < report.findings.length && !hasCrashed
  return [
    ...report.remarks.map(({ text }) => `optional: ${text}`),
    ...new Set(faults),
    ...setLines(report),
    ...groupLines(report),
    ...(isIncomplete ? ['To check only the vectors that were printed, add --partial.'] : []),
    ...fieldLines(report),
    summaryOf(report),
  ]
}

/** The counts of each set, and what the gaps in the extras mean for a shared role. Empty if every vector is right. */
export function setLines({ outcomes, failsSecondRun }: VectorsReport): readonly string[] {
  if (outcomes.every(({ result }) => result === 'right')) return []
  const counts = vectorSets.flatMap((set) => {
    const members = outcomes.filter(({ demand }) => demand.set === set)
    return members.length === 0 ? [] : [`${set}: ${countsOf(members)}`]
  })
  // Answers that were not computed say nothing about a shared role.
  if (failsSecondRun) return counts
  const effects = [...groupBy(outcomes, ({ demand }) => demand)].flatMap(([demand, members]) =>
    demand.set === 'extras' && members.some(({ result }) => result !== 'right')
      ? [`  ${demand.topic}: ${countsOf(members)}. ${demand.effect}`]
      : [],
  )
  return [...counts, ...effects]
}

/** How much of each group was printed, and the gaps of a begun group. Empty if only optional vectors are absent. */
export function groupLines({ outcomes }: VectorsReport): readonly string[] {
  if (outcomes.every(({ result, isOptional }) => result !== 'missing' || isOptional)) return []
  return [...groupBy(outcomes, ({ vector }) => groupOf(vector))].map(([name, members]) => {
    const missing = members.filter(({ result }) => result === 'missing').map(({ vector }) => vector)
    const gaps = missing.length > 0 && missing.length < members.length ? `; not printed: ${missing.join(', ')}` : ''
    return `${name}: ${members.length - missing.length} of ${members.length} printed${gaps}`
  })
}

/** How many vectors differ in each field, the most first, because one mistake fails many. Empty for one difference. */
export function fieldLines({ findings }: VectorsReport): readonly string[] {
  const differences = findings.flatMap(({ field, vector }) => (field === undefined ? [] : [{ field, vector }]))
  if (differences.length < 2) return []
  const vectorsOf = new Map<string, Set<string>>()
  for (const { field, vector } of differences)
    vectorsOf.set(field, (vectorsOf.get(field) ?? new Set<string>()).add(vector))
  const counts = [...vectorsOf].sort(([, a], [, b]) => b.size - a.size)
  return ['Vectors that differ, by field:', ...counts.map(([field, { size }]) => `  ${field}: ${size}`)]
}

/** One line with the number of vectors and of each kind of finding. */
export function summaryOf({ outcomes, findings, isPartial }: VectorsReport): string {
  const count = (kind: VectorFinding['kind']): number =>
    new Set(findings.filter((finding) => finding.kind === kind).map((finding) => finding.vector)).size
  const optional = outcomes.filter(({ isOptional }) => isOptional)
  const parts = counted([
    [count('differs'), 'differ'],
    [count('missing'), 'missing'],
    [count('unknown'), 'unknown'],
    [count('doubled'), 'printed twice'],
    [countOf(optional, 'differs'), 'optional differ'],
    isPartial ? [countOf(outcomes, 'missing'), 'not checked'] : [countOf(optional, 'missing'), 'optional not printed'],
  ])
  for (const kind of ['count', 'checksum'] as const) if (count(kind) > 0) parts.push(`wrong ${kind} in the first line`)
  return [`${outcomes.length} vectors: ${countOf(outcomes, 'right')} right`, ...parts].join(', ')
}

function countsOf(outcomes: readonly VectorOutcome[]): string {
  const gaps = counted([
    [countOf(outcomes, 'differs'), 'differ'],
    [countOf(outcomes, 'missing'), 'not printed'],
  ])
  return [`${countOf(outcomes, 'right')} of ${outcomes.length} right`, ...gaps].join(', ')
}

function countOf(outcomes: readonly VectorOutcome[], wanted: VectorOutcome['result']): number {
  return outcomes.filter(({ result }) => result === wanted).length
}

function counted(counts: readonly (readonly [count: number, words: string])[]): string[] {
  return counts.filter(([count]) => count > 0).map(([count, words]) => `${count} ${words}`)
}
