/**
 * The promises that stand in types: what the entries export, and the JSON documents that the command line prints.
 *
 * A type is told by its members, one line each. An object type without a public name is told where it is used, so that
 * a new name for it is no change.
 */
import { basename } from 'node:path'
import ts from 'typescript'
import { entries } from '../support/entries.js'
import { projectPath, projectRoot } from '../support/project-root.js'
import type { PromiseLine, Way } from './promise-line.js'

/** The sources of the entries. */
export const entryPaths: readonly string[] = entries.map(({ source }) => source)

const verbs: readonly string[] = ts.sys.readDirectory(projectPath('src/cli/verbs'), ['.ts'])

/** The sources of the public surface, and `more` files that exist in memory only; `earlier` saves most of the work. */
export function compileSurface(more: ReadonlyMap<string, string> = new Map(), earlier?: ts.Program): ts.Program {
  const { config } = ts.readConfigFile(projectPath('tsconfig.json'), ts.sys.readFile)
  const { options } = ts.parseJsonConfigFileContent(
    { ...config, include: [], files: ['src/index.ts'] },
    ts.sys,
    projectRoot,
  )
  const host = ts.createCompilerHost(options)
  const { getSourceFile } = host
  host.getSourceFile = (path, languageVersion, ...rest) => {
    const text = more.get(path)
    if (text !== undefined) return ts.createSourceFile(path, text, languageVersion)
    return earlier?.getSourceFile(path) ?? getSourceFile(path, languageVersion, ...rest)
  }
  return ts.createProgram([...entryPaths, ...verbs, ...more.keys()], options, host)
}

/** The promises of the types in `program`. A type that is not exported and stands inside a signature is told by its name only. */
export function promisesOfTypes(program: ts.Program): readonly PromiseLine[] {
  const checker = program.getTypeChecker()
  const lines: PromiseLine[] = []
  const exported = entries.flatMap(({ name: entry, source }) =>
    exportsOf(program, source).map((symbol) => ({ entry, symbol })),
  )
  const names = new Set(exported.map(({ symbol }) => symbol.name))
  const ways = waysOf(
    checker,
    exported.map(({ symbol }) => symbol),
  )

  function tellMembers(owner: string, type: ts.Type, way: Way): void {
    for (const member of checker.getPropertiesOfType(type)) {
      if (isPublic(member) && isOurs(member)) tell(`${owner}.${nameOf(member)}`, checker.getTypeOfSymbol(member), way)
    }
  }

  /** Tells the members of an object type that has no public name, and anything else as it is written. */
  function tell(name: string, type: ts.Type, way: Way): void {
    const present = checker.getNonNullableType(type)
    const place = present === type ? name : `${name}?`
    const element = checker.isArrayType(present) ? checker.getTypeArguments(present as ts.TypeReference)[0] : undefined
    const [call, ...overloads] = present.getCallSignatures()
    const result = call?.parameters.length === 0 && overloads.length === 0 ? call.getReturnType() : undefined
    if (isNameless(present)) tellMembers(place, present, way)
    else if (element !== undefined && isNameless(element)) tellMembers(`${place}[]`, element, way)
    else if (result !== undefined && isNameless(result)) tellMembers(`${place}()`, result, way)
    else lines.push({ name, way, type: textOf(checker, type) })
  }

  function isNameless(type: ts.Type): boolean {
    const isObject = (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) !== 0
    if (!isObject || names.has((type.aliasSymbol ?? type.symbol)?.name ?? '')) return false
    const members = checker.getPropertiesOfType(type)
    return type.getCallSignatures().length === 0 && members.length > 0 && members.every(isOurs)
  }

  function tellClass(name: string, type: ts.Type): void {
    for (const signature of type.getConstructSignatures()) {
      // A class without a constructor of its own has a signature without a declaration.
      const declaration: ts.SignatureDeclaration | undefined = signature.getDeclaration()
      if (declaration !== undefined && isHidden(declaration)) continue
      const flags = ts.TypeFormatFlags.WriteArrowStyleSignature
      const text = checker.signatureToString(signature, undefined, flags, ts.SignatureKind.Construct)
      lines.push({ name: `${name}.constructor`, way: 'gives', type: withoutPaths(text) })
    }
    for (const member of checker.getPropertiesOfType(type)) {
      if (member.name === 'prototype' || !isPublic(member)) continue
      tell(`${name}.${member.name}`, checker.getTypeOfSymbol(member), 'gives')
    }
  }

  function tellType(name: string, type: ts.Type, way: Way): void {
    const isObject = (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) !== 0
    const isOwn = type.isClassOrInterface() || checker.getPropertiesOfType(type).every(isOurs)
    if (isObject && isOwn) tellMembers(name, type, way)
    else lines.push({ name, way, type: definitionOf(checker, type) })
  }

  for (const { entry, symbol } of exported) {
    const name = `${entry} ${symbol.name}`
    const isClass = (symbol.flags & ts.SymbolFlags.Class) !== 0
    if (isClass) tellClass(name, checker.getTypeOfSymbol(symbol))
    else if (symbol.flags & ts.SymbolFlags.Value) tell(name, checker.getTypeOfSymbol(symbol), 'gives')
    // Programs hand over only such objects of a class as they were given.
    const way = isClass ? 'gives' : (ways.get(symbol) ?? 'gives')
    if (symbol.flags & ts.SymbolFlags.Type) tellType(name, checker.getDeclaredTypeOfSymbol(symbol), way)
  }
  for (const { verb, what, type } of documentsOf(program)) {
    if (isNameless(type)) tellMembers(`json ${verb} ${what}`, type, 'gives')
    else lines.push({ name: `json ${verb} ${what}`, way: 'gives', type: textOf(checker, type) })
  }
  return lines
}

