/** Counts the steps of a process through its arrays, maps and sets. Unlike a time, that count is the same on every machine. */

type Method = (this: never, ...args: unknown[]) => unknown

const wholeArrayMethods = ['map', 'filter', 'flatMap', 'forEach', 'reduce', 'sort'] as const

/**
 * Replaces built-in methods for the rest of the process, so call it only in a program of its own. The function that it
 * returns gives the steps since its last call.
 */
export function countSteps(): () => number {
  let steps = 0
  const wrap = (owner: object, name: string, stepsOf: (self: never) => number): void => {
    const original: Method = Reflect.get(owner, name)
    const counting: Method = function (...args) {
      steps += stepsOf(this)
      return Reflect.apply(original, this, args)
    }
    Reflect.set(owner, name, counting)
  }
  for (const iterator of [[].values(), new Map().values(), new Set().values()])
    wrap(Object.getPrototypeOf(iterator), 'next', () => 1)
  for (const name of wholeArrayMethods) wrap(Array.prototype, name, ({ length }: unknown[]) => length)
  return () => {
    const taken = steps
    steps = 0
    return taken
  }
}
