/** Tells whether a function has changed decoded state, without the help of a codec. Pure. */

/** All keys and values of a state, in order. */
export type Snapshot = readonly unknown[]

/** Also ends the walk through a value that contains itself. */
const maxDepth = 200
const end = Symbol('end of an object')

/**
 * Undefined if the state may hold data that cannot be seen from outside, such as the private fields of a class, or if
 * it has more than `maxParts` keys and values.
 */
export function snapshotOf(state: unknown, maxParts: number = Number.POSITIVE_INFINITY): Snapshot | undefined {
  const parts: unknown[] = []
  return add(parts, state, 0, maxParts) ? parts : undefined
}

export function matches(snapshot: Snapshot, state: unknown): boolean {
  const now = snapshotOf(state)
  return now?.length === snapshot.length && now.every((part, index) => Object.is(part, snapshot[index]))
}

function add(parts: unknown[], value: unknown, depth: number, maxParts: number): boolean {
  if (parts.length + (Array.isArray(value) ? value.length : 0) >= maxParts) return false
  if (typeof value !== 'object' || value === null) {
    parts.push(value)
    return typeof value !== 'function'
  }
  const prototype: object | null = Object.getPrototypeOf(value)
  const contents = depth < maxDepth ? contentsOf(value, prototype) : undefined
  if (contents === undefined) return false
  parts.push(prototype)
  for (const content of contents) if (!add(parts, content, depth + 1, maxParts)) return false
  parts.push(end)
  return true
}

function contentsOf(value: object, prototype: object | null): Iterable<unknown> | undefined {
  if (prototype === Array.prototype) {
    const list = value as readonly unknown[]
    return Object.keys(list).length === list.length ? list : undefined
  }
  if (prototype === Object.prototype || prototype === null || isOfAvsc(prototype)) {
    const contents: unknown[] = []
    for (const key of Reflect.ownKeys(value)) contents.push(key, Reflect.get(value, key))
    return contents
  }
  if (prototype === Map.prototype || prototype === Set.prototype) return value as Iterable<unknown>
  // biome-ignore lint/style/noRestrictedGlobals: it reads no clock
  if (prototype === Date.prototype) return [Number(value)]
  if (prototype !== Buffer.prototype && prototype !== Uint8Array.prototype) return undefined
  const { buffer, byteOffset, length } = value as Uint8Array
  return [Buffer.from(buffer, byteOffset, length).toString('latin1')]
}

/** avsc makes a class for each record and each branch of a union. Their data is in ordinary properties. */
function isOfAvsc({ constructor: made }: object): boolean {
  return typeof Object(made).type?.createResolver === 'function'
}
