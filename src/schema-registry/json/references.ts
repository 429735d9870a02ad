/**
 * Resolves the references between JSON Schemas as a registry means them. Pure.
 *
 * A registry finds a `$ref` by its name among the references of the schema that holds it. A validator finds it by
 * `$id`, in one table for all. Neither names nor ids are unique there, so each schema gets a new id that is.
 */
import { isObject } from '../../base/option-checks.js'
import type { SchemaFile } from '../schemas.js'
import { mapSubschemas, type SchemaNode } from './drafts.js'

export interface LinkedSchemas {
  readonly root: SchemaNode
  readonly others: readonly SchemaNode[]
  /** The schemas whose `$ref` leads to none of the files. The validator may know the target. */
  readonly unresolved: readonly SchemaNode[]
}

/** A file, or a part of it that has an id of its own. */
interface Resource {
  readonly id: string
  readonly file: SchemaFile
  /** Its absolute address by the ids of its author. */
  readonly uri: string
}

interface LinkedFile extends Resource {
  /** Its absolute address by the names of references alone. */
  readonly path: string
  readonly schema: SchemaNode
}

/** The base of relative names. Nothing is fetched from it. */
const origin = 'registry:/'

/** `prepare` rewrites each parsed file first. `idKey` is the keyword in which the validator looks for an id. */
export function linked(main: SchemaFile, prepare: (schema: unknown) => unknown, idKey = '$id'): LinkedSchemas {
  const files = new Map<SchemaFile, LinkedFile>()
  const resources: Resource[] = []
  const referrers: { readonly node: SchemaNode; readonly key: string; readonly within: Resource }[] = []

  function addResource(file: SchemaFile, uri: string): Resource {
    const resource = { id: `registered-schema-${resources.length}`, file, uri }
    resources.push(resource)
    return resource
  }

  function copyOf(schema: SchemaNode, within: Resource): SchemaNode {
    const node = mapSubschemas(schema, (part) => {
      const [address, fragment] = split(part[idKey])
      if (address === '') return copyOf(part, within)
      const uri = absolute(address, within.uri)
      if (uri === within.uri && fragment !== '') return copyOf({ ...part, [idKey]: fragment }, within)
      const embedded = addResource(within.file, uri)
      return copyOf({ ...part, [idKey]: embedded.id }, embedded)
    })
    for (const key of ['$ref', '$dynamicRef']) if (split(node[key])[0] !== '') referrers.push({ node, key, within })
    return node
  }

  function addFile(file: SchemaFile, path: string, base: string): LinkedFile {
    const prepared = prepare(JSON.parse(file.text))
    const given = isObject(prepared) ? prepared : { allOf: [prepared] }
    const resource = addResource(file, absolute(split(given[idKey])[0], base))
    const added = { ...resource, path, schema: copyOf({ ...given, [idKey]: resource.id }, resource) }
    files.set(file, added)
    for (const [name, referred] of file.references) {
      if (!files.has(referred)) addFile(referred, absolute(name, path), absolute(name, resource.uri))
    }
    return added
  }

  function targetOf(address: string, within: Resource): string | undefined {
    const uri = absolute(address, within.uri)
    const own = files.get(within.file)
    const all = [...files.values()]
    const named = (among: readonly (LinkedFile | undefined)[], fits: (name: string, referrer: LinkedFile) => boolean) =>
      among.flatMap((referrer) =>
        [...(referrer?.file.references ?? [])]
          .filter(([name]) => referrer && fits(split(name)[0], referrer))
          .map(([, file]) => files.get(file)),
      )
    const byName = named([own], (name) => name === address)
    const byId = resources.filter((resource) => resource.uri === uri)
    // The nearest match wins. A file may also use a reference that only another file declares.
    const matches = [
      within.id === own?.id ? byName : [],
      byId.filter(({ file }) => file === within.file).slice(0, 1),
      named([own], (name, referrer) => absolute(name, referrer.uri) === uri),
      byName,
      byId.filter(({ file }) => [...within.file.references.values()].includes(file)),
      byId,
      named(all, (name, referrer) => absolute(name, referrer.uri) === uri),
      named(all, (name, referrer) => absolute(name, referrer.path) === absolute(address, own?.path ?? origin)),
      named(all, (name) => name === address),
    ].find((found) => found.length > 0)
    if (new Set(matches?.map((match) => match?.file.text)).size <= 1) return matches?.[0]?.id
    throw new Error(`the $ref ${address} fits several schemas; declare it as a reference of the schema that uses it`)
  }

  const root = addFile(main, origin, origin).schema
  const unresolved: SchemaNode[] = []
  for (const { node, key, within } of referrers) {
    const [address, fragment] = split(node[key])
    const target = targetOf(address, within)
    if (target === undefined) unresolved.push(node)
    node[key] = (target ?? absolute(address, within.uri).replace(origin, '')) + fragment
  }
  return { root, others: [...files.values()].slice(1).map(({ schema }) => schema), unresolved }
}

/** The fragment keeps its `#`, unless it is empty. */
function split(uri: unknown): readonly [address: string, fragment: string] {
  const [, address = '', fragment = ''] = (typeof uri === 'string' && /^([^#]*)(#.+)?/s.exec(uri)) || []
  return [address, fragment]
}

/** No relative address can be resolved against a URN. */
function absolute(address: string, base: string): string {
  if (address === '') return base
  return URL.canParse(address, base) ? new URL(address, base).href : address
}
