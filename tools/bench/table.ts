/** Prints the outcomes of measures as Markdown tables. */
import type { Comparison } from './against.js'
import type { Result, Row } from './result.js'

const heads = ['subject', 'min', 'median', 'p99', 'max', 'runs', 'median / baseline']

/** The heading, the table with its columns aligned, and why rows have no figures. */
export function tableOf({ title, unit, better, rows }: Result): string {
  const lines = [heads, ...rows.map(cellsOf)]
  const widths = heads.map((_, column) => Math.max(...lines.map((cells) => cells[column]?.length ?? 0)))
  const align = (cell: string, column: number): string => {
    const width = widths[column] ?? 0
    return column === 0 ? cell.padEnd(width) : cell.padStart(width)
  }
  const [head = '', ...body] = lines.map((cells) => `| ${cells.map(align).join(' | ')} |`)
  const rule = `| ${widths.map((width, column) => (column === 0 ? '-'.repeat(width) : `${'-'.repeat(width - 1)}:`)).join(' | ')} |`
  const notes = rows.flatMap((row) => {
    if ('missing' in row) return ['', `${row.subject} is left out: ${row.missing}`]
    return 'failed' in row ? ['', `${row.subject} failed: ${row.failed}`] : []
  })
  return [`${title} (${unit}, ${better} is better)`, '', head, rule, ...body, ...notes].join('\n')
}

/** Several measures in one table, each below a row with its title. It is not aligned, because pages are read rendered. */
export function jointTableOf(results: readonly Result[]): string {
  const lines = [
    ['subject', 'min', 'median', 'p99', 'max', 'runs', 'ratio'],
    heads.map((_, column) => (column === 0 ? '-' : '-:')),
    ...results.flatMap(({ name, title, unit, rows }) => [
      [`**${title}** (\`${name}\`, ${unit})`],
      ...rows.map(cellsOf),
    ]),
  ]
  return lines.map((cells) => `|${cells.join('|')}|\n`).join('')
}

/** Names the measures that moved beyond the noise, and those that gave too few figures to tell. */
export function changesOf(comparisons: readonly Comparison[]): string {
  const moved = comparisons.flatMap(({ name, verdict, interval }) => {
    if (interval === null || verdict === 'unchanged') return []
    return [
      `  ${name}: ${verdict}, the median is ${readable(interval.low)} to ${readable(interval.high)} times the old one`,
    ]
  })
  const unknown = comparisons.filter(({ verdict }) => verdict === 'unknown').map(({ name }) => name)
  return [
    moved.length === 0 ? 'Nothing moved beyond the noise.' : 'Moved beyond the noise:',
    ...moved,
    ...(unknown.length === 0 ? [] : [`Too few figures to tell: ${unknown.join(', ')}`]),
  ].join('\n')
}

function cellsOf(row: Row): readonly string[] {
  if ('missing' in row) return [row.subject, '-', '-', '-', '-', '-', '-']
  if ('failed' in row) return [row.subject, 'failed', '-', '-', '-', '-', '-']
  const { subject, min, median, p99, max, runs, ratio, difference } = row
  const beside = difference === undefined ? '' : ` (${difference < 0 ? '' : '+'}${readable(difference)})`
  return [
    subject,
    readable(min),
    readable(median),
    p99 === null ? '-' : readable(p99),
    readable(max),
    `${runs}`,
    ratio === null ? '-' : readable(ratio) + beside,
  ]
}

/** Three significant digits, without an exponent. */
export function readable(value: number): string {
  return Number(value.toPrecision(3)).toLocaleString('en', { maximumFractionDigits: 6 })
}
