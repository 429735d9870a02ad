/**
 * Remembers which shapes of value have come back unchanged from a Protobuf type, so that most values need no decoding.
 *
 * A shape is the keys of each object in their order, and the kind of each scalar. Every field type that holds one
 * scalar of a kind holds all of that kind.
 * A map treats all its entries alike, so its shape is the kinds of its keys and of its values. What fits no kind, or no
 * longer fits into the memory, is decoded each time.
 */
import { isWellFormed } from '../../format/bytes.js'
import { isDate } from '../schemas.js'
import { hasOwnFields, isBytes } from './changes.js'

/** Bounds the memory, because optional fields give ever new shapes. */
const maxSteps = 2_000
const maxDepth = 64
const maxTexts = 32
const maxTextLength = 100
/** A field that gives this text back holds any text, because no enum, integer or base64 is spelled like it. */
const anyText = 'é ?'
/** The same for the key of a map. `compare` takes no key with a leading digit for a field. */
const anyKey = '0é ?'
/** A place with more keys than this is tried as a map. */
const maxFieldKeys = 64

/** The kinds of value that have come back unchanged at one place of a shape. */
class Place {
  readonly kinds = new Set<number | string>()
  /** Undefined until `anyText` was tried. If it failed, only `texts` are proved. */
  takesAnyText: boolean | undefined
  readonly texts = new Set<string>()
  items: Place | undefined
  /** The step before the first key, by the object's `variantOf`. */
  readonly objects = new Map<unknown, Step>()
  /** How many steps the objects here have added. */
  steps = 0
  /** Undefined until `anyKey` was tried. If it failed, only `integerKeys` are proved. */
  takesAnyKey: boolean | undefined
  readonly integerKeys = new Set<unknown>()
  /** The values of a map. */
  entries: Place | undefined
}

/** One key of an object, after the keys before it. */
class Step {
  readonly place = new Place()
  readonly next = new Map<unknown, Step>()
  mayBeLast = false
}

type Fields = Record<string, unknown>

/** `key` must show in the bytes. A message may pass over a key without a complaint, but only a map writes it. */
type Survives = (value: unknown, key?: string) => boolean

export class Proofs {
  readonly #root = new Place()
  readonly #survives: Survives
  #steps = 0
  /** Whether the running `add` may still spend a round trip on `anyText` or `anyKey`. */
  #mayTry = false

  constructor(survives: Survives) {
    this.#survives = survives
  }

  covers(value: unknown): boolean {
    return covers(this.#root, value)
  }

  /** `value` has come back unchanged. This costs one more round trip at most. */
  add(value: unknown): void {
    // A property that the message does not declare may lead back to the value, as `parent` does in a tree.
    if (!endsWithin(value, maxDepth)) return
    this.#mayTry = true
    this.#add(this.#root, value, (whole) => whole)
  }

  /** `wholeWith` copies the whole value, with another part at this place. */
  #add(place: Place, value: unknown, wholeWith: (part: unknown) => unknown): void {
    if (typeof value === 'string') this.#addText(place, value, wholeWith)
    else if (Array.isArray(value)) {
      if (place.items === undefined && this.#steps++ >= maxSteps) return
      const items = place.items ?? new Place()
      place.items = items
      for (const [index, item] of value.entries()) this.#add(items, item, (part) => wholeWith(value.with(index, part)))
    } else if (hasOwnFields(value)) this.#addObject(place, value, wholeWith)
    else {
      const kind = scalarKindOf(value)
      if (kind !== undefined) place.kinds.add(kind)
    }
  }

  #addText(place: Place, text: string, wholeWith: (part: unknown) => unknown): void {
    if (place.takesAnyText === undefined && this.#mayTry) {
      this.#mayTry = false
      place.takesAnyText = this.#survives(wholeWith(anyText))
    }
    if (place.takesAnyText === false && place.texts.size < maxTexts && text.length <= maxTextLength)
      place.texts.add(text)
  }

  #addObject(place: Place, fields: Fields, wholeWith: (part: unknown) => unknown): void {
    const keys = Object.keys(fields)
    const hasIntegerKeys = keys.every((key) => integerKindOfKey(key) !== undefined)
    if (!hasIntegerKeys && place.takesAnyKey === undefined && place.steps + keys.length > maxFieldKeys) {
      if (!this.#mayTry) return
      this.#mayTry = false
      const entry = { [anyKey]: Object.values(fields).find((field) => field !== undefined) }
      place.takesAnyKey = this.#survives(wholeWith(entry), anyKey)
    }
    const isMap = keys.length > 0 && (hasIntegerKeys || (place.takesAnyKey && keys.every(isOrdinaryKey)))
    if (isMap) this.#addEntries(place, fields, wholeWith)
    else this.#addFields(place, fields, wholeWith)
  }

