/**
 * Makes the table and the charts of the users' page of performance. They are read from the tables of a page of results, so they
 * cannot differ from them. Each such page has its part, between `<!-- summary NAME -->` and `<!-- /summary -->`.
 */
import { posix } from 'node:path'
import { chartOf } from './chart.js'
import type { Headline } from './headlines.js'
import { type Figures, figuresOf, pathOfPage, type Samples } from './page.js'
import { readable } from './table.js'

export const performancePage = 'docs/reference/performance.md'

/** A headline with its figures. */
export interface Standing extends Headline {
  readonly unit: string
  readonly ours: Samples
  readonly others: readonly Rival[]
  /** The median of the row `floor`. */
  readonly bare: number | undefined
}

interface Rival {
  readonly label: string
  readonly value: number
  readonly place: (typeof places)[number]
}

/** Medians move by this share from run to run, so a smaller difference has no winner. */
export const noise = 0.15
const places = ['ahead of', 'level with', 'behind'] as const

/** The page with a new summary of the results `name`, and its charts, by their paths. Throws if a row is missing, or if the tables are of several commits or machines. */
export function summarised(
  page: string,
  name: string,
  results: string,
  headlines: readonly Headline[],
): ReadonlyMap<string, string> {
  const figures = figuresOf(results)
  const wheres = [...new Set(figures.map(({ where }) => where))]
  if (wheres.length > 1) {
    throw new Error(
      `${performancePage} needs tables of one commit and machine. Renew all of ${pathOfPage(name)}, which has:\n${wheres.join('\n')}`,
    )
  }
  const standings = headlines.map((headline) => standingOf(headline, figures))
  const text = `
Measured at ${wheres[0]}

|comparison|mandate|${places.join('|')}|
|-|-|-|-|-|
${standings.map(lineOf).join('\n')}

${standings.map((standing) => `![${standing.title}](${fileOf(standing)})`).join('\n')}

`
  const summary = new RegExp(`(?<=^<!-- summary ${name} -->\\n)[^]*?(?=^<!-- /summary -->$)`, 'm')
  return new Map([
    [performancePage, page.replace(summary, () => text)],
    ...standings.map((standing) => [posix.join(performancePage, '..', fileOf(standing)), pictureOf(standing)] as const),
  ])
}

/** Throws if a row of the headline has no figures. */
export function standingOf(headline: Headline, figures: readonly Figures[]): Standing {
  const { measure, variant, better, rivals, floor } = headline
  const { unit = '', rows = [] } = figures.find(({ name }) => name === measure) ?? {}
  const rowOf = (start: string): Samples => {
    const row = rows.find(({ subject }) => subject.startsWith(start))
    if (row !== undefined) return row
    throw new Error(`The results have no row "${start}" for ${measure}. Renew its table, or change headlines.ts`)
  }
  const ours = rowOf(variant?.subject ?? 'mandate')
  const placeOf = (value: number): Rival['place'] => {
    if (Math.abs(value - ours.median) <= noise * ours.median) return 'level with'
    return (better === 'lower' ? ours.median < value : ours.median > value) ? 'ahead of' : 'behind'
  }
  const others = rivals.map(([subject, label = subject]) => {
    const { median } = rowOf(subject)
    return { label, value: median, place: placeOf(median) }
  })
  return { ...headline, unit, ours, others, bare: floor === undefined ? undefined : rowOf(floor).median }
}

function lineOf({ title, unit, ours: { min, median, p99, max, runs }, others, bare }: Standing): string {
  const range = runs === 1 ? 'one sample' : `${readable(min)}–${readable(max)} in ${runs} samples`
  const spread = p99 === null ? range : `p99 ${readable(p99)}`
  const cells = places.map((place) =>
    others
      .filter((rival) => rival.place === place)
      .map(({ label, value }) => `${label} ${readable(value)}`)
      .join(', '),
  )
  const floor = bare === undefined ? '' : `; bare requests ${readable(bare)}`
  return `|${title}|**${readable(median)} ${unit}** (${spread})${floor}|${cells.join('|')}|`
}

function fileOf({ measure, variant }: Standing): string {
  return `charts/${variant?.chart ?? measure}.svg`
}

function pictureOf({ title, unit, better, ours, others }: Standing): string {
  const bars = [
    { label: 'mandate', value: ours.median, isOurs: true },
    ...others.map(({ label, value }) => ({ label, value, isOurs: false })),
  ]
  const bestFirst = bars.toSorted((a, b) => (better === 'lower' ? a.value - b.value : b.value - a.value))
  return chartOf(title, `${unit}, ${better} is better`, bestFirst)
}
