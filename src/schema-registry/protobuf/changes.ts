/**
 * Compares a value with what its Protobuf type decodes from the value's bytes. Pure.
 *
 * The libraries wrap, cut or drop much that does not fit, each in its own way. Another form of the same value is no
 * change: a number may come back as a `Long`, and base64 as bytes.
 */
import { isObject } from '../../base/option-checks.js'
import { parseTime } from '../../base/runtime.js'
import { fitsFloat, isDate, kindOf, Misfit } from '../schemas.js'

type Fields = Record<string, unknown>

const lostKey = 'is a key that the map would not keep'

/** The names under which generated code keeps a message's type, and the fields of a newer schema. */
const generatedKeys = new Set(['$typeName', '$type', '$unknown', '$unknowns', '_unknownFields'])

/** A property of a message that did not come back. `steps` lead to `holder`. */
export interface LostKey {
  readonly steps: readonly string[]
  readonly key: string
  readonly holder: Fields
}

/** One comparison, while it runs. */
interface Walk {
  /** The steps to the part that is being compared. */
  readonly steps: string[]
  /** Collects what has been found so far. */
  readonly lost: LostKey[]
}

/** `change` names the first part of `given` that `back` holds as something else. */
export function compare(
  given: unknown,
  back: unknown,
): { readonly change: Misfit | undefined; readonly lost: readonly LostKey[] } {
  const walk: Walk = { steps: [], lost: [] }
  return { change: changeOf(given, back, walk), lost: walk.lost }
}

function changeAt(step: string | number, given: unknown, back: unknown, walk: Walk): Misfit | undefined {
  if (given === back) return undefined
  walk.steps.push(String(step))
  const change = changeOf(given, back, walk)
  walk.steps.pop()
  return change
}

function changeOf(given: unknown, back: unknown, walk: Walk): Misfit | undefined {
  if (given === back) return undefined
  if (typeof given !== 'object' || given === null) return isSameScalar(given, back) ? undefined : changed(given, back)
  if (Array.isArray(back) || isBytes(back)) return changeOfList(given, back, walk)
  if (isLong(given) && (isLong(back) || !isObject(back))) {
    return isSameLong(given, back) ? undefined : changed(given, back)
  }
  if (isDate(given)) return given.getTime() === timeOf(back) ? undefined : changed(given, back)
  if (isBytes(given) && typeof back === 'string' && isSameText(back, given)) return undefined
  if (!isObject(back)) return changed(given, back)
  if (!(Symbol.iterator in given)) return changeOfFields(given as Fields, fieldsOf(back), walk)
  if (given instanceof Map) return changeOfFields(Object.fromEntries(given), fieldsOf(back), walk, true)
  return itemsOf(given)?.length === 0 ? undefined : changed(given, back)
}

function changeOfList(given: object, back: readonly unknown[] | Uint8Array, walk: Walk): Misfit | undefined {
  if (isBytes(given) && isBytes(back) && Buffer.compare(given, back) === 0) return undefined
  const items = itemsOf(given)
  if (items?.length !== back.length) return changed(given, back)
  for (let index = 0; index < items.length; index++) {
    const [item, itemBack] = [items[index], back[index]]
    const change = item == null && itemBack != null ? changed(item, itemBack) : changeAt(index, item, itemBack, walk)
    if (change) return change.within(String(index))
  }
  return undefined
}

/** Not by `instanceof`, which fails for a Buffer in a sandbox such as Jest's. */
export function isBytes(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && Reflect.get(value, Symbol.toStringTag) === 'Uint8Array'
}

function itemsOf(given: object): readonly unknown[] | undefined {
  if (Array.isArray(given)) return given
  return Symbol.iterator in given || 'length' in given ? Array.from(given as Iterable<unknown>) : undefined
}

function fieldsOf(back: Fields): Fields {
  return back instanceof Map ? Object.fromEntries(back) : back
}

function changeOfFields(given: Fields, back: Fields, walk: Walk, isMap = false): Misfit | undefined {
  for (const key of Object.keys(given)) {
    const [field, fieldBack] = [given[key], back[key]]
    if (field === fieldBack) continue
    const isKept = key in Object.prototype ? Object.hasOwn(back, key) : key in back && typeof fieldBack !== 'function'
    const change = isKept
      ? (changeAt(key, field, fieldBack, walk) ?? changeOfSign(field, back, key))
      : changeOfLostKey(key, given, back, walk, isMap)
    if (change) return change.within(key)
  }
  // ts-proto writes a missing double as NaN, and protobufjs passes over the getters of a class.
  if (hasOwnFields(given) && !isUnnamed(back)) return undefined
  for (const key in back) {
    if (Object.hasOwn(given, key) || typeof given[key] === 'function') continue
    const change = changeAt(key, given[key], back[key], walk)
    if (change) return change.within(key)
  }
  return undefined
}

