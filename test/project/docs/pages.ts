/** The pages of the documentation, for the tests that hold them to the source. */
import { readdirSync, readFileSync } from 'node:fs'
import { projectPath } from '../../support/project-root.js'

/** The pages that `npm run api` writes, by their paths from the root of the project. */
export const generatedPages: readonly string[] = filesBelow('docs/api')

/** Every other page that the package ships. */
export const pages: readonly string[] = [
  'README.md',
  'CHANGELOG.md',
  ...['docs', 'examples', 'golden-vectors'].flatMap(filesBelow).filter((path) => path.endsWith('.md')),
].filter((path) => !generatedPages.includes(path))

/** The files of a folder and of its subfolders, by their paths from the root of the project. */
export function filesBelow(folder: string): readonly string[] {
  return readdirSync(projectPath(folder), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`
    return entry.isDirectory() ? filesBelow(path) : [path]
  })
}

/** The text of a file of the project. */
export function textOf(path: string): string {
  return readFileSync(projectPath(path), 'utf8')
}

/** The section below a heading such as `## Errors`, up to the next heading of its level or above. Throws where there is none. */
export function sectionOf(page: string, heading: string): string {
  const text = textOf(page)
  const start = text.indexOf(`\n${heading}\n`)
  if (start < 0) throw new Error(`${page} has no heading "${heading}"`)
  const behind = text.slice(start + heading.length + 2)
  const level = heading.indexOf(' ')
  const end = behind.search(new RegExp(`^#{1,${level}} `, 'm'))
  return end < 0 ? behind : behind.slice(0, end)
}

/** The body cells of the first table of a section. Throws where there is none. */
export function tableOf(page: string, heading: string): readonly (readonly string[])[] {
  const [, body] = /^\| ---.*\n((?:\|.*\n)+)/m.exec(sectionOf(page, heading)) ?? []
  if (body === undefined) throw new Error(`${page} has no table below "${heading}"`)
  const rows = body.trimEnd().split('\n')
  return rows.map((row) =>
    row
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  )
}

/** The rows of a table that a page has split: those below `heading`, and then those that concern fleets. */
export function splitTableOf(page: string, heading: string, ofFleets = '## Fleets'): readonly (readonly string[])[] {
  return [...tableOf(page, heading), ...tableOf(page, ofFleets)]
}

/** A cell without the marks of code. */
export function unquoted(cell: string | undefined): string {
  return (cell ?? '').replaceAll('`', '')
}
