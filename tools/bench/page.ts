/**
 * A page of figures as a template. A comment `<!-- bench OPTIONS -->` asks for a table of that run below it.
 *
 * Each table is followed by a line that says where it was measured, so the tables can be replaced one at a time.
 */
import type { Result } from './result.js'
import { jointTableOf } from './table.js'

export const performancePage = 'docs/reference/performance.md'
/** Its measures take about 70 minutes, so they are run apart. */
export const scalePage = 'docs/reference/scale.md'

const run = /^<!-- bench (.+) -->\n(?:\n((?:\|.*\n)+))?(?:\nMeasured at (.+)\n)?/gm

/** A measure as a page has it. */
export interface Figures {
  readonly name: string
  readonly unit: string
  /** Undefined if the line below its table names none. */
  readonly commit: string | undefined
  /** By subject. A row without figures is left out. */
  readonly medians: ReadonlyMap<string, number>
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
        commit: /^commit `(.+?)`/.exec(where)?.[1],
        medians: mediansOf(rows),
      }),
    ),
  )
}

function mediansOf(rows: string): ReadonlyMap<string, number> {
  const cells = [...rows.matchAll(/^\|([^|]+)\|[^|]+\|([\d,.]+)\|/gm)]
  return new Map(cells.map(([, subject = '', median = '']) => [subject, Number(median.replaceAll(',', ''))]))
}
