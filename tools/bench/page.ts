/**
 * A page of figures as a template. A comment `<!-- bench OPTIONS -->` asks for a table of that run below it.
 *
 * Each table is followed by a line that says where it was measured, so the tables can be replaced one at a time.
 */
import type { Result } from './result.js'
import type { Summary } from './statistics.js'
import { jointTableOf } from './table.js'

/** The pages that `--page` renews. */
export const pageNames: readonly string[] = [
  'comparisons',
  'reads',
  'shards',
  'crashes',
  'services',
  'roles',
  'entities',
  'starts',
]

const run = /^<!-- bench (.+) -->\n(?:\n((?:\|.*\n)+))?(?:\nMeasured at (.+)\n)?/gm

/** A measure as a page has it. */
export interface Figures {
  readonly name: string
  readonly unit: string
  /** The commit and the machine, as the line below its table names them. */
  readonly where: string
  /** A row without figures is left out. */
  readonly rows: readonly Samples[]
}

export interface Samples extends Summary {
  readonly subject: string
}

/** From the root of the project. */
export function pathOfPage(name: string): string {
  return `tools/bench/results/${name}.md`
}

/** The arguments of each run that the page asks for, in its order. */
export function runsOf(page: string): readonly (readonly string[])[] {
  return [...page.matchAll(run)].map(([, args = '']) => args.split(' '))
}

/** The page with a new table for one run of `runsOf`. `where` continues the words "Measured at". */
export function withTable(page: string, args: readonly string[], results: readonly Result[], where: string): string {
  return page.replace(run, (old, asked) =>
    asked === args.join(' ') ? `<!-- bench ${asked} -->\n\n${jointTableOf(results)}\nMeasured at ${where}\n` : old,
  )
}

/** The measures of all tables, in the page's order. */
export function figuresOf(page: string): readonly Figures[] {
  return [...page.matchAll(run)].flatMap(([, , table = '', where = '']) =>
    [...table.matchAll(/^\|\*\*.*\(`([\w-]+)`, (.+)\)\|\n((?:\|[^*].*\n)*)/gm)].map(
      ([, name = '', unit = '', rows = '']) => ({
        name,
        unit,
        where: where.replace(/ Load average .*/, ''),
        rows: samplesOf(rows),
      }),
    ),
  )
}

function samplesOf(rows: string): readonly Samples[] {
  const lines = [...rows.matchAll(/^\|([^|]+)\|([\d,.]+)\|([\d,.]+)\|([\d,.]+|-)\|([\d,.]+)\|(\d+)\|/gm)]
  return lines.map(([, subject = '', ...cells]) => {
    const [min = 0, median = 0, p99 = 0, max = 0, runs = 0] = cells.map((cell) => Number(cell.replaceAll(',', '')))
    return { subject, min, median, p99: Number.isNaN(p99) ? null : p99, max, runs }
  })
}
