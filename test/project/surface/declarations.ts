/** The declarations of the built package, compiled as a user's project sees them: without what is `@internal`. */
import { createRequire } from 'node:module'
import ts from 'typescript'
import { entries } from '../../support/entries.js'
import { projectPath } from '../../support/project-root.js'

const options: ts.CompilerOptions = {
  module: ts.ModuleKind.NodeNext,
  lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
  types: ['node'],
  typeRoots: [projectPath('node_modules', '@types')],
  strict: true,
  exactOptionalPropertyTypes: true,
}

/** One name that an entry exports. */
export interface Export {
  readonly entry: string
  readonly name: string
  readonly symbol: ts.Symbol
  /** False for a class that is exported as a type alone. */
  readonly isValue: boolean
}

/** The entries, and `more` files that exist in memory only. `earlier` saves most of the work. */
export function compileSurface(more: ReadonlyMap<string, string> = new Map(), earlier?: ts.Program): ts.Program {
  const host = ts.createCompilerHost(options)
  const { getSourceFile } = host
  host.getSourceFile = (path, languageVersion, ...rest) => {
    const text = more.get(path)
    if (text !== undefined) return ts.createSourceFile(path, text, languageVersion)
    return earlier?.getSourceFile(path) ?? getSourceFile(path, languageVersion, ...rest)
  }
  return ts.createProgram([...entries.map(({ name }) => declarationsOf(name)), ...more.keys()], options, host)
}

export function exportsOf(program: ts.Program): readonly Export[] {
  const checker = program.getTypeChecker()
  return entries.flatMap(({ name: entry }) => {
    const file = program.getSourceFile(declarationsOf(entry))
    const module = file && checker.getSymbolAtLocation(file)
    if (module === undefined) throw new Error(`${entry} has no declarations; run: npm run build:all`)
    return checker.getExportsOfModule(module).map((alias) => {
      const symbol = alias.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(alias) : alias
      const isTypeOnly = alias.declarations?.some(ts.isTypeOnlyExportDeclaration) ?? false
      return { entry, name: alias.name, symbol, isValue: (symbol.flags & ts.SymbolFlags.Value) !== 0 && !isTypeOnly }
    })
  })
}

function declarationsOf(entry: string): string {
  return createRequire(projectPath('package.json')).resolve(entry).replace(/\.js$/, '.d.ts')
}