/** What the verbs of the command line hand to `print` and `stream` of their output. */
function documentsOf(
  program: ts.Program,
): readonly { readonly verb: string; readonly what: string; readonly type: ts.Type }[] {
  const checker = program.getTypeChecker()
  return verbs.flatMap((path) => {
    const verb = basename(path, '.ts')
    const found: { verb: string; what: string; type: ts.Type }[] = []
    const visit = (node: ts.Node): void => {
      ts.forEachChild(node, visit)
      if (!ts.isCallExpression(node) || !ts.isPropertyAccessExpression(node.expression)) return
      const [first] = node.arguments
      if (first === undefined || checker.getTypeAtLocation(node.expression.expression).symbol?.name !== 'Output') return
      const type = checker.getTypeAtLocation(first)
      if (node.expression.name.text === 'stream') found.push({ verb, what: 'line', type })
      for (const what of ['document', 'lines']) {
        const symbol = node.expression.name.text === 'print' ? type.getProperty(what) : undefined
        if (symbol !== undefined) found.push({ verb, what, type: checker.getTypeOfSymbol(symbol) })
      }
    }
    const file = program.getSourceFile(path)
    if (file !== undefined) visit(file)
    return found
  })
}

/** The names that the entry at `path` exports. */
export function publicNames(program: ts.Program, path: string): readonly string[] {
  return exportsOf(program, path).map(({ name }) => name)
}

function exportsOf(program: ts.Program, path: string): readonly ts.Symbol[] {
  const checker = program.getTypeChecker()
  const file = program.getSourceFile(path)
  const module = file === undefined ? undefined : checker.getSymbolAtLocation(file)
  if (module === undefined) throw new Error(`${path} exports nothing`)
  return checker.getExportsOfModule(module).map((symbol) => resolved(checker, symbol))
}

function resolved(checker: ts.TypeChecker, symbol: ts.Symbol): ts.Symbol {
  return symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol
}

