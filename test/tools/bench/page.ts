/**
 * A page of figures as a template. A comment `<!-- bench OPTIONS -->` asks for a table of that run below it, and
 * `<!-- machine -->` for a paragraph that says where the run was made.
 */
import type { Result } from './result.js'
import { jointTableOf } from './table.js'

export const performancePage = 'docs/reference/performance.md'
/** Its measures take about 45 minutes, so they are run apart. */
export const scalePage = 'docs/reference/scale.md'

const table = /^(<!-- bench (.+) -->)\n(?:\n(?:\|.*\n)+)?/gm
const machine = /^(<!-- machine -->)\n(?:\n(?:.+\n)+)?/m

/** The arguments of each run that the page asks for, in its order. */
export function runsOf(page: string): readonly (readonly string[])[] {
  return [...page.matchAll(table)].map(([, , args = '']) => args.split(' '))
}

/** The page with new figures. `results` are those of each run of `runsOf`. */
export function withFigures(page: string, where: string, results: readonly (readonly Result[])[]): string {
  let run = 0
  return page
    .replace(table, (_, comment) => `${comment}\n\n${jointTableOf(results[run++] ?? [])}`)
    .replace(machine, (_, comment) => `${comment}\n\n${where}\n`)
}
