/**
 * Makes the summary and the charts of a page of figures. They are read from the page's own tables, so they cannot
 * differ from them. The summary stands between `<!-- summary -->` and `<!-- /summary -->`.
 */
import { posix } from 'node:path'
import { type Bar, chartOf } from './chart.js'
import type { Headline } from './headlines.js'
import { figuresOf } from './page.js'
import { readable } from './table.js'

interface Chart extends Headline {
  readonly unit: string
  readonly commit: string | undefined
  readonly bars: readonly Bar[]
}

const summary = /(?<=^<!-- summary -->\n)[\s\S]*?(?=^<!-- \/summary -->$)/m
/** Medians move by this share from run to run, so a smaller difference has no winner. */
const noise = 0.15
const list = new Intl.ListFormat('en-GB')

/** The page with a new summary, and its charts, by their paths. What has no figures is left out. */
export function summarised(path: string, page: string, headlines: readonly Headline[]): ReadonlyMap<string, string> {
  const figures = figuresOf(page)
  const charts = headlines.flatMap((headline): Chart[] => {
    const found = figures.find(({ name }) => name === headline.measure)
    const bars = headline.rows.flatMap(([subject, label = subject]) => {
      const [, value] = [...(found?.medians ?? [])].find(([name]) => name.startsWith(subject)) ?? []
      return value === undefined ? [] : [{ label, value, isOurs: subject.startsWith('mandate') }]
    })
    return found !== undefined && bars[0]?.isOurs ? [{ ...headline, ...found, bars }] : []
  })
  const text = `
These are medians from the tables below. "Level" means within ${noise * 100} %.

${charts.map((chart) => `- **${chart.title}:** ${verdictOf(chart)}`).join('\n')}

${charts.map((chart) => `![${chart.title}: ${valuesOf(chart)}](${fileOf(chart)})`).join('\n')}

`
  return new Map([
    [path, page.replace(summary, () => text)],
    ...charts.map((chart) => [posix.join(path, '..', fileOf(chart)), pictureOf(chart)] as const),
  ])
}

function fileOf({ measure }: Chart): string {
  return `charts/${measure}.svg`
}

function pictureOf({ title, unit, better, commit, bars }: Chart): string {
  const bestFirst = bars.toSorted((a, b) => (better === 'lower' ? a.value - b.value : b.value - a.value))
  return chartOf(title, `${unit}, ${better} is better${commit === undefined ? '' : ` (${commit})`}`, bestFirst)
}

function valuesOf({ bars, unit }: Chart): string {
  return `${list.format(bars.map(({ label, value }) => `${readable(value)} ${unit} with ${label}`))}.`
}

function verdictOf(chart: Chart): string {
  const [ours] = chart.bars
  const others = chart.bars.filter(({ isOurs }) => !isOurs)
  if (ours === undefined || others.length === 0) return valuesOf(chart)
  const placeOf = ({ value }: Bar): string => {
    if (Math.abs(value - ours.value) <= noise * ours.value) return 'Level with'
    return (chart.better === 'lower' ? ours.value < value : ours.value > value) ? 'Ahead of' : 'Behind'
  }
  const places = ['Ahead of', 'Level with', 'Behind'].flatMap((place) => {
    const labels = others.filter((bar) => placeOf(bar) === place).map(({ label }) => label)
    return labels.length === 0 ? [] : [`${place} ${list.format(labels)}.`]
  })
  return `${readable(ours.value)} ${chart.unit}. ${places.join(' ')}`
}
