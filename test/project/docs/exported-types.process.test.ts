/** Users can import every type that a public declaration names. TypeDoc's own check skips the types that it spells out. */
import ts from 'typescript'
import { expect, test } from 'vitest'
import { projectPath } from '../../support/project-root.js'
import { compileSurface, exportsOf } from '../surface/declarations.js'
import { wiringMembers } from '../surface/types.js'

/** Some `@hidden` members only wire the cluster in memory to the client. A `@useDeclaredType` alias exists to give its expansion a name. */
function isExempt(node: ts.Node): boolean {
  const tags = ts.getJSDocTags(node).map(({ tagName }) => tagName.text)
  if (!tags.includes('hidden')) return tags.includes('useDeclaredType')
  if (ts.isConstructorDeclaration(node)) return true
  return (ts.isClassElement(node) || ts.isTypeElement(node)) && wiringMembers.includes(node.name?.getText() ?? '')
}

test('no public declaration names a type that is not exported', () => {
  const program = compileSurface()
  const checker = program.getTypeChecker()
  const exported = new Set(exportsOf(program).map(({ symbol }) => symbol))
  const named = new Map<ts.Symbol, string>()

  function visit(node: ts.Node, owner: string): void {
    if (isExempt(node)) return
    const found = ts.isIdentifier(node) ? checker.getSymbolAtLocation(node) : undefined
    const symbol = found && found.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(found) : found
    const isType = symbol && symbol.flags & (ts.SymbolFlags.Class | ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias)
    const isOwn = symbol?.declarations?.[0]?.getSourceFile().fileName.startsWith(projectPath('dist'))
    if (isType && isOwn) named.set(symbol, `${owner} names ${symbol.name}`)
    node.forEachChild((child) => visit(child, owner))
  }
  for (const { name, declarations = [] } of exported) for (const node of declarations) visit(node, name)

  expect(named.size).toBeGreaterThan(100)
  expect([...named].filter(([symbol]) => !exported.has(symbol)).map(([, place]) => place)).toEqual([])
})