/**
 * Which way the values of each type go. What is exported as a value gives; a parameter turns the way round, and so does
 * each parameter of a function that is one.
 */
function waysOf(checker: ts.TypeChecker, exported: readonly ts.Symbol[]): ReadonlyMap<ts.Symbol, Way> {
  const reached = { gives: new Set<ts.Symbol>(), takes: new Set<ts.Symbol>() }

  function enter(symbol: ts.Symbol | undefined, way: 'gives' | 'takes'): void {
    if (symbol === undefined || reached[way].has(symbol)) return
    // Programs do not implement a class that they hand back, so its methods keep their ways.
    if (way === 'takes' && symbol.flags & ts.SymbolFlags.Class) return
    reached[way].add(symbol)
    for (const declaration of symbol.declarations ?? []) {
      if (isOurs(symbol)) ts.forEachChild(declaration, (child) => follow(child, way))
    }
  }

  function follow(node: ts.Node, way: 'gives' | 'takes'): void {
    // A body promises nothing, and neither do the names of a type's members (`keyof`).
    if (ts.isBlock(node) || (ts.isTypeOperatorNode(node) && node.operator === ts.SyntaxKind.KeyOfKeyword)) return
    if (ts.isClassElement(node) && isHidden(node)) return
    const named = ts.isTypeReferenceNode(node)
      ? node.typeName
      : ts.isExpressionWithTypeArguments(node)
        ? node.expression
        : undefined
    const symbol = named === undefined ? undefined : checker.getSymbolAtLocation(named)
    if (symbol !== undefined) enter(resolved(checker, symbol), way)
    const inner = ts.isParameter(node) ? (way === 'gives' ? 'takes' : 'gives') : way
    ts.forEachChild(node, (child) => follow(child, inner))
  }

  for (const symbol of exported) if (symbol.flags & ts.SymbolFlags.Value) enter(symbol, 'gives')
  return new Map(
    exported.map((symbol) => {
      if (!reached.takes.has(symbol)) return [symbol, 'gives']
      return [symbol, reached.gives.has(symbol) ? 'gives and takes' : 'takes']
    }),
  )
}

function isPublic(symbol: ts.Symbol): boolean {
  return !(symbol.declarations ?? []).some(isHidden)
}

function isHidden(declaration: ts.Declaration): boolean {
  const name = ts.getNameOfDeclaration(declaration)
  if (name !== undefined && ts.isPrivateIdentifier(name)) return true
  const isPrivate = (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private) !== 0
  return isPrivate || ts.getJSDocTags(declaration).some(({ tagName }) => tagName.text === 'internal')
}

/** Whether it is declared by this project, and neither by the language nor by a package. */
function isOurs(symbol: ts.Symbol): boolean {
  return symbol.declarations?.every((node) => !node.getSourceFile().fileName.includes('/node_modules/')) ?? true
}

/** A name that is a symbol, such as `Symbol.asyncDispose`, has a number of the compiler's in it. */
function nameOf(member: ts.Symbol): string {
  return member.name.replace(/^__@(\w+)@\d+$/, '[Symbol.$1]')
}

function textOf(checker: ts.TypeChecker, type: ts.Type, more: ts.TypeFormatFlags = 0): string {
  const flags = ts.TypeFormatFlags.NoTruncation | ts.TypeFormatFlags.UseSingleQuotesForStringLiteralType | more
  return withoutPaths(checker.typeToString(type, undefined, flags))
}

/** What an alias stands for. The members of a union are sorted, for the compiler has no order of its own. */
function definitionOf(checker: ts.TypeChecker, type: ts.Type): string {
  const members = type.isUnion() ? type.types : [type]
  return members
    .map((member) => textOf(checker, member, ts.TypeFormatFlags.InTypeAlias))
    .sort()
    .join(' | ')
}

function withoutPaths(text: string): string {
  return text.replaceAll(/import\("[^"]*"\)\./g, '')
}
