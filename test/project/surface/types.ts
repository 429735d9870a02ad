/**
 * The promises that stand in the types of the entries.
 *
 * Each member, parameter and result has its own line: `Fleet.drain(2).forGood` is a field of the second parameter, and
 * `Fleet.drain()` is the result. A type that is not exported is spelled out where it is used, so it may be renamed.
 */
import ts from 'typescript'
import { type Export, exportsOf } from './declarations.js'
import { type PromiseLine, placesIn, type Report } from './promise-line.js'

type Direction = 'gives' | 'takes'

/** Clients and the dev broker reach the cluster in memory by these members. Only their presence is promised. */
export const wiringMembers: readonly string[] = ['connectCluster', 'serve', 'carry', 'dial', 'enter']
const wiring = new RegExp(`^mandate/testing .*\\.(${wiringMembers.join('|')})$`)

/** A type that `released` has spelled out stays spelled out in that place, so that exporting it is an addition. */
export function promisesOfTypes(program: ts.Program, released: Report): readonly PromiseLine[] {
  const checker = program.getTypeChecker()
  const exported = exportsOf(program)
  const types = exported.filter(({ symbol }) => symbol.flags & ts.SymbolFlags.Type)
  const bySymbol = new Map(types.map((one) => [one.symbol, one]))
  const byType = new Map(types.map((one) => [checker.getDeclaredTypeOfSymbol(one.symbol), one]))
  const spelledOut = placesIn(released)
  const lines = new Map<string, PromiseLine>()
  const reached = { gives: new Set<Export>(), takes: new Set<Export>() }
  const waiting: (readonly [Export, Direction])[] = []
  /** The types that are being spelled out. One that contains itself is not entered again. */
  const entered = new Set<ts.Type>()

  function add(name: string, way: Direction, type: string, isRequired = false): void {
    const before = lines.get(name)?.way ?? way
    lines.set(name, { name, way: before === way ? way : 'gives and takes', type, isRequired })
  }

  function reach(one: Export, direction: Direction): void {
    // Programs hand over only such objects of a class as they were given.
    const way = one.symbol.flags & ts.SymbolFlags.Class ? 'gives' : direction
    if (!reached[way].has(one)) waiting.push([one, way])
    reached[way].add(one)
  }

  function isSpelledOut({ entry, name }: Export, place: string): boolean {
    return spelledOut.has(place) && !released.has(`${entry} ${name}`)
  }

  /** The text of a type. What the text leaves out becomes lines below `place`. */
  function textOf(type: ts.Type, place: string, way: Direction): string {
    const byAlias = type.aliasSymbol && bySymbol.get(type.aliasSymbol)
    const named = byAlias ?? bySymbol.get(type.symbol) ?? byType.get(type)
    if (named === undefined || isSpelledOut(named, place)) return definitionOf(type, place, way)
    reach(named, way)
    return withArguments(named.name, byAlias ? (type.aliasTypeArguments ?? []) : argumentsOf(type), `${place}<>`, way)
  }

  function definitionOf(type: ts.Type, place: string, way: Direction): string {
    if (type.isUnion()) return unionOf(type, place, way)
    if (type.isIntersection() && type.types.some((part) => part.flags & ts.TypeFlags.String)) return 'string & object'
    if (!isObject(type)) return printed(type)
    if (checker.isArrayType(type)) return withArguments(type.symbol.name, argumentsOf(type), `${place}[]`, way)
    if (checker.isTupleType(type)) {
      return `readonly [${argumentsOf(type).map((one, index) => textOf(one, `${place}[${index}]`, way))}]`
    }
    if (type.symbol !== undefined && isForeign(type.symbol) && !type.symbol.name.startsWith('__')) {
      return withArguments(type.symbol.name, argumentsOf(type), place, way)
    }
    if (!entered.has(type)) {
      entered.add(type)
      spellOut(type, place, way)
      entered.delete(type)
    }
    if (type.getCallSignatures().length > 0) return 'Function'
    if (!released.has(place) || spelledOut.has(place)) return 'object'
    // The release may have had the exported type here that this one extends.
    const bases = basesOf(type).flatMap((base) => byType.get(base)?.name ?? [])
    // The release lists no members here, so only this text can show a new required one.
    const required = checker.getPropertiesOfType(type).filter(({ name }) => lines.get(`${place}.${name}`)?.isRequired)
    return [...bases, ...required.map(({ name }) => `Record<'${name}', unknown>`), 'object'].join(' & ')
  }

  function unionOf(type: ts.UnionType, place: string, way: Direction): string {
    const present = checker.getNonNullableType(type)
    const named = byType.get(present)
    const isNamed = present !== type && named !== undefined && !isSpelledOut(named, place)
    const members = isNamed ? [present, ...type.types.filter((one) => one.flags & absent)] : type.types
    const objects = members.filter((one) => isObject(one) && hasOwnMembers(one))
    const texts = members.map((member) => {
      const isAmbiguous = objects.length > 1 && objects.includes(member)
      return textOf(member, isAmbiguous ? `${place}{${variantOf(member)}}` : place, way)
    })
    // A union with `{}`, null and undefined takes any value, and names its other members only for editors.
    if (checker.isTypeAssignableTo(checker.getUnknownType(), type)) return 'unknown'
    const isBoolean = texts.includes('true') && texts.includes('false')
    const joined = texts.map((text) => (isBoolean && /^(true|false)$/.test(text) ? 'boolean' : text))
    return [...new Set(joined)].sort().join(' | ')
  }

  function hasOwnMembers(type: ts.Type): boolean {
    return checker.getPropertiesOfType(type).some((member) => !isForeign(member))
  }

  /** Names a member of a union by its constant fields, else by those that it demands. */
  function variantOf(type: ts.Type): string {
    const demanded = checker.getPropertiesOfType(type).filter(({ flags }) => !(flags & ts.SymbolFlags.Optional))
    const constants = demanded.map((field) => checker.getTypeOfSymbol(field)).filter((one) => one.isStringLiteral())
    return (constants.length > 0 ? constants.map(({ value }) => value) : demanded.map(nameOf)).sort().join(',')
  }

  function spellOut(type: ts.Type, place: string, way: Direction): void {
    addSignatures(type.getCallSignatures(), place, way)
    for (const { keyType, type: value } of checker.getIndexInfosOfType(type)) {
      const name = `${place}[${printed(keyType)}]`
      add(name, way, textOf(value, name, way))
    }
    for (const member of checker.getPropertiesOfType(type)) {
      if (isForeign(member) || member.name === 'prototype' || member.declarations?.some(isPrivate)) continue
      const name = `${place}.${nameOf(member)}`
      add(
        name,
        way,
        wiring.test(name) ? 'object' : textOf(checker.getTypeOfSymbol(member), name, way),
        (member.flags & ts.SymbolFlags.Optional) === 0,
      )
    }
  }

  function addSignatures(signatures: readonly ts.Signature[], owner: string, way: Direction): void {
    const back = way === 'gives' ? 'takes' : 'gives'
    for (const [overload, signature] of signatures.entries()) {
      const place = overload === 0 ? owner : `${owner}#${overload + 1}`
      for (const [index, parameter] of signature.parameters.entries()) {
        const name = `${place}(${index + 1})`
        add(name, back, textOf(checker.getTypeOfSymbol(parameter), name, back))
      }
      add(`${place}()`, way, textOf(signature.getReturnType(), `${place}()`, way))
    }
  }

  function withArguments(name: string, given: readonly ts.Type[], place: string, way: Direction): string {
    const texts = given.map((one, index) => textOf(one, index === 0 ? place : `${place}<${index + 1}>`, way))
    // Iterators have two more arguments, which are `any` by default.
    return texts.length === 0 ? name : `${name}<${texts.join(', ').replace(/, any, any$/, '')}>`
  }

  function argumentsOf(type: ts.Type): readonly ts.Type[] {
    const { target } = type as Partial<ts.TypeReference>
    // The compiler appends the type of `this`.
    return target ? checker.getTypeArguments(type as ts.TypeReference).slice(0, target.typeParameters?.length ?? 0) : []
  }

  function printed(type: ts.Type): string {
    const flags = ts.TypeFormatFlags.NoTruncation | ts.TypeFormatFlags.UseSingleQuotesForStringLiteralType
    return checker.typeToString(type, undefined, flags | ts.TypeFormatFlags.InTypeAlias)
  }

  function addValue({ entry, name, symbol }: Export): void {
    const type = checker.getTypeOfSymbol(symbol)
    const isClass = (symbol.flags & ts.SymbolFlags.Class) !== 0
    const place = `${entry} ${isClass ? 'typeof ' : ''}${name}`
    add(place, 'gives', definitionOf(type, place, 'gives'))
    const constructors = type
      .getConstructSignatures()
      .filter(({ declaration }) => !(declaration && isPrivate(declaration)))
    addSignatures(constructors, `${entry} new ${name}`, 'gives')
  }

  function addReachedTypes(): void {
    for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
      const [{ entry, name, symbol }, way] = next
      const place = `${entry} ${name}`
      add(place, way, definitionOf(checker.getDeclaredTypeOfSymbol(symbol), place, way))
    }
  }

  for (const one of exported) if (one.isValue) addValue(one)
  addReachedTypes()
  // No value leads to these, such as the messages of the channels.
  for (const one of types) if (!reached.takes.has(one)) reach(one, 'gives')
  addReachedTypes()
  return [...lines.values()]
}

const absent = ts.TypeFlags.Undefined | ts.TypeFlags.Null

function isObject(type: ts.Type): boolean {
  return (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) !== 0
}

function basesOf(type: ts.Type): readonly ts.Type[] {
  return type.isIntersection() ? type.types : (type.getBaseTypes() ?? [])
}

function isPrivate(declaration: ts.Declaration): boolean {
  const name = ts.getNameOfDeclaration(declaration)
  if (name !== undefined && ts.isPrivateIdentifier(name)) return true
  return (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier) !== 0
}

/** Whether the language or another package declares it. */
function isForeign(symbol: ts.Symbol): boolean {
  return symbol.declarations?.some((node) => node.getSourceFile().fileName.includes('/node_modules/')) ?? false
}

/** A name that is a symbol, such as `Symbol.asyncDispose`, has a number of the compiler's in it. */
function nameOf(member: ts.Symbol): string {
  return member.name.replace(/^__@(\w+)@\d+$/, '[Symbol.$1]')
}
