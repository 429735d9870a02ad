/** Objects that have a function under each name, also one that this process's definition lacks. */

/** `await`, `JSON.stringify` and `String` look for these on any object, and must not cause a call. */
const probed: ReadonlySet<string> = new Set(['then', 'toJSON'])
const target = { [Symbol.toPrimitive]: () => '[object Object]' }

export function stubOf<Stub>(functionOf: (name: string) => unknown, isDefined: (name: string) => boolean): Stub {
  const get = (_: object, name: string | symbol): unknown =>
    typeof name === 'symbol' || (probed.has(name) && !isDefined(name)) ? Reflect.get(target, name) : functionOf(name)
  return new Proxy(target, { get, set: () => false }) as Stub
}
