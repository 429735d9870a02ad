/** Unlike `instanceof`, this knows Node's own promises in a sandbox such as Jest's. */
import { types } from 'node:util'

export function isPromise(value: unknown): value is Promise<unknown> {
  return value instanceof Promise || (typeof value === 'object' && types.isPromise(value))
}
