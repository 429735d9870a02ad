/** Recognises a function that returns a new state, as a reducer does, although only changes in place are stored. Pure. */
import { isDeepStrictEqual } from 'node:util'

/**
 * Whether `answer` is a copy of `state` with a change. A copy with further fields alone is an ordinary answer, such as
 * `{ ...state, isNew: true }`. So is one in which a field has another type, such as a formatted amount.
 */
export function looksLikeNewState(state: object, answer: unknown): boolean {
  if (typeof answer !== 'object' || answer === null || answer === state) return false
  if (Array.isArray(state) || Array.isArray(answer)) {
    if (!Array.isArray(state) || !Array.isArray(answer)) return false
    return answer.length > state.length && state.every((item, index) => Object.is(item, answer[index]))
  }
  const [keys, given] = [Object.keys(state), Object.keys(answer)]
  // A spread puts the state's keys first.
  const hasAll = given.length === keys.length ? keys.every((key) => Object.hasOwn(answer, key)) : isPrefix(keys, given)
  if (!hasAll) return false
  const changed = keys
    .map((key): readonly [unknown, unknown] => [Reflect.get(state, key), Reflect.get(answer, key)])
    .filter(([before, after]) => after !== undefined && !isSameData(before, after))
  return changed.length > 0 && changed.every(([before, after]) => before === null || typeof before === typeof after)
}

function isPrefix(keys: readonly string[], of: readonly string[]): boolean {
  return keys.every((key, index) => of[index] === key)
}

/** A deep copy of what a codec has decoded may have lost its classes. */
function isSameData(a: unknown, b: unknown): boolean {
  if (isDeepStrictEqual(a, b)) return true
  try {
    return isDeepStrictEqual(structuredClone(a), structuredClone(b))
  } catch {
    return false
  }
}