/** A map or a well-known type must keep each key, also where unknown fields may be dropped. */
function changeOfLostKey(key: string, given: Fields, back: Fields, walk: Walk, isMap: boolean): Misfit | undefined {
  const field = given[key]
  if (field === undefined || typeof field === 'function' || (generatedKeys.has(key) && !isMap)) return undefined
  const wellKnown = wellKnownNameOf(back)
  if (wellKnown !== undefined)
    return new Misfit([], `is not a field of ${wellKnown}; build that message from its fields`)
  if (isUnnamed(back)) {
    const otherForm = otherFormsOf(key).find((form) => Object.hasOwn(back, form))
    if (otherForm !== undefined) return changeAt(key, field, back[otherForm], walk)
    if (isMap || [key, ...Object.keys(back)].some((name) => onlyMapKeys.test(name))) return new Misfit([], lostKey)
  }
  walk.lost.push({ steps: [...walk.steps], key, holder: given })
  return undefined
}

/** No field has such a name. With the flag `u`, `\p{Cs}` matches only half of a surrogate pair. */
const onlyMapKeys = /^-?\d|^(?:true|false|__proto__)$|^\uFEFF|\p{Cs}/u

/** protobufjs takes 0 and 1 as boolean keys, and it decodes a 64-bit key as its 8 bytes. */
function otherFormsOf(key: string): readonly string[] {
  const bytes = Buffer.from(key, 'latin1')
  if (!/^-?\d+$/.test(key)) return key.length === 8 ? [`${bytes.readBigInt64LE()}`, `${bytes.readBigUInt64LE()}`] : []
  const long = BigInt(key)
  if (long < -(2n ** 63n) || long >= 2n ** 64n) return []
  const hash = Buffer.alloc(8)
  hash.writeBigUInt64LE(BigInt.asUintN(64, long))
  return [hash.toString('latin1'), ...(long === 0n || long === 1n ? [String(long === 1n)] : [])]
}

/** The 8 bytes of a key do not tell its sign. `toObject` of protobufjs 8 does, and so does a type from reflection. */
function changeOfSign(map: unknown, message: Fields, name: string): Misfit | undefined {
  const mapBack = message[name]
  if (!isObject(map) || !isObject(mapBack) || !isUnnamed(mapBack)) return undefined
  const doubtful = Object.keys(map).filter((key) => /^(?:-\d+|\d{19,})$/.test(key) && !Object.hasOwn(mapBack, key))
  if (doubtful.length === 0) return undefined
  const type: { toObject?(message: Fields): Fields } = Object(message.constructor)
  const keyType: unknown = Object(message.$type).fields?.[name]?.keyType
  const decimal = keyType === undefined ? Object(type.toObject?.({ [name]: mapBack })[name]) : {}
  const wrong = doubtful.find((key) => {
    const [signed, unsigned] = [BigInt.asIntN(64, BigInt(key)), BigInt.asUintN(64, BigInt(key))]
    const isUnsigned = keyType === 'uint64' || keyType === 'fixed64' || Object.hasOwn(decimal, `${unsigned}`)
    if (isUnsigned) return unsigned !== BigInt(key)
    return (keyType !== undefined || Object.hasOwn(decimal, `${signed}`)) && signed !== BigInt(key)
  })
  return wrong === undefined ? undefined : new Misfit([wrong], lostKey)
}

/** A map, or a message of ts-proto. */
function isUnnamed(back: Fields): boolean {
  return typeof back.$typeName !== 'string' && isPlain(back)
}

/** A plain object, a message of protobufjs or a `Long`. Another class may keep a field in a getter. */
export function hasOwnFields(value: unknown): value is Fields {
  if (typeof value !== 'object' || value === null) return false
  return isPlain(value) || '__isLong__' in value || typeof Object(value.constructor).encode === 'function'
}

function isPlain(object: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(object)
  // Not by identity alone: in a sandbox such as Jest's, `Object.prototype` is another object.
  return prototype === Object.prototype || prototype === null || Object.hasOwn(prototype, 'isPrototypeOf')
}

