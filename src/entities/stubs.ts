/** Objects whose functions are made when they are asked for. */
import type { CallOptions, Entities } from './types.js'

const target = { [Symbol.toPrimitive]: () => '[object Object]' }

/** Loggers and frameworks look for names on any object. So a name for which `functionOf` gives nothing is absent. */
export function stubOf<Stub>(functionOf: (name: string) => unknown): Stub {
  const get = (_: object, name: string | symbol): unknown =>
    (typeof name === 'symbol' || name === 'then' ? undefined : functionOf(name)) ?? Reflect.get(target, name)
  return new Proxy(target, { get, set: () => false }) as Stub
}

/** For a caller that knows only the type of the definition. */
export function stubOfAnyName<Stub>(
  callOf: (name: string) => (input: unknown, options?: CallOptions) => Promise<unknown>,
): Stub {
  // `JSON.stringify` calls `toJSON` too, but does not await it.
  const toJSON = (input: unknown, options?: CallOptions): unknown => whenAwaited(() => callOf('toJSON')(input, options))
  return stubOf((name) => (name === 'toJSON' ? toJSON : callOf(name)))
}

/** The same entities, but `around` makes each of their calls. */
export function withEachCall(
  entities: Entities<unknown, unknown, unknown>,
  around: <T>(call: () => Promise<T>) => Promise<T>,
): Entities<unknown, unknown, unknown> {
  return {
    ...entities,
    get(entity) {
      const stub: Record<string, (input: unknown, options?: CallOptions) => Promise<unknown>> = entities.get(entity)
      return stubOf((name) => {
        const call = stub[name]
        if (call === undefined || call === Reflect.get(target, name)) return undefined
        return (input: unknown, options?: CallOptions) => around(() => call(input, options))
      })
    },
    forget: (entity, options) => around(() => entities.forget(entity, options)),
  }
}

function whenAwaited(begin: () => Promise<unknown>): object {
  let promise: Promise<unknown> | undefined
  const methodOf =
    (name: 'then' | 'catch' | 'finally') =>
    (...given: unknown[]): unknown => {
      promise ??= begin()
      return Reflect.apply(promise[name], promise, given)
    }
  return Object.fromEntries((['then', 'catch', 'finally'] as const).map((name) => [name, methodOf(name)]))
}
