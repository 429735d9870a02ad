/** docs/api is what TypeDoc writes from the source, without a warning, and it has every export. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import ts from 'typescript'
import { expect, onTestFinished, test } from 'vitest'
import { entries } from '../../support/entries.js'
import { projectRoot } from '../../support/project-root.js'
import { generatedPages, textOf } from './pages.js'

test('the API reference is up to date', () => {
  const folder = mkdtempSync(join(tmpdir(), 'mandate-api-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const words = ['run', '--silent', 'api', '--', '--out', folder]
  const { status, stdout, stderr } = spawnSync('npm', words, { cwd: projectRoot, encoding: 'utf8' })
  expect(status, `${stdout}${stderr}Mend the doc comments or the exports, then run npm run api`).toBe(0)
  const written = readdirSync(folder).map((name) => [`docs/api/${name}`, readFileSync(join(folder, name), 'utf8')])
  const committed = generatedPages.map((page) => [page, textOf(page)])
  expect(Object.fromEntries(committed), 'docs/api is stale: run npm run api').toEqual(Object.fromEntries(written))
})

test.each(entries)('the page of $name has every export', ({ name, source }) => {
  const file = ts.createSourceFile(source, readFileSync(source, 'utf8'), ts.ScriptTarget.Latest)
  // An entry holds nothing but lists of exports; the linter refuses `export *`.
  const exported = file.statements.flatMap((statement) => {
    const list = ts.isExportDeclaration(statement) ? statement.exportClause : undefined
    if (list === undefined || !ts.isNamedExports(list)) throw new Error(`${source} has more than lists of exports`)
    return list.elements.map((element) => element.name.text)
  })
  const headings = textOf(`docs/api/${name.replace('/', '-')}.md`).match(/(?<=^## \w+ )\w+$/gm)
  expect(headings?.toSorted(), 'run npm run api').toEqual(exported.toSorted())
})
