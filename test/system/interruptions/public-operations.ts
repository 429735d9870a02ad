/** Finds the public methods in the types of the entry points, and the subcommands in the command line's parser. */
import type { Command } from 'commander'
import ts from 'typescript'
import { programOf } from '../../../src/cli/program.js'
import { entries } from '../../support/entries.js'
import { typesOfUsers } from './read-only.js'

/** The other entry points only observe, encode or imitate. */
const writingEntries = ['mandate', 'mandate/leases', 'mandate/fleet', 'mandate/entities']

/** One entry for each operation, with all of its names. An inherited method has a name for each type that has it. */
export function publicOperations(): readonly (readonly string[])[] {
  const subcommands = subcommandsOf(
    programOf('', [], () => undefined),
    'mandate',
  )
  return [...publicMethods(), ...subcommands.map((name) => [name])]
}

function subcommandsOf({ commands }: Command, above: string): readonly string[] {
  return commands.flatMap((command) => {
    const name = `${above} ${command.name()}`
    return [name, ...subcommandsOf(command, name)]
  })
}

function publicMethods(): Iterable<readonly string[]> {
  const sources = entries.filter(({ name }) => writingEntries.includes(name)).map(({ source }) => source)
  const program = ts.createProgram(sources, {
    module: ts.ModuleKind.NodeNext,
    types: [],
    lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
  })
  const checker = program.getTypeChecker()
  const names = new Map<ts.Declaration | string, string[]>()
  for (const source of sources) {
    const file = program.getSourceFile(source)
    const module = file && checker.getSymbolAtLocation(file)
    if (module === undefined) throw new Error(`${source} exports nothing`)
    for (const exported of checker.getExportsOfModule(module)) {
      if (exported.name.endsWith('Options') || typesOfUsers.includes(exported.name)) continue
      const type = checker.getDeclaredTypeOfSymbol(exported)
      for (const member of checker.getPropertiesOfType(type)) {
        const declaration = member.declarations?.[0]
        if (declaration === undefined || !isPublic(program, declaration)) continue
        if (member.name === 'toJSON') continue
        if (checker.getTypeOfSymbol(member).getNonNullableType().getCallSignatures().length === 0) continue
        // The compiler calls `[Symbol.asyncDispose]` `__@asyncDispose@12`.
        const name = `${exported.name}.${member.name.replace(/^__@(\w+)@\d+$/, '$1')}`
        // An interface that picks a method from a class has another implementation.
        const key = type.isClass() ? name : declaration
        names.set(key, [...(names.get(key) ?? []), name])
      }
    }
  }
  return names.values()
}

function isPublic(program: ts.Program, declaration: ts.Declaration): boolean {
  const name = ts.getNameOfDeclaration(declaration)
  return (
    !program.isSourceFileDefaultLibrary(declaration.getSourceFile()) &&
    !(name !== undefined && ts.isPrivateIdentifier(name)) &&
    !ts.getJSDocTags(declaration).some(({ tagName }) => tagName.text === 'internal')
  )
}
