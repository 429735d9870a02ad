/**
 * The layout of docs/api: a theme for typedoc-plugin-markdown.
 *
 * The plugin's own layout gives every method five headings, and numbers the anchors of equal names, so that a new
 * method changes the links to others. Here a heading holds the full name, and its anchor is the one that GitHub makes.
 */
import { Application, Converter, makeRecursiveVisitor, ReflectionKind, UnionType } from 'typedoc'
import { MarkdownTheme, MarkdownThemeContext, ModuleRouter } from 'typedoc-plugin-markdown'

const kinds = [
  { kind: ReflectionKind.Class, word: 'class', group: 'Classes' },
  { kind: ReflectionKind.Function, word: 'function', group: 'Functions' },
  { kind: ReflectionKind.Variable, word: 'const', group: 'Constants' },
  { kind: ReflectionKind.Interface | ReflectionKind.TypeAlias, word: 'type', group: 'Types' },
  { kind: ReflectionKind.Reference, word: 'type', group: 'Types of other entries' },
]
const lineWidth = 100

const fileOf = (entry) => `${entry.name.replace('/', '-')}.md`
const isExport = (reflection) => reflection.parent.kindOf(ReflectionKind.Module)
/** Whether the member gets a heading. `toJSON` of plain data is a row of the table, because its type repeats that table. */
const isMethod = (member) => member.kindOf(ReflectionKind.Method | ReflectionKind.Constructor) && !isJsonOfData(member)
const isJsonOfData = ({ name, signatures }) => name === 'toJSON' && signatures[0].type.type === 'reflection'
const isOwn = (type) => (type.package ?? 'mandate') === 'mandate' && !type.refersToTypeParameter
const blocks = (...parts) => parts.flat(Infinity).filter(Boolean).join('\n\n')
const code = (text) => `\`\`\`ts\n${text}\n\`\`\``
const cell = (text) => text.replace(/\s*\n\s*/g, ' ').replaceAll('|', '\\|')
const table = (head, rows) =>
  rows.length > 0 && [head, head.map(() => '---'), ...rows].map((row) => `| ${row.map(cell).join(' | ')} |`).join('\n')

function titleOf(reflection) {
  if (isExport(reflection)) return `${kinds.find(({ kind }) => reflection.kindOf(kind)).word} ${reflection.name}`
  if (reflection.kindOf(ReflectionKind.Constructor)) return `new ${reflection.parent.name}`
  return `${reflection.parent.name}${reflection.name.startsWith('[') ? '' : '.'}${reflection.name}`
}

const commentOf = ({ comment, getSignature, signatures, type }) =>
  comment ?? (getSignature ?? signatures?.[0] ?? type?.declaration?.signatures?.[0])?.comment

/** Whether a property has a comment with more than articles and the words of the property's name. */
function isDescribed(property) {
  const wordsOf = (text) => text.toLowerCase().match(/[a-z]+|\d+/g) ?? []
  const empty = ['a', 'an', 'the', 'its', ...wordsOf(property.name.replace(/[A-Z]/g, ' $&'))]
  const summary = commentOf(property)?.summary ?? []
  return summary.flatMap(({ text }) => wordsOf(text)).some((word) => !empty.includes(word))
}

/** The object types that are written out within `type`, not those within them. */
function shapesIn(type) {
  if (type?.type === 'reflection') return type.declaration.children ? [type.declaration] : []
  return [type?.types, type?.typeArguments, type?.elementType, type?.target?.type && type.target]
    .flat()
    .flatMap((part) => (part ? shapesIn(part) : []))
}

function typeParametersOf({ typeParameters = [] }) {
  const texts = typeParameters.map(
    ({ name, type, default: given }) => `${name}${type ? ` extends ${type}` : ''}${given ? ` = ${given}` : ''}`,
  )
  return texts.length === 0 ? '' : `<${texts.join(', ')}>`
}

