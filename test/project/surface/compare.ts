/**
 * What a released program would miss: the surface of today beside that of the last release.
 *
 * One rule. What a program gets must still be there and be nothing that it could not be before. What a program may
 * hand over must still be taken, and nothing more may be demanded. Everything else is an addition. TypeScript decides
 * which type fits which.
 *
 * Users' tests build results, statuses and events by hand. So their fields count as handed over too, and a new one must
 * be optional. Only the library builds handles, which are the objects with methods.
 *
 * Lists of codes may grow: the reference tells programs to expect codes that they do not know.
 */
import ts from 'typescript'
import { projectPath } from '../../support/project-root.js'
import { compileSurface, exportsOf } from './declarations.js'
import { mayBeLeftOut, ownerOf, type PromiseLine, placesIn, type Report, toText, unionPlaceOf } from './promise-line.js'

const growingLists: ReadonlySet<string> = new Set(['mandate ErrorCode', 'mandate ErrorDetails', 'mandate VerifyCode'])
/** With their defaults. A released program can give any type for one that the release has, and gets the default of a newer one. */
const typeParameters = {
  State: 'undefined',
  Stored: 'never',
  Body: 'unknown',
  Answer: 'unknown',
  Value: 'unknown',
  Decoded: 'Value',
}

const advice =
  'Keep it as it was. If the break is wanted, change, delete or add this line in test/project/surface/released.txt, and give the step in docs/operations/upgrading.md.'

/** A sentence for each broken promise. */
export function broken(released: Report, today: Report, program: ts.Program): readonly string[] {
  const isSupplied = supplying(released)
  const fits = fitting(released, today, program, isSupplied)
  const breaks = new Map<string, string>()
  for (const [name, was] of released) {
    const is = today.get(name)
    if (is === undefined) breaks.set(name, `${toText(was)}\n  is gone`)
    else if (!fits(name) || breaksByQuestionMark(was, is, isSupplied(was)))
      breaks.set(name, `${toText(was)}\n  is now: ${toText(is)}`)
  }
  const owners = placesIn(released)
  for (const [name, is] of today) {
    // An index signature demands no entry.
    const isDemanded = isSupplied(is) && !mayBeLeftOut(is) && !name.endsWith('[string]')
    if (!released.has(name) && isDemanded && owners.has(ownerOf(name)) && !growingLists.has(ownerOf(name))) {
      breaks.set(name, `${toText(is)}\n  is demanded, and released programs do not give it`)
    }
    const union = released.get(unionPlaceOf(ownerOf(name)) ?? '')
    if (union !== undefined && union.way !== 'takes' && !owners.has(ownerOf(name))) {
      breaks.set(name, `${toText(is)}\n  belongs to a new variant, and released programs do not expect it`)
    }
  }
  return [...breaks.values()].map((text) => `${text}\n  ${advice}`)
}

/** A field that may be `undefined` has the same type with and without `?`, so the types do not show this break. */
function breaksByQuestionMark(was: PromiseLine, is: PromiseLine, isSupplied: boolean): boolean {
  if (was.isRequired === true) return was.way !== 'takes' && mayBeLeftOut(is)
  return isSupplied && mayBeLeftOut(was) && is.isRequired === true
}

/** Whether a released program may supply the value: as an input, or as a result, a callback's argument or a field of data that its tests build. */
function supplying(released: Report): (line: PromiseLine) => boolean {
  const isMember = (name: string): boolean => name.startsWith('mandate') && name.startsWith(`${ownerOf(name)}.`)
  const methods = [...released.values()].filter(
    ({ name, type }) => type === 'Function' && isMember(name) && !name.endsWith('.toJSON'),
  )
  const handles = new Set(methods.map(({ name }) => ownerOf(name)))
  // No program builds the static side of a class, or the map from channels to their messages.
  const isData = (owner: string): boolean => !handles.has(owner) && !/^\S+ (typeof \w+|DiagnosticMessages)$/.test(owner)
  const isResultOrArgument = (name: string): boolean => released.has(name) && /^mandate.*\(\d*\)$/.test(name)
  return ({ name, way }) => way !== 'gives' || isResultOrArgument(name) || (isMember(name) && isData(ownerOf(name)))
}

/** Whether today's promise of a name fits the released one. An exported type is compared once, by its own lines. */
function fitting(
  released: Report,
  today: Report,
  program: ts.Program,
  isSupplied: (line: PromiseLine) => boolean,
): (name: string) => boolean {
  const changed = [...released.values()].flatMap((was) => {
    const is = today.get(was.name)
    return is === undefined || is.type === was.type ? [] : [{ was, is }]
  })
  if (changed.length === 0) return () => true
  const path = projectPath('test/project/surface/changed-promises.ts')
  const text = [
    ...exportsOf(program).map(({ entry, name }) => `import type { ${name} } from '${entry}'`),
    ...Object.entries(typeParameters).map(([name, byDefault]) => {
      const isReleased = [...released.values()].some(({ type }) => new RegExp(`\\b${name}\\b`).test(type))
      return `type ${name} = ${isReleased ? `{ readonly some${name}: true }` : byDefault}`
    }),
    ...changed.map(
      ({ was, is }, index) => `export type Was${index} = ${was.type}\nexport type Is${index} = ${is.type}`,
    ),
  ].join('\n')
  const compared = compileSurface(new Map([[path, text]]), program)
  const checker = compared.getTypeChecker()
  // `any` fits everything, and the compiler takes a name that it does not know for `any`.
  const hasAny = (node: ts.Node): boolean =>
    (ts.isTypeNode(node) && (checker.getTypeFromTypeNode(node).flags & ts.TypeFlags.Any) !== 0) ||
    ts.forEachChild(node, hasAny) === true
  const types = new Map<string, ts.Type>()
  const uncheckable = new Set<ts.Type>()
  const file = compared.getSourceFile(path)
  if (file === undefined) throw new Error(`${path} was not compiled`)
  for (const statement of file.statements.filter(ts.isTypeAliasDeclaration)) {
    const type = checker.getTypeAtLocation(statement.name)
    types.set(statement.name.text, type)
    if (hasAny(statement.type)) uncheckable.add(type)
  }
  const misfits = changed.filter(({ was }, index) => {
    const [before, now] = [types.get(`Was${index}`), types.get(`Is${index}`)]
    if (before === undefined || now === undefined) throw new Error(`The compiler has no types of ${was.name}`)
    if (uncheckable.has(before) || uncheckable.has(now)) return true
    const givesMore = was.way !== 'takes' && !growingLists.has(was.name) && !checker.isTypeAssignableTo(now, before)
    const takesLess = (isSupplied(was) || growingLists.has(was.name)) && !checker.isTypeAssignableTo(before, now)
    return givesMore || takesLess
  })
  const names = new Set(misfits.map(({ was }) => was.name))
  return (name) => !names.has(name)
}
