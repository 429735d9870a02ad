/** Checks of options that a test gives: a misspelt option would be ignored, and the test might pass without testing anything. */

/** @throws where `given` has a name that is not known. */
export function checkNames(owner: string, given: object, known: readonly string[]): void {
  for (const name of Object.keys(given)) {
    if (!known.includes(name)) throw new Error(`${owner} has no option '${name}': use ${known.join(', ')}`)
  }
}

/** @throws where `value` is no whole number within the limits. */
export function whole(option: string, value: unknown, min: number, max: number): number {
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < min || value > max) {
    throw new Error(`${option} is ${String(value)}: give a whole number from ${min} to ${max}`)
  }
  return value
}
