/**
 * Recognises a function that returns a new state, as a reducer does, although only changes in place are stored. Pure.
 */
import { isDeepStrictEqual } from 'node:util'

const copyInSource = /\{\s*\.\.\.|\bassign\(\s*\{\s*\}/

/**
 * Whether `answer`, which `change` returned, is a copy of `state` with a change. One in which a field has another type
 * is an ordinary answer, such as a formatted amount.
 */
export function looksLikeNewState(state: object, answer: unknown, change: (...given: never[]) => unknown): boolean {
  if (typeof answer !== 'object' || answer === null || answer === state) return false
  if (Array.isArray(state) || Array.isArray(answer)) {
    if (!Array.isArray(state) || !Array.isArray(answer)) return false
    return answer.length > state.length && state.every((item, index) => Object.is(item, answer[index]))
  }
  // Listing the keys of another object can be slow: a Buffer has one for each byte.
  const prototype: unknown = Object.getPrototypeOf(answer)
  if (prototype !== Object.prototype && prototype !== Object.getPrototypeOf(state)) return false
  const [keys, given] = [Object.keys(state), Object.keys(answer)]
  // A spread puts the state's keys first.
  const hasAll = given.length === keys.length ? keys.every((key) => Object.hasOwn(answer, key)) : isPrefix(keys, given)
  if (!hasAll) return false
  const changed = keys
    .map((key): readonly [unknown, unknown] => [dataOf(state, key), dataOf(answer, key)])
    .filter(([before, after]) => after !== undefined && !isSameData(before, after))
  // By its data alone, `{ ...state, n: 5 }` cannot be told from the answer `{ balance: state.balance, ok: false }`.
  if (changed.length === 0) return given.length > keys.length && copyInSource.test(String(change))
  return changed.every(([before, after]) => before === null || after === null || typeof before === typeof after)
}

/**
 * Whether an answer that `looksLikeNewState` is hardly anything else: it has exactly the state's fields, and keeps some
 * of them. A copy with only changed fields may be a result such as `{ balance: balance - fee }`.
 */
export function isNewState(state: object, answer: object): boolean {
  const keys = Object.keys(state)
  if (Array.isArray(state) || keys.length !== Object.keys(answer).length) return false
  return keys.some((key) => isSameData(dataOf(state, key), dataOf(answer, key)))
}

/** Calls no getter, which could throw. */
function dataOf(object: object, key: string): unknown {
  return Object.getOwnPropertyDescriptor(object, key)?.value
}

function isPrefix(keys: readonly string[], of: readonly string[]): boolean {
  return keys.every((key, index) => of[index] === key)
}

/** A deep copy of what a codec has decoded may have lost its classes. */
export function isSameData(a: unknown, b: unknown): boolean {
  if (isDeepStrictEqual(a, b)) return true
  try {
    return isDeepStrictEqual(structuredClone(a), structuredClone(b))
  } catch {
    return false
  }
}