function signatureText(signature) {
  const { parent, parameters = [], type } = signature
  const isConstructor = parent.kindOf(ReflectionKind.Constructor)
  const name = isConstructor ? titleOf(parent) : `${parent.flags.isStatic ? 'static ' : ''}${parent.name}`
  const start = `${name}${parent.flags.isOptional ? '?' : ''}${typeParametersOf(signature)}(`
  // A type guard over all error codes shows the first two.
  const guarded = type.targetType?.types ?? []
  const result = guarded.length > 10 ? `${type.name} is ${guarded[0]} | ${guarded[1]} | ...` : type
  const end = isConstructor ? ')' : `): ${result}`
  const texts = parameters.map(({ name, flags, defaultValue, type }) => {
    const shown = name === '__namedParameters' ? 'options' : name
    return `${flags.isRest ? '...' : ''}${shown}${flags.isOptional || defaultValue ? '?' : ''}: ${type}`
  })
  const line = `${start}${texts.join(', ')}${end}`
  return line.length <= lineWidth || texts.length === 0 ? line : `${start}\n  ${texts.join(',\n  ')}\n${end}`
}

function aliasText(alias) {
  const start = `type ${alias.name}${typeParametersOf(alias)} =`
  // An object whose fields all have comments is listed in the table below.
  const isListed = (part) => part.declaration?.children?.every((field) => (field.signatures?.[0] ?? field).comment)
  if (alias.type.type === 'intersection' && alias.type.types.some(isListed)) {
    return `${start} ${alias.type.types.map((part) => (isListed(part) ? '{ ... }' : part)).join(' & ')}`
  }
  const line = `${start} ${alias.type}`
  return line.length > lineWidth && alias.type.type === 'union' ? [start, ...alias.type.types].join('\n  | ') : line
}

/** Writes one page. */
class Page {
  constructor(model, logger) {
    this.model = model
    this.logger = logger
  }

  link(text, reflection) {
    let target = reflection
    while (!isExport(target) && !(isMethod(target) && isExport(target.parent))) target = target.parent
    const entry = isExport(target) ? target.parent : target.parent.parent
    const anchor = titleOf(target)
      .toLowerCase()
      .replace(/[^\w ]/g, '')
      .replace(' ', '-')
    return `[${text}](${entry === this.model ? '' : fileOf(entry)}#${anchor})`
  }

  /** Links to the exported types that `types` name. Warns of the others: TypeDoc's own check misses some places. */
  linksIn(types) {
    const links = new Set()
    const visitor = makeRecursiveVisitor({
      reference: (type) => {
        if (!isOwn(type) || this.isHidden(type)) return
        if (type.reflection) links.add(this.link(type.reflection.name, type.reflection))
        else this.logger.warn(`${this.model.name} names the type ${type.name}, which is not exported`)
      },
      reflection: ({ declaration }) => visit(declaration),
    })
    const visit = (reflection) => {
      reflection.type?.visit(visitor)
      reflection.traverse(visit)
    }
    for (const type of types) type?.visit(visitor)
    return [...links]
  }

  isHidden({ reflection, symbolId }) {
    return !reflection && symbolId !== undefined && this.model.project.symbolIdHasBeenRemoved(symbolId)
  }

  typesLine(types) {
    const links = this.linksIn(types)
    return links.length > 0 && `Types: ${links.join(', ')}.`
  }

  typeCell(type) {
    const links = this.linksIn([type])
    const text = `\`${type}\``
    return links.length === 1
      ? links[0].replace(/^\[\w+\]/, () => `[${text}]`)
      : [text, links.join(', ')].join(' ').trim()
  }

  text(parts = []) {
    return parts
      .map(({ text, target }) => (target?.kindOf ? this.link(`\`${text}\``, target) : text))
      .join('')
      .trim()
  }

