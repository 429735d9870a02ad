/**
 * Generates the code that visits the fields of one record, as avsc does. A loop over the names is several times slower,
 * because V8 cannot specialise it for a shape. Names come from a registry, so they enter code only as JSON strings.
 */

/** Runs `code` with `scope` as its variables, and gives what it returns. */
export function generated<Result>(code: string, scope: Readonly<Record<string, unknown>>): Result {
  return new Function(...Object.keys(scope), code)(...Object.values(scope))
}

/** The expression for a field of `value`. Each object inherits a `__proto__`, whose accessors must not run. */
export function fieldCode(name: string): string {
  const key = JSON.stringify(name)
  return name === '__proto__' ? `Object.getOwnPropertyDescriptor(value, ${key})?.value` : `value[${key}]`
}
