/** Finds the parts of a value that `JSON.stringify` writes as `null` or `{}`, which a schema may well allow. Pure. */
import { hidesContent, isDate, kindOf, Misfit } from '../schemas.js'

export const bigIntRemedy = 'create the SchemaRegistry with jsonBigInts: true'

/** `given` must not contain itself. */
export function jsonChangeOf(given: unknown, hasBigInts: boolean): Misfit | undefined {
  if (typeof given === 'bigint' && !hasBigInts) return new Misfit([], `is a bigint; ${bigIntRemedy}`)
  if (typeof given === 'number' && !Number.isFinite(given))
    return new Misfit([], 'is not finite, which JSON cannot hold; give a finite number or null')
  if (typeof given !== 'object' || given === null) return undefined
  if (isDate(given) && Number.isNaN(given.getTime())) return new Misfit([], 'is an invalid Date; give a valid one')
  if ('toJSON' in given && typeof given.toJSON === 'function') return undefined
  if (hidesContent(given)) {
    return new Misfit([], `is ${kindOf(given)}, which would be written empty; give a plain object or a list`)
  }
  for (const key of Object.keys(given)) {
    const change = jsonChangeOf(Reflect.get(given, key), hasBigInts)
    if (change) return change.within(key)
  }
  return undefined
}