  #addEntries(place: Place, map: Fields, wholeWith: (part: unknown) => unknown): void {
    if (place.entries === undefined && this.#steps++ >= maxSteps) return
    const entries = place.entries ?? new Place()
    place.entries = entries
    for (const [key, value] of Object.entries(map)) {
      const kind = integerKindOfKey(key)
      if (kind !== undefined) place.integerKeys.add(kind)
      this.#add(entries, value, (part) => wholeWith({ ...map, [key]: part }))
    }
  }

  #addFields(place: Place, fields: Fields, wholeWith: (part: unknown) => unknown): void {
    let step = this.#stepAt(place.objects, variantOf(fields))
    for (const key of Object.keys(fields)) {
      if (!step?.next.has(key)) place.steps++
      step = step && this.#stepAt(step.next, key)
      if (step === undefined) return
      this.#add(step.place, fields[key], (part) =>
        wholeWith(Object.setPrototypeOf({ ...fields, [key]: part }, Object.getPrototypeOf(fields))),
      )
    }
    if (step) step.mayBeLast = true
  }

  #stepAt(steps: Map<unknown, Step>, key: unknown): Step | undefined {
    if (!steps.has(key) && String(key).length <= maxTextLength && this.#steps++ < maxSteps) steps.set(key, new Step())
    return steps.get(key)
  }
}

function endsWithin(value: unknown, depth: number): boolean {
  if (!Array.isArray(value) && !hasOwnFields(value)) return true
  return depth > 0 && Object.values(value).every((part) => endsWithin(part, depth - 1))
}

function covers(place: Place, value: unknown): boolean {
  if (typeof value === 'string') return place.takesAnyText ? isOrdinaryText(value) : place.texts.has(value)
  if (Array.isArray(value)) {
    const { items } = place
    if (items === undefined) return false
    for (let index = 0; index < value.length; index++) if (!covers(items, value[index])) return false
    return true
  }
  if (!hasOwnFields(value)) return place.kinds.has(scalarKindOf(value) ?? '')
  const keys = Object.keys(value)
  const { entries } = place
  if (entries && keys.length > 0 && keys.every((key) => coversKey(place, key))) {
    return keys.every((key) => covers(entries, value[key]))
  }
  let step = place.objects.get(variantOf(value))
  for (const key of keys) {
    step = step?.next.get(key)
    if (step === undefined || !covers(step.place, value[key])) return false
  }
  return step?.mayBeLast === true
}

function coversKey({ takesAnyKey, integerKeys }: Place, key: string): boolean {
  return takesAnyKey ? isOrdinaryKey(key) : integerKeys.has(integerKindOfKey(key))
}

/** A TextDecoder drops a leading byte order mark. */
function isOrdinaryText(text: string): boolean {
  return text.charCodeAt(0) !== 0xfeff && isWellFormed(text)
}

/** A library may lose a key that each object inherits, or take one with `$` for its own. */
function isOrdinaryKey(key: string): boolean {
  return isOrdinaryText(key) && key[0] !== '$' && !(key in Object.prototype)
}

function integerKindOfKey(key: string): number | string | undefined {
  return /^(?:0|-?[1-9]\d{0,14})$/.test(key) ? integerKindOf(Number(key)) : undefined
}

/** The property on which the meaning of the others depends: the case of a `oneof`, or the sign of a `Long`. */
function variantOf(fields: Fields): unknown {
  const variant = fields.case ?? fields.$case ?? fields.unsigned
  return typeof variant === 'object' ? undefined : variant
}

function scalarKindOf(value: unknown): number | string | undefined {
  if (typeof value === 'number') {
    if (Number.isInteger(value)) return integerKindOf(value)
    if (!Number.isFinite(value)) return undefined
    // An integer field can pass for a float with such a number, which therefore proves nothing for other fractions.
    return Number.isInteger(Math.fround(value)) ? 'whole as a float' : 'fraction'
  }
  if (typeof value === 'bigint') {
    const kind = integerKindOf(value)
    return kind === undefined ? undefined : `big ${kind}`
  }
  if (typeof value === 'boolean' || value === undefined) return typeof value
  if (value === null) return 'null'
  if (isBytes(value)) return value.length > 0 ? 'bytes' : 'no bytes'
  // The start of 1970 is also what an empty Timestamp means.
  return isDate(value) && value.getTime() > 0 ? 'date' : undefined
}

/** A small integer is a kind of its own, because a boolean, a byte or an enum holds only some of them. */
function integerKindOf(integer: number | bigint): number | string | undefined {
  if (integer < 0) {
    if (integer >= -(2 ** 31)) return '-31 bits'
    if (integer > -(2 ** 53)) return '-53 bits'
    return integer >= -(2 ** 63) ? '-63 bits' : undefined
  }
  if (integer < 256) return Number(integer)
  if (integer < 2 ** 31) return '31 bits'
  if (integer < 2 ** 32) return '32 bits'
  if (integer < 2 ** 53) return '53 bits'
  if (integer < 2 ** 63) return '63 bits'
  return integer < 2 ** 64 ? '64 bits' : undefined
}
