/** Finds the values that JSON would not give back. Pure. */

export const maxPathLength = 200

interface JsonFault {
  /** The path to the faulty value, such as `.orders[3].date`. It is empty for the whole value. */
  readonly path: string
  /** The kind of the faulty value, such as `a Date`. */
  readonly found: string
}

/** Also ends the search in a value that contains itself. */
const maxDepth = 200

/**
 * Finds the first part of a value that `JSON.parse(JSON.stringify(value))` would not give back.
 * A property that is undefined passes, because it reads the same when it is missing. So does -0, which equals 0.
 */
export function jsonFaultIn(value: unknown, depth = 0): JsonFault | undefined {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return undefined
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : { path: '', found: String(value) }
  if (typeof value !== 'object') return { path: '', found: value === undefined ? 'undefined' : `a ${typeof value}` }
  if (depth === maxDepth) return { path: '', found: `circular, or nested more than ${maxDepth} deep` }
  return Array.isArray(value) ? faultInList(value, depth + 1) : faultInObject(value, depth + 1)
}

function faultInList(list: readonly unknown[], depth: number): JsonFault | undefined {
  for (let index = 0; index < list.length; index++) {
    const fault = jsonFaultIn(list[index], depth)
    if (fault !== undefined) return { ...fault, path: `[${index}]${fault.path}` }
  }
  const named = Object.keys(list)[list.length]
  return named === undefined ? undefined : { path: stepTo(named), found: 'a named property of an array' }
}

function faultInObject(object: object, depth: number): JsonFault | undefined {
  const prototype: object | null = Object.getPrototypeOf(object)
  // Not by identity alone: in a sandbox such as Jest's, `Object.prototype` is another object.
  if (prototype !== Object.prototype && prototype !== null && !Object.hasOwn(prototype, 'isPrototypeOf')) {
    const name = Object.hasOwn(prototype, 'constructor') ? prototype.constructor?.name : undefined
    return { path: '', found: name ? `an instance of ${name}` : 'an object with a prototype' }
  }
  for (const name in object) {
    // biome-ignore lint/suspicious/noPrototypeBuiltins: V8 makes this form free within `for in`
    const value = Object.prototype.hasOwnProperty.call(object, name) ? object[name as keyof object] : undefined
    const fault = value === undefined ? undefined : jsonFaultIn(value, depth)
    if (fault !== undefined) return { ...fault, path: stepTo(name) + fault.path }
  }
  return undefined
}

export function stepTo(name: string): string {
  return /^[a-zA-Z_$][\w$]*$/.test(name) ? `.${name}` : `[${JSON.stringify(name)}]`
}

/** @throws `Error` */
export function stateJson(state: object): string {
  const fault = jsonFaultIn(state)
  if (fault === undefined) return JSON.stringify(state)
  throw new Error(`state${fault.path.slice(0, maxPathLength)} is ${fault.found}, which JSON cannot preserve`)
}
