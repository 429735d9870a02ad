/**
 * docs/api is what TypeDoc writes from the source, without a warning. It has every export that is not hidden, a
 * description of each property, and an example of each main call.
 * `programs.process.test.ts` compiles the examples.
 */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import ts from 'typescript'
import { expect, onTestFinished, test } from 'vitest'
import { entries } from '../../support/entries.js'
import { projectPath, projectRoot } from '../../support/project-root.js'
import { generatedPages, sectionOf, textOf } from './pages.js'

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'mandate-api-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

function generate(...flags: readonly string[]): { readonly status: number | null; readonly output: string } {
  const words = ['run', '--silent', 'api', '--', ...flags]
  const { status, stdout, stderr } = spawnSync('npm', words, { cwd: projectRoot, encoding: 'utf8' })
  return { status, output: `${stdout}${stderr}` }
}

test('the API reference is up to date, and each property has a description', () => {
  const folder = temporaryFolder()
  const { status, output } = generate('--out', folder)
  expect(status, `${output}Mend the doc comments or the exports, then run npm run api`).toBe(0)
  const written = readdirSync(folder).map((name) => [`docs/api/${name}`, readFileSync(join(folder, name), 'utf8')])
  const committed = generatedPages.map((page) => [page, textOf(page)])
  expect(Object.fromEntries(committed), 'docs/api is stale: run npm run api').toEqual(Object.fromEntries(written))
})

/** The exports with `@hidden`. They stay promised like all others. */
const hidden: Readonly<Record<string, readonly string[]>> = {
  'mandate/entities': ['Checked', 'InputWithoutType', 'JsonPart', 'ShapeBefore'],
  'mandate/testing': [
    'EnlistedPartition',
    'FetchedBatch',
    'FetchedRecord',
    'MissingCodec',
    'StoredBatch',
    'StoredRecord',
    'TransactionalState',
    'TransactionState',
  ],
}

test.each(entries)('the page of $name has every export that is not hidden', ({ name, source }) => {
  const file = ts.createSourceFile(source, readFileSync(source, 'utf8'), ts.ScriptTarget.Latest)
  // An entry holds nothing but lists of exports; the linter refuses `export *`.
  const exported = file.statements.flatMap((statement) => {
    const list = ts.isExportDeclaration(statement) ? statement.exportClause : undefined
    if (list === undefined || !ts.isNamedExports(list)) throw new Error(`${source} has more than lists of exports`)
    return list.elements.map((element) => element.name.text)
  })
  const headings = textOf(`docs/api/${name.replace('/', '-')}.md`).match(/(?<=^## \w+ )\w+$/gm)
  expect(headings?.concat(hidden[name] ?? []).toSorted(), 'run npm run api').toEqual(exported.toSorted())
})

const badlyDescribed = `
/** Options. */
export interface Options {
  /** How long to wait, in ms. */
  described: number
  bare: number
  /** The member id. */
  memberId: string
  /** Where to connect. */
  address: { nested: string }
}
/** A union. */
export type Either = { inUnion: string } | null
/** A function. */
export declare function call(options: { inParameter: string }): { inResult: string }
`

test('a property without a description, or with only its name as one, fails the generation', () => {
  const folder = temporaryFolder()
  const files = {
    'index.ts': badlyDescribed,
    'tsconfig.json': JSON.stringify({ compilerOptions: { strict: true, lib: ['es5'], types: [] } }),
    'typedoc.json': JSON.stringify({
      extends: projectPath('tools/api/typedoc.json'),
      name: 'bad',
      entryPoints: ['index.ts'],
      tsconfig: 'tsconfig.json',
      out: 'api',
    }),
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
  const { status, output } = generate('--options', join(folder, 'typedoc.json'))
  expect(status).not.toBe(0)
  const named = output.match(/\w+(?= needs a description)/g)
  expect(named?.toSorted(), output).toEqual(['bare', 'inParameter', 'inResult', 'inUnion', 'memberId', 'nested'])
})

const methods = (owner: string, names: string): readonly string[] =>
  names.split(' ').map((name) => `### ${owner}.${name}`)
const functions = (names: string): readonly string[] => names.split(' ').map((name) => `## function ${name}`)

/** The headings of the calls that most programs use, by page. */
const mainCalls: Readonly<Record<string, readonly string[]>> = {
  mandate: [
    '### new CoordinationClient',
    ...methods('CoordinationClient', 'acquire tryAcquire lead schedule runOncePer runs'),
    ...methods('CoordinationClient', 'describe watch read table depose health close'),
    ...methods('Leadership', 'send transact read table renew note lastNote resign'),
    '## class StaleTermGuard',
    ...functions('gracefulShutdown httpErrorOf isCoordinationError'),
  ],
  'mandate-entities': functions('defineEntity connect'),
  'mandate-fleet': [
    '### new Fleet',
    ...methods('Fleet', 'join leave forward forwardUpgrade fetch open message messages lead'),
    ...methods('Fleet', 'health describe stored watch drain'),
    '### Updatable.update',
    '### Shard.read',
  ],
  'mandate-leases': ['### new LeaseStore', '### LeaseStore.acquire', ...functions('fairShare')],
  'mandate-metrics': functions('collectMetrics'),
  'mandate-opentelemetry': functions('startTracing contextOf'),
  'mandate-schema-registry': ['## class SchemaRegistry', ...methods('SchemaRegistry', 'codec decode')],
  'mandate-testing': [
    '## class ManualClock',
    '## class MemoryCluster',
    ...methods('MemoryCluster', 'link rule'),
    ...functions('fakeLeadership fakeEntity startDevBroker coordinationError'),
  ],
}

test.each(entries)('each main call of $name has an example', ({ name }) => {
  const page = name.replace('/', '-')
  // An example of a method does not count for its class.
  const ownText = (heading: string): string => sectionOf(`docs/api/${page}.md`, heading).split('\n### ')[0] ?? ''
  expect(mainCalls[page]?.filter((heading) => !ownText(heading).includes('**Example**\n\n```ts\n'))).toEqual([])
})
