/** `Math.max` and `Math.min` for lists of any length: a spread of over about 100,000 arguments overflows the stack. */

export function maxOf(values: readonly number[], atLeast: number = Number.NEGATIVE_INFINITY): number {
  return values.reduce((max, value) => Math.max(max, value), atLeast)
}

export function minOf(values: readonly number[]): number {
  return values.reduce((min, value) => Math.min(min, value), Number.POSITIVE_INFINITY)
}