function wellKnownNameOf(back: Fields): string | undefined {
  const type: { name?: string; getTypeUrl?(): string } = Object(back.constructor)
  const name: unknown = back.$typeName ?? Object(back.$type).fullName ?? type.getTypeUrl?.()
  // Static code of protobufjs may be generated without getTypeUrl.
  if (name === undefined) return /^(?:Struct|Value|ListValue|Any)$/.exec(type.name ?? '')?.[0]
  return /\bgoogle\.protobuf\.\w+$/.exec(String(name))?.[0]
}

function isSameScalar(given: unknown, back: unknown): boolean {
  if (given === undefined || given === null) return back !== String(given) && !Number.isNaN(back)
  if (typeof given === 'string') return isSameText(given, back)
  if (typeof given !== 'number' && typeof given !== 'bigint') return false
  if (typeof back === 'boolean') return Number(given) === Number(back)
  if (typeof back === 'string' && !isNumeric(back)) return Number.isInteger(given) && enumName.test(back)
  return isSameNumber(given, back)
}

const enumName = /^[A-Za-z_]\w*$/

/**
 * A user's own `encode` may convert text, as `fromObject` and `fromJson` do, while `decode` does not convert it back.
 */
function isSameText(given: string, back: unknown): boolean {
  if (typeof back === 'string') return false
  if (isBytes(back)) {
    const unpadded = given.replace(/[\s=]/g, '').replaceAll('+', '-').replaceAll('/', '_')
    return Buffer.from(back).toString('base64url') === unpadded
  }
  if (Array.isArray(back)) return given === '' && back.length === 0
  if (isObject(back) && !isLong(back)) return parseTime(given) === timeOf(back) || holdsSomething(back)
  if (isNumeric(given)) return isSameNumber(/^-?\d+$/.test(given) ? BigInt(given) : Number(given), back)
  return Number.isInteger(back) && enumName.test(given)
}

function holdsSomething(message: Fields): boolean {
  return Object.entries(message).some(([key, field]) => key !== '$typeName' && Boolean(field))
}

function isNumeric(text: string): boolean {
  return text === 'NaN' || (text.trim() !== '' && !Number.isNaN(Number(text)))
}

function isSameNumber(given: number | bigint, back: unknown): boolean {
  if (typeof back === 'number') {
    const number = Number(given)
    const rounded = Math.fround(number)
    return number === back || ((rounded === back || Object.is(rounded, back)) && fitsFloat(number))
  }
  if (typeof back === 'string') return String(given) === back
  if (typeof given === 'number' && !Number.isInteger(given)) return false
  return BigInt(given) === (isLong(back) ? bigintOf(back) : back)
}

/** Of the package `long`. protobufjs also takes the two halves alone. */
interface Long {
  readonly low: number
  readonly high: number
  readonly unsigned?: boolean
}

function isLong(value: unknown): value is Long {
  if (!isObject(value) || !Number.isInteger(value.low) || !Number.isInteger(value.high)) return false
  // A message may have the fields low and high too.
  return Object.keys(value).every((key) => key === 'low' || key === 'high' || key === 'unsigned')
}

function isSameLong(given: Long, back: unknown): boolean {
  if (!isLong(back)) return isSameNumber(bigintOf(given), back)
  if (given.unsigned !== undefined) return bigintOf(given) === bigintOf(back)
  const isSameHalf = (half: number, halfBack: number): boolean =>
    half === halfBack || (back.unsigned !== undefined && half === halfBack >>> 0)
  return isSameHalf(given.low, back.low) && isSameHalf(given.high, back.high)
}

function bigintOf({ low, high, unsigned }: Long): bigint {
  return (BigInt(unsigned ? high >>> 0 : high | 0) << 32n) | BigInt(low >>> 0)
}

function timeOf(back: unknown): number {
  if (isDate(back)) return back.getTime()
  if (typeof back === 'string') return /^\d{4}-.*Z$/.test(back) ? parseTime(back) : Number.NaN
  const { seconds, nanos } = Object(back)
  return Number(seconds) * 1_000 + Number(nanos) / 1_000_000
}

function changed(given: unknown, back: unknown): Misfit {
  const kind = isLong(given) ? 'a Long' : kindOf(given)
  const isText = typeof given === 'string' && typeof back === 'string'
  const remedy = isText ? 'give well-formed Unicode without a byte order mark' : "keep to the field's type and range"
  return new Misfit([], `is ${kind} that would be read back as another value; ${remedy}`)
}