  comment(comment) {
    const tags = (comment?.blockTags ?? []).map(({ tag, content }) => {
      const text = this.text(content)
      return `**${tag[1].toUpperCase()}${tag.slice(2)}**${text.startsWith('```') ? '\n\n' : ' '}${text}`
    })
    return blocks(this.text(comment?.summary), tags)
  }

  /** The row of a property or parameter, then those of its own fields. */
  rows(member, prefix = '') {
    const { name, flags, getSignature, signatures } = member
    const type = member.type ?? getSignature?.type
    const comment = commentOf(member)
    if (isJsonOfData(member)) return [['`toJSON()`', '`object`', this.comment(comment)]]
    const label = `\`${flags.isStatic ? 'static ' : ''}${prefix}${name}${flags.isOptional ? '?' : ''}\``
    const typeCell = type ? this.typeCell(type) : `\`${signatureText(signatures[0])}\``
    return [[label, typeCell, this.comment(comment)], ...this.innerRows(type, `${prefix}${name}.`)]
  }

  innerRows(type, prefix = '') {
    const rows = shapesIn(type).flatMap(({ children }) => children.flatMap((field) => this.rows(field, prefix)))
    // The members of a union may share a field.
    return [...new Map(rows.map((row) => [row.join(), row])).values()]
  }

  signature(signature) {
    const { parameters = [], typeParameters = [], type, comment, parent } = signature
    const rows = [...parameters.flatMap((one) => this.rows(one)), ...this.innerRows(type, 'result.')]
    const result = parent.kindOf(ReflectionKind.Constructor) ? [] : [type]
    return [
      code(signatureText(signature)),
      this.comment(comment ?? parent.comment),
      table(
        ['Name', 'Type', 'Description'],
        rows.filter(([, , description]) => description !== ''),
      ),
      this.typesLine([...[...typeParameters, ...parameters].map((one) => one.type), ...result]),
    ]
  }

  exported(reflection) {
    const heading = `## ${titleOf(reflection)}`
    if (reflection.kindOf(ReflectionKind.Reference)) {
      const target = reflection.getTargetReflectionDeep()
      return [heading, `The same as ${this.link(target.name, target)} of \`${target.parent.name}\`.`]
    }
    if (reflection.kindOf(ReflectionKind.Function)) {
      return [heading, reflection.signatures.map((one) => this.signature(one))]
    }
    const { type, comment, extendedTypes = [], typeParameters = [], children = [] } = reflection
    // The members of an exported base are listed there, and those of any other base here.
    const bases = extendedTypes.filter((base) => base.reflection)
    const shownBases = extendedTypes.filter((base) => base.reflection || !isOwn(base))
    const isInBase = ({ name, inheritedFrom }) =>
      inheritedFrom && bases.some((base) => base.reflection.getChildByName([name]))
    const members = children.filter((member) => !isInBase(member))
    const rows = [...members.filter((one) => !isMethod(one)).flatMap((one) => this.rows(one)), ...this.innerRows(type)]
    return [
      heading,
      type
        ? code(aliasText(reflection))
        : typeParameters.length > 0 && code(`${reflection.name}${typeParametersOf(reflection)}`),
      this.comment(comment),
      shownBases.length > 0 && `Extends ${shownBases.map((base) => this.typeCell(base)).join(', ')}.`,
      table(['Property', 'Type', 'Description'], rows),
      this.typesLine([type, ...typeParameters.flatMap((one) => [one.type, one.default])]),
      members.filter(isMethod).length > 6 &&
        `Methods: ${members
          .filter(isMethod)
          .map((one) => this.link(`\`${one.name}\``, one))
          .join(', ')}.`,
      members
        .filter(isMethod)
        .map((method) => [`### ${titleOf(method)}`, method.signatures.map((one) => this.signature(one))]),
    ]
  }

  entry() {
    const groups = kinds
      .map(({ kind, group }) => ({ group, exports: this.model.getChildrenByKind(kind) }))
      .filter(({ exports }) => exports.length > 0)
    for (const { exports } of groups) exports.sort((a, b) => a.name.localeCompare(b.name, 'en'))
    return blocks(
      `# ${this.model.name}`,
      this.comment(this.model.comment),
      groups.map(({ group, exports }) => `**${group}:** ${exports.map((one) => this.link(one.name, one)).join(', ')}`),
      groups.map(({ exports }) => exports.map((one) => this.exported(one))),
    )
  }

  index() {
    const rows = this.model.children.map((entry) => [
      `[\`${entry.name}\`](${fileOf(entry)})`,
      this.text(entry.comment?.summary).split('\n\n')[0],
    ])
    return blocks(
      '# API reference',
      'This reference lists the exports of the package, with one page for each entry point. It leaves out helpers of types, such as `Checked`, and the parts of `mandate/testing` that only the tests of mandate need. `npm run api` generates these pages from the doc comments in `src/`.',
      table(['Entry', 'What it is for'], rows),
      'A `?` after a name marks an optional property or argument. A property whose name ends in `Ms` is in milliseconds.',
      'A word in capitals after **Throws** is the `code` of a `CoordinationError`. A method that returns a promise rejects with that error instead of throwing it. [The page of errors](../reference/errors.md) says what to do about each code.',
      'The examples use four variables without creating them. `client` is a `CoordinationClient`, and `leadership` is a `Leadership`. `fleet` is a durable `Fleet` whose entities have the state `{ balance: number }`, and `account` is a handle that `fleet.open` returned.',
      'To fence a database, give it the `term` of a leadership or an entity. The `term` is a number that rises with each new leader or owner. A `token` is a Kafka producer id and epoch, which only the broker checks: tokens have no order.',
    )
  }
}

