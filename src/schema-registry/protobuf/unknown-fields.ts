/**
 * Tells the properties that a Protobuf type drops from those that only come back in another form. Pure.
 *
 * A `decode` may leave out a field that has its default, or spell its name differently. So a property that did not
 * come back is unknown only if no value of it changes the bytes.
 */
import { Misfit, unknownFieldRemedy } from '../schemas.js'
import type { LostKey } from './changes.js'

/** Each type of field writes one of these, or throws. */
const probes = [1, [1], undefined]

export function unknownFieldOf(
  value: unknown,
  lost: readonly LostKey[],
  encode: (value: unknown) => Uint8Array,
): Misfit | undefined {
  const bytesWith = (steps: readonly string[], part: unknown): Uint8Array | undefined => {
    try {
      return Buffer.from(encode(withPart(value, steps, part)))
    } catch {
      return undefined
    }
  }
  // The elements of a long list have the same keys, and must not each cost an encoding of the whole.
  // A default is lost in any message, so it proves nothing for the other values of another message with these keys.
  const declared = new Set<string>()
  for (const { steps, key, holder } of lost) {
    const kind = `${steps.length} ${key} ${Object.keys(holder)} ${isDefault(holder[key])}`
    if (declared.has(kind)) continue
    const path = [...steps, key]
    const bytes = bytesWith(path, holder[key])
    const isIgnored = (probe: unknown): boolean => {
      const probed = bytesWith(path, probe)
      return bytes === undefined || (probed !== undefined && Buffer.compare(probed, bytes) === 0)
    }
    if (probes.every(isIgnored)) return new Misfit(path, `is not a field of the generated type; ${unknownFieldRemedy}`)
    declared.add(kind)
  }
  return undefined
}

function isDefault(value: unknown): boolean {
  return !value || (typeof value === 'object' && Object.keys(value).length === 0)
}

/** A copy of `whole`, with `part` at the end of the steps. */
function withPart(whole: unknown, [step, ...rest]: readonly string[], part: unknown): unknown {
  if (step === undefined) return part
  if (whole instanceof Map) {
    return new Map([...whole].map(([key, item]) => [key, String(key) === step ? withPart(item, rest, part) : item]))
  }
  const fields = Object(whole)
  if (Symbol.iterator in fields) {
    return Array.from(fields, (item, index) => (String(index) === step ? withPart(item, rest, part) : item))
  }
  return Object.setPrototypeOf({ ...fields, [step]: withPart(fields[step], rest, part) }, Object.getPrototypeOf(fields))
}
