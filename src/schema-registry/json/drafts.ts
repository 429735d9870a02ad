/** Rewrites JSON Schemas of drafts 04 to 2020-12 for a validator that knows one draft. */

import { isObject } from '../../base/option-checks.js'
import { javaScriptPattern } from './patterns.js'

export type SchemaNode = Record<string, unknown>

const holdByName = new Set(['properties', 'patternProperties', 'dependencies', 'dependentSchemas'])
const holdData = new Set(['const', 'enum', 'default', 'examples'])
const holdDefinitions = new Set(['definitions', '$defs'])
const assertions = new Set(
  `type enum const format pattern multipleOf minimum maximum exclusiveMinimum exclusiveMaximum minLength maxLength
  items additionalItems contains minItems maxItems uniqueItems required properties patternProperties propertyNames
  additionalProperties dependencies minProperties maxProperties allOf anyOf oneOf not if`.split(/\s+/),
)
const laterKeywords = `unevaluatedProperties unevaluatedItems dependentRequired dependentSchemas minContains maxContains
  $recursiveRef $dynamicRef`.split(/\s+/)

/** Takes the keyword of one of Ajv's errors. */
export function isStandardKeyword(keyword: string): boolean {
  return assertions.has(keyword) || keyword === 'false schema'
}

export function usesKeyword(schema: unknown, keywords: readonly string[]): boolean {
  let isUsed = false
  rewritten(schema, (node) => {
    isUsed ||= keywords.some((keyword) => keyword in node)
  })
  return isUsed
}

/**
 * A reference without `$schema` has the draft of `root`.
 *
 * Confluent's readers take a schema without any for draft-07. Its generator, such as pydantic, may mean a later draft,
 * so values that are written must also satisfy the keywords beside a `$ref`.
 */
export function asDraft7(document: unknown, root: unknown, use: 'read' | 'write'): unknown {
  const declared = draftOf(document, root)
  const isModern = /2019-09|2020-12/.test(declared)
  const ignoresBesideRef = !isModern && (declared !== '' || use === 'read')
  return rewritten(normalized(document, declared, ignoresBesideRef), (node) => {
    if (declared.includes('2020-12') || (declared === '' && node.items === false)) fromTuple(node)
    if (isModern) fromDraft2019(node)
  })
}

/** A schema that names no old draft is taken at its word, with all keywords. */
export function asModernDraft(document: unknown, root: unknown, draft: '2019-09' | '2020-12'): unknown {
  const declared = draftOf(document, root)
  const isOld = /draft-0\d/.test(declared)
  return rewritten(normalized(document, declared, isOld), (node) => {
    delete node.$schema
    // Some generators give each part its own pointer as an id.
    if (String(node.$id).startsWith('#/')) delete node.$id
    if (node.nullable === true) node.type = [node.type, 'null'].flat()
    if (isOld) for (const keyword of laterKeywords) delete node[keyword]
    if (isOld || declared.includes('2019-09')) delete node.prefixItems
    if (draft === '2019-09') fromTuple(node)
    else if (Array.isArray(node.items) && node.additionalItems !== undefined) {
      const tuple = { prefixItems: node.items.map(() => true), items: node.additionalItems }
      node.allOf = [node.allOf ?? [], tuple].flat()
      delete node.additionalItems
    }
  })
}

function draftOf(document: unknown, root: unknown): string {
  return String(Object(document).$schema ?? Object(root).$schema ?? '')
}

