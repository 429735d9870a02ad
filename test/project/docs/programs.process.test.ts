/** The programs of the documentation compile against the public types. */
import ts from 'typescript'
import { expect, test } from 'vitest'
import { entries } from '../../support/entries.js'
import { projectPath, projectRoot } from '../../support/project-root.js'
import { generatedPages, pages, textOf } from './pages.js'

interface Block {
  readonly page: string
  readonly language: string
  readonly code: string
}

const blocks: readonly Block[] = pages.flatMap((page) =>
  [...textOf(page).matchAll(/^```(\w*)\n([\s\S]*?)^```$/gm)].map(([, language = '', code = '']) => ({
    page,
    language,
    code,
  })),
)

test('every block of JavaScript and TypeScript compiles against the public types', () => {
  const snippets = blocks.filter(({ language }) => ['js', 'ts'].includes(language))
  expect(snippets.length).toBeGreaterThan(5)
  const wrong = { page: 'wrong', language: 'ts', code: "await leadership.send({ topic: 'commands', acks: 1 })\n" }
  expect(compileErrors([...snippets, wrong])).toEqual([expect.stringMatching(/^wrong-ts-\d+\.mts: .*acks/)])
})

test('every example of the API reference compiles against the public types', () => {
  // The other blocks of these pages are signatures.
  const examples = generatedPages.flatMap((page) =>
    textOf(page)
      .split('**Example**')
      .slice(1)
      .map((text) => {
        const [, code] = /^\n\n```ts\n([\s\S]*?\n)```/.exec(text) ?? []
        if (code === undefined) throw new Error(`${page} has an example that is no block of ts: ${text.slice(0, 80)}`)
        return { page, language: 'ts', code }
      }),
  )
  expect(examples.length).toBeGreaterThan(40)
  expect(compileErrors(examples)).toEqual([])
})

/** What the text around the snippets introduces. A snippet that declares one of these names itself hides it. */
const introduced = `
declare const client: import('mandate').CoordinationClient
declare const leadership: import('mandate').Leadership
declare const StaleTermGuard: typeof import('mandate').StaleTermGuard
declare const fleet: import('mandate/fleet').Fleet<undefined, { balance: number }>
declare const shard: import('mandate/fleet').Shard
declare const store: import('mandate/leases').LeaseStore
declare const response: import('node:http').ServerResponse
declare const account: Awaited<ReturnType<typeof fleet.open>>
declare const Account: import('mandate/entities').EntityDefinition<
  { balance: number },
  {
    deposit(state: object, amount: number): number
    pay(state: object, payment: { to: string; amount: number }): { error?: string; balance?: number }
    charge(state: object): void
  },
  { balance(state: object): number }
>
declare var accounts: Awaited<ReturnType<typeof Account.serve>>
declare const consumer: import('kafkajs').Consumer
declare module '*/account.mjs' {
  const definition: typeof Account
  export { definition as Account }
}
declare module 'next'
`

/** The compiler's error for a parameter without a type, which JavaScript cannot write. */
const untypedParameter = 7006

/** The guide's generated Protobuf types are those of the tests. */
const withGenerated = (code: string): string =>
  code.replaceAll("'./generated/", "'../../schema-registry/protobuf/generated/")

function compileErrors(snippets: readonly Block[]): readonly string[] {
  // As if they lay in a folder of tests, whose support some of them import.
  const folder = projectPath('test/project/docs')
  const sources = new Map([[`${folder}/introduced.d.cts`, introduced]])
  const definitions = blocks.find(({ page }) => page === 'docs/guides/service.md')
  sources.set(`${folder}/definitions.mts`, definitions?.code ?? '')
  for (const [index, { page, language, code }] of snippets.entries())
    sources.set(`${folder}/${page.replace(/\W/g, '-')}-${language}-${index}.mts`, `export {}\n${withGenerated(code)}`)
  const { config } = ts.readConfigFile(projectPath('tsconfig.json'), ts.sys.readFile)
  const { options } = ts.parseJsonConfigFileContent(
    { ...config, include: [], files: ['src/index.ts'] },
    ts.sys,
    projectRoot,
  )
  const compilerOptions: ts.CompilerOptions = {
    ...options,
    noUnusedLocals: false,
    isolatedDeclarations: false,
    declaration: false,
    paths: Object.fromEntries(entries.map(({ name, source }) => [name, [source]])),
  }
  const host = ts.createCompilerHost(compilerOptions)
  const { getSourceFile, fileExists, readFile } = host
  host.fileExists = (path) => sources.has(path) || fileExists(path)
  host.readFile = (path) => sources.get(path) ?? readFile(path)
  host.getSourceFile = (path, languageVersion, ...rest) => {
    const text = sources.get(path)
    return text === undefined
      ? getSourceFile(path, languageVersion, ...rest)
      : ts.createSourceFile(path, text, languageVersion)
  }
  const program = ts.createProgram([...sources.keys()], compilerOptions, host)
  return [...sources.keys()].flatMap((path) => {
    const source = program.getSourceFile(path)
    const found = [...program.getSyntacticDiagnostics(source), ...program.getSemanticDiagnostics(source)]
    return found
      .filter(({ code }) => !(code === untypedParameter && path.includes('-js-')))
      .map(({ messageText }) => {
        return `${path.slice(folder.length + 1)}: ${ts.flattenDiagnosticMessageText(messageText, '\n')}`
      })
  })
}
