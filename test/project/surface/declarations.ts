/** The declarations of the built package, compiled as a user's project sees them: without what is `@internal`. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { projectPath, projectRoot } from '../../support/project-root.js'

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

/** The entries of the package in `root`, and `more` files that exist in memory only. `earlier` saves most of the work. */
export function compileSurface(
  more: ReadonlyMap<string, string> = new Map(),
  earlier?: ts.Program,
  root: string = projectRoot,
): ts.Program {
  const host = ts.createCompilerHost(options)
  const { getSourceFile } = host
  host.getSourceFile = (path, languageVersion, ...rest) => {
    const text = more.get(path)
    if (text !== undefined) return ts.createSourceFile(path, text, languageVersion, true)
    return earlier?.getSourceFile(path) ?? getSourceFile(path, languageVersion, ...rest)
  }
  return ts.createProgram([...declarationsIn(root).values(), ...more.keys()], options, host)
}

export function exportsOf(program: ts.Program): readonly Export[] {
  const checker = program.getTypeChecker()
  return [...declarationsIn(projectRoot)].flatMap(([entry, path]) => {
    const file = program.getSourceFile(path)
    const module = file && checker.getSymbolAtLocation(file)
    if (module === undefined) throw new Error(`${entry} has no declarations; run: npm run build:all`)
    return checker.getExportsOfModule(module).map((alias) => {
      const symbol = alias.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(alias) : alias
      const isTypeOnly = alias.declarations?.some(ts.isTypeOnlyExportDeclaration) ?? false
      return { entry, name: alias.name, symbol, isValue: (symbol.flags & ts.SymbolFlags.Value) !== 0 && !isTypeOnly }
    })
  })
}

/** The file of declarations of each entry. */
function declarationsIn(root: string): ReadonlyMap<string, string> {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const targets = Object.entries<{ readonly types?: string }>(manifest.exports)
  return new Map(
    targets.flatMap(([path, { types }]) => (types ? [[`mandate${path.slice(1)}`, join(root, types)]] : [])),
  )
}