class Context extends MarkdownThemeContext {
  templates = {
    ...this.templates,
    reflection: ({ model }) => {
      const page = new Page(model, this.theme.application.logger)
      // The compiler adds this argument to every `Buffer` and `Uint8Array`.
      return `${model.isProject() ? page.index() : page.entry()}\n`.replaceAll('<ArrayBufferLike>', '')
    },
  }
}

class Theme extends MarkdownTheme {
  getRenderContext(page) {
    return new Context(this, page, this.application.options)
  }
}

class Router extends ModuleRouter {
  buildPages(project) {
    return super
      .buildPages(project)
      .map((page) => (page.model.isProject() ? page : { ...page, url: fileOf(page.model) }))
  }
}

export function load(app) {
  app.renderer.defineTheme('compact', Theme)
  app.renderer.defineRouter('entries', Router)
  // TypeDoc shortens `[Symbol.asyncDispose]` to `[asyncDispose]`.
  app.converter.on(Converter.EVENT_CREATE_DECLARATION, (_context, reflection) => {
    reflection.name = reflection.name.replace(/^\[(asyncDispose|dispose)\]$/, '[Symbol.$1]')
  })
  // TypeDoc's own check of comments passes over the fields of parameters and of some other inline types.
  app.on(Application.EVENT_VALIDATE_PROJECT, (project) => {
    for (const property of project.getReflectionsByKind(ReflectionKind.Property)) {
      if (isDescribed(property)) continue
      app.logger.warn(`${property.getFriendlyFullName()} needs a description that says more than its name`)
    }
  })
  // With `@useDeclaredType`, TypeDoc defines a union by its own name.
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, (context) => {
    context.setActiveProgram(context.programs[0])
    for (const alias of context.project.getReflectionsByKind(ReflectionKind.TypeAlias)) {
      if (alias.type?.name !== alias.name) continue
      const { types } = context.checker.getDeclaredTypeOfSymbol(context.getSymbolFromReflection(alias))
      const scope = context.withScope(alias.parent).withScope(alias)
      alias.type = new UnionType(types.map((one) => context.converter.convertType(scope, one)))
    }
  })
}
