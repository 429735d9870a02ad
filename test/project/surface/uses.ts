/** Which promises of the last release a program uses. Comments and bare imports use nothing. */
import ts from 'typescript'
import { ownerOf } from './promise-line.js'
import type { DeclaredLine } from './types.js'

/** A program's uses of the API, by the declarations that the compiler finds for it. */
export interface Uses {
  /** The exports that it names. */
  readonly named: ReadonlySet<ts.Node>
  /** The members and parameters that it reads. */
  readonly read: ReadonlySet<ts.Node>
  /** The signatures whose result it uses. */
  readonly results: ReadonlySet<ts.Node>
  /** The members and parameters for which it supplies a value, and the signatures that it calls or implements. */
  readonly supplied: ReadonlySet<ts.Node>
  /** The words of its strings and property names. */
  readonly words: ReadonlySet<string>
}

export function usesOf(file: ts.SourceFile, checker: ts.TypeChecker): Uses {
  const [named, read, supplied] = [new Set<ts.Node>(), new Set<ts.Node>(), new Set<ts.Node>()]
  const results = new Set<ts.Node>()
  const words = new Set<string>()

  function note(uses: Set<ts.Node>, symbols: readonly (ts.Symbol | undefined)[]): void {
    for (const symbol of symbols) for (const node of symbol?.declarations ?? []) uses.add(node)
  }

  function variantsOf(type: ts.Type | undefined): readonly ts.Type[] {
    return type === undefined ? [] : type.isUnion() ? type.types : [type]
  }

  function trackMember(uses: Set<ts.Node>, owner: ts.Type | undefined, key: ts.Node): void {
    if (!ts.isIdentifier(key) && !ts.isStringLiteralLike(key)) return
    for (const word of wordsOf(key.text)) words.add(word)
    for (const type of variantsOf(owner).map((one) => checker.getApparentType(one))) {
      const member = type.getProperty(key.text)
      note(uses, [member])
      if (member) continue
      for (const { declaration } of checker.getIndexInfosOfType(type)) if (declaration) uses.add(declaration)
    }
  }

  function trackCall(call: ts.CallExpression | ts.NewExpression): void {
    const signature = checker.getResolvedSignature(call)
    if (signature?.declaration === undefined) return
    note(supplied, signature.parameters.slice(0, call.arguments?.length ?? 0))
    supplied.add(signature.declaration)
    const user = ts.isAwaitExpression(call.parent) ? call.parent.parent : call.parent
    if (!ts.isExpressionStatement(user) && !ts.isVoidExpression(user)) results.add(signature.declaration)
  }

  function trackCallback(callback: ts.SignatureDeclaration, expected: ts.Type | undefined): void {
    for (const signature of variantsOf(expected).flatMap((type) => type.getCallSignatures())) {
      note(read, signature.parameters.slice(0, callback.parameters.length))
      if (signature.declaration) supplied.add(signature.declaration)
    }
  }

  function trackObject(literal: ts.ObjectLiteralExpression): void {
    const expected = checker.getContextualType(literal)
    for (const property of literal.properties) {
      if (property.name) trackMember(supplied, expected, property.name)
      if (!ts.isMethodDeclaration(property)) continue
      for (const member of variantsOf(expected).flatMap((type) => type.getProperty(property.name.getText()) ?? []))
        trackCallback(property, checker.getTypeOfSymbol(member))
    }
  }

  function visit(node: ts.Node): void {
    if (ts.isImportDeclaration(node)) return
    const symbol = ts.isIdentifier(node) ? checker.getSymbolAtLocation(node) : undefined
    if (symbol) note(named, [symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol])
    if (ts.isLiteralExpression(node) || ts.isTemplateLiteralToken(node))
      for (const word of wordsOf(node.text)) words.add(word)
    if (ts.isPropertyAccessExpression(node)) trackMember(read, checker.getTypeAtLocation(node.expression), node.name)
    if (ts.isElementAccessExpression(node))
      trackMember(read, checker.getTypeAtLocation(node.expression), node.argumentExpression)
    if (ts.isBindingElement(node))
      trackMember(read, checker.getTypeAtLocation(node.parent), node.propertyName ?? node.name)
    if (ts.isCallExpression(node) || ts.isNewExpression(node)) trackCall(node)
    if (ts.isArrowFunction(node) || ts.isFunctionExpression(node)) trackCallback(node, checker.getContextualType(node))
    if (ts.isObjectLiteralExpression(node)) trackObject(node)
    ts.forEachChild(node, visit)
  }

  visit(file)
  return { named, read, results, supplied, words }
}

/** Lists the uses of the promise `name` that the program lacks. `lines` are the promises of the release's types. */
export function missingUse(name: string, lines: readonly DeclaredLine[], uses: Uses): string | undefined {
  if (!name.startsWith('mandate')) {
    // No compiler knows a flag, a route or a JSON field. The first words only say of which kind the promise is.
    const own = name.replace(/^(command mandate|exit code( after)?|tracing channel|\w+) |(\.words| left out)$/g, '')
    const missing = wordsOf(own).filter((word) => !uses.words.has(word))
    return missing.length === 0 ? undefined : `name ${missing.join(', ')} in a string or as a property`
  }
  const isIn = (set: ReadonlySet<ts.Node>, { declarations }: DeclaredLine) => declarations.some((node) => set.has(node))
  const line = lines.find((one) => one.name === name)
  if (line === undefined) {
    // The release lacks it, so this build demands it anew. Only a program that supplies its owner can notice that.
    const isSupplied = lines.some((one) => ownerOf(one.name) === ownerOf(name) && isIn(uses.supplied, one))
    return isSupplied ? undefined : `supply a ${ownerOf(name)}`
  }
  // The index signature of a `Record` has no declaration.
  if (line.declarations.length === 0 && ownerOf(name) !== name) return missingUse(ownerOf(name), lines, uses)
  if (ownerOf(name) === name) return isIn(uses.named, line) ? undefined : 'name it'
  if (line.way !== 'takes' && !isIn(name.endsWith('()') ? uses.results : uses.read, line)) return 'read it'
  return line.way !== 'gives' && !isIn(uses.supplied, line) ? 'supply it' : undefined
}

function wordsOf(text: string): readonly string[] {
  return text.match(/[\w-]+/g) ?? []
}