/** Rewrites what only draft 04, a generator or Confluent understands. */
function normalized(document: unknown, declared: string, ignoresBesideRef: boolean): unknown {
  const targets: string[] = []
  rewritten(document, (node) => typeof node.$ref === 'string' && targets.push(node.$ref))
  // Generators repeat an `id` that nothing refers to, and Ajv refuses that.
  const usesIds = targets.some((target) => !/^#(\/|$)/.test(target))
  const steps = new Set(targets.flatMap((target) => target.split('/')))
  return rewritten(document, (node, original) => {
    const isId = declared.includes('draft-04') && typeof node.id === 'string' && (usesIds || original === document)
    // Jackson writes `id` and refers to it, without naming a draft.
    if (isId || (declared === '' && targets.some((target) => target === node.id))) node.$id ??= node.id
    if (!isObject(node.id)) delete node.id
    fromDraft4(node)
    if (/2019-09|2020-12/.test(declared)) findInDefinitions(node, Object(document))
    if (ignoresBesideRef && typeof node.$ref === 'string') {
      // Before 2019-09 the keywords beside `$ref` do not count. One that a pointer leads through has to stay.
      for (const key of Object.keys(node)) if (assertions.has(key) && !steps.has(key)) delete node[key]
    }
    if (node.type === undefined) delete node.nullable
  })
}

export function withJavaScriptPatterns(document: unknown): unknown {
  return rewritten(document, (node) => {
    if (typeof node.pattern === 'string') node.pattern = javaScriptPattern(node.pattern)
    if (!isObject(node.patternProperties)) return
    const entries = Object.entries(node.patternProperties)
    node.patternProperties = Object.fromEntries(entries.map(([pattern, each]) => [javaScriptPattern(pattern), each]))
  })
}

/** Calls `change` on a copy of each schema. */
function rewritten(schema: unknown, change: (copy: SchemaNode, original: SchemaNode) => unknown): unknown {
  const rewrite = (node: SchemaNode): SchemaNode => {
    const copy = mapSubschemas(node, rewrite)
    change(copy, node)
    return copy
  }
  return mapSchemas(schema, rewrite)
}

/** Maps the schemas right below `node`. A `$ref` may lead below any keyword, so unknown ones are entered. */
export function mapSubschemas(node: SchemaNode, map: (part: SchemaNode) => SchemaNode): SchemaNode {
  return mapValues(node, (value, key) => {
    if (holdData.has(key)) return value
    const isByName = (holdByName.has(key) || holdDefinitions.has(key) || key === 'dependentRequired') && isObject(value)
    return isByName ? mapValues(value, (each) => mapSchemas(each, map)) : mapSchemas(value, map)
  })
}

function mapSchemas(value: unknown, map: (schema: SchemaNode) => SchemaNode): unknown {
  if (Array.isArray(value)) return value.map((each) => mapSchemas(each, map))
  return isObject(value) ? map(value) : value
}

function mapValues(node: SchemaNode, map: (value: unknown, key: string) => unknown): SchemaNode {
  return Object.fromEntries(Object.entries(node).map(([key, value]) => [key, map(value, key)]))
}

function fromDraft4(node: SchemaNode): void {
  for (const [exclusive, limit] of Object.entries({ exclusiveMinimum: 'minimum', exclusiveMaximum: 'maximum' })) {
    if (node[exclusive] === true && limit in node) node[exclusive] = node[limit]
    else if (typeof node[exclusive] === 'boolean') delete node[exclusive]
  }
}

function fromTuple(node: SchemaNode): void {
  if (!Array.isArray(node.prefixItems)) return
  if (node.items === undefined) delete node.additionalItems
  else node.additionalItems = node.items
  node.items = node.prefixItems
}

function fromDraft2019(node: SchemaNode): void {
  // Ajv recurses without end on an embedded schema that has only an id and a `$ref` into itself.
  if (typeof node.$id === 'string' && typeof node.$ref === 'string') {
    node.allOf = [node.allOf ?? [], { $ref: node.$ref }].flat()
    delete node.$ref
  }
  if (node.minContains === 0) delete node.contains
  const dependent = [node.dependentRequired, node.dependentSchemas].filter(isObject)
  if (dependent.length > 0) node.allOf = [node.allOf ?? [], dependent.map((dependencies) => ({ dependencies }))].flat()
}

/** Confluent finds in `definitions` what `$defs` lacks. */
function findInDefinitions(node: SchemaNode, document: SchemaNode): void {
  const [, name] = /^#\/\$defs\/([^/]+)/.exec(String(node.$ref)) ?? []
  if (name !== undefined && !(name in Object(document.$defs)) && name in Object(document.definitions)) {
    node.$ref = String(node.$ref).replace('$defs', 'definitions')
  }
}
