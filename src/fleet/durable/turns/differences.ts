/** Lists where two JSON values differ. The order of keys does not count, because renaming a field changes it. Pure. */
import { stepTo } from './json-faults.js'

export interface Difference {
  /** The path to the field that differs, such as `.orders[3].total`. Empty for the whole value. */
  readonly path: string
  /** Undefined if the field is missing. */
  readonly before: unknown
  readonly after: unknown
}

export function* differences(before: unknown, after: unknown, path = ''): Generator<Difference> {
  if (before === after) return
  if (
    typeof before !== 'object' ||
    typeof after !== 'object' ||
    !before ||
    !after ||
    Array.isArray(before) !== Array.isArray(after)
  ) {
    yield { path, before, after }
    return
  }
  const own = (object: object, key: string): unknown =>
    Object.hasOwn(object, key) ? Reflect.get(object, key) : undefined
  for (const key of new Set([...Object.keys(before), ...Object.keys(after)])) {
    const [one, other] = [own(before, key), own(after, key)]
    if (one !== other) yield* differences(one, other, path + (Array.isArray(before) ? `[${key}]` : stepTo(key)))
  }
}
