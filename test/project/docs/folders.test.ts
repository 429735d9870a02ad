/** The documentation maps the folders and suites that exist, and defines the invariants that the source cites. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { expect, test } from 'vitest'
import { projectPath } from '../../support/project-root.js'
import { tableOf, textOf, unquoted } from './pages.js'

const source = readdirSync(projectPath('src'), { recursive: true, withFileTypes: true })

test('the design page defines the invariants that the source cites', () => {
  const files = source.filter((entry) => entry.name.endsWith('.ts')).map((entry) => join(entry.parentPath, entry.name))
  const cited = new Set(
    files.flatMap((file) => [...readFileSync(file, 'utf8').matchAll(/\bI(?:1[0-2]|[1-9])\b/g)].map(([name]) => name)),
  )
  expect(cited.size).toBeGreaterThan(8)
  const design = textOf('docs/internals/design.md')
  for (const name of cited) expect(design).toMatch(new RegExp(`^- \\*\\*${name}, `, 'm'))
})

test('the map of the source has every folder, and no other', () => {
  const folders = source
    .filter((entry) => entry.isDirectory())
    .map((entry) => `${relative(projectPath('src'), join(entry.parentPath, entry.name))}/`)
  const mapped = tableOf('docs/internals/source-map.md', '## Folders').map(([folder]) => unquoted(folder))
  expect(mapped.toSorted()).toEqual(folders.toSorted())
})

const suitesPage = 'docs/internals/test-suites.md'

test.each([
  ['test', suitesPage, '## Folders'],
  ['test/system', suitesPage, '### The whole system'],
  ['test/project', suitesPage, '### The project'],
  ['tools', 'tools/README.md', '## Folders'],
])('the map of %s has every folder, and no other', (parent, page, heading) => {
  const folders = readdirSync(projectPath(parent), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map((entry) => `${entry.name}/`)
  const mapped = tableOf(page, heading).flatMap(([names]) => unquoted(names).split(', '))
  expect(mapped.toSorted()).toEqual(folders.toSorted())
})

test('the index of the examples has a row for every file and folder, with what it shows and how to run it', () => {
  const examples = readdirSync(projectPath('examples'), { withFileTypes: true })
    .filter(({ name }) => name !== 'README.md' && !name.startsWith('.'))
    .map((entry) => (entry.isDirectory() ? `${entry.name}/` : entry.name))
  const rows = textOf('examples/README.md').matchAll(/^\| \[`([^`]+)`\]\(\1[^)]*\) \| [^|]+ \| [^|]+ \|$/gm)
  expect([...rows].map(([, name = '']) => name).toSorted()).toEqual(examples.toSorted())
})

test('the list of the core has every suite, and no other', () => {
  const suites = readdirSync(projectPath('test/system/terms')).filter((name) => name.endsWith('.test.ts'))
  const listed = tableOf('test/system/terms/README.md', '## Suites').map(([name]) => unquoted(name))
  expect(listed.toSorted()).toEqual(suites.map((name) => name.replace(/\.(live|long)\.test\.ts$/, '')).toSorted())
})

test.each(['source-map', 'write-path', 'acquire-path', 'checkpoint-rule'])(
  'each file that %s.md names exists',
  (page) => {
    const named = [...textOf(`docs/internals/${page}.md`).matchAll(/`([a-z/-]+\.ts)`/g)].map(([, path = '']) => path)
    expect(named.length).toBeGreaterThan(page === 'checkpoint-rule' ? 5 : 20)
    expect(named.filter((path) => !existsSync(projectPath('src', path)))).toEqual([])
  },
)
