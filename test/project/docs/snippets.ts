/** Compiles the code blocks of a manual, and other samples, against today's sources. */
import ts from 'typescript'
import { entries } from '../../support/entries.js'
import { projectPath, projectRoot } from '../../support/project-root.js'

export interface Block {
  readonly page: string
  readonly language: string
  readonly code: string
}

/** The blocks of JavaScript and TypeScript of a page. */
export function snippetsOf(page: string, text: string): readonly Block[] {
  return [...text.matchAll(/^```(\w*)\n([\s\S]*?)^```$/gm)]
    .map(([, language = '', code = '']) => ({ page, language, code }))
    .filter(({ language }) => ['js', 'ts'].includes(language))
}

/** The examples of a page of the API reference. Its other blocks are signatures. */
export function examplesOf(page: string, text: string): readonly Block[] {
  return text
    .split('**Example**')
    .slice(1)
    .map((rest) => {
      const [, code] = /^\n\n```ts\n([\s\S]*?\n)```/.exec(rest) ?? []
      if (code === undefined) throw new Error(`${page} has an example that is no block of ts: ${rest.slice(0, 80)}`)
      return { page, language: 'ts', code }
    })
}

/** The names that the text around the snippets introduces. A snippet that declares one of these names itself hides it. */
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
declare module '*/loops.mjs'
declare module 'next'
declare module '@aws-sdk/credential-providers'
declare module 'aws-msk-iam-sasl-signer-js'
`

/** The compiler's error for a parameter without a type, which JavaScript cannot write. */
const untypedParameter = 7006

/** The guide's generated Protobuf types are those of the tests. */
const withGenerated = (code: string): string =>
  code.replaceAll("'./generated/", "'../../schema-registry/protobuf/generated/")

/** JavaScript cannot write the type of a variable that gets its value later. */
const withTimerType = (code: string): string => code.replace(/^let timer$/m, '$&: NodeJS.Timeout | undefined')

export function compileErrors(snippets: readonly Block[]): readonly string[] {
  // As if they lay in a folder of tests, whose support some of them import.
  const folder = projectPath('test/project/docs')
  const sources = new Map([[`${folder}/introduced.d.cts`, introduced]])
  for (const [index, { page, language, code }] of snippets.entries())
    sources.set(
      `${folder}/${page.replace(/\W/g, '-')}-${language}-${index}.mts`,
      `export {}\n${withTimerType(withGenerated(code))}`,
    )
  return diagnosticsOf(sources)
    .filter(({ code, file }) => !(code === untypedParameter && file?.fileName.includes('-js-')))
    .map((found) => errorText(found, folder))
}

/** The file below `folder`, and the compiler's message. */
export function errorText({ file, messageText }: ts.Diagnostic, folder: string): string {
  return `${file?.fileName.slice(folder.length + 1)}: ${ts.flattenDiagnosticMessageText(messageText, '\n')}`
}

/** The errors in `sources`, which are texts by their paths. An import of `mandate`, or of any `../src`, gets today's sources. */
export function diagnosticsOf(
  sources: ReadonlyMap<string, string>,
  more: ts.CompilerOptions = {},
): readonly ts.Diagnostic[] {
  const { config } = ts.readConfigFile(projectPath('tsconfig.json'), ts.sys.readFile)
  const { options } = ts.parseJsonConfigFileContent(
    { ...config, include: [], files: ['src/index.ts'] },
    ts.sys,
    projectRoot,
  )
  const compilerOptions: ts.CompilerOptions = {
    ...options,
    noUnusedLocals: false,
    declaration: false,
    paths: Object.fromEntries(entries.map(({ name, source }) => [name, [source]])),
    ...more,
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
  const cache = ts.createModuleResolutionCache(projectRoot, (path) => path, compilerOptions)
  host.resolveModuleNameLiterals = (literals, importer, _reference, _options, file) =>
    literals.map((literal) => {
      const name = importer.includes('/node_modules/')
        ? literal.text
        : literal.text.replace(/^(\.\.\/)+src\//, () => `${projectPath('src')}/`)
      const mode = ts.getModeForUsageLocation(file, literal, compilerOptions)
      return ts.resolveModuleName(name, importer, compilerOptions, host, cache, undefined, mode)
    })
  const program = ts.createProgram([...sources.keys()], compilerOptions, host)
  return [...sources.keys()].flatMap((path) => {
    const source = program.getSourceFile(path)
    return [...program.getSyntacticDiagnostics(source), ...program.getSemanticDiagnostics(source)]
  })
}
