/**
 * Remembers which shapes of value have come back unchanged from a Protobuf type, so that most values need no decoding.
 *
 * A shape is the keys of each object in their order, and the kind of each scalar. Every field type that holds one
 * scalar of a kind holds all of that kind. What fits no kind, or no longer fits into the memory, is decoded each time.
 */
import { isWellFormed } from '../../format/bytes.js'
import { isDate } from '../schemas.js'
import { hasOwnFields, isBytes } from './changes.js'

/** Bounds the memory, because a map with ever new keys has ever new shapes. */
const maxSteps = 2_000
const maxDepth = 64
const maxTexts = 32
const maxTextLength = 100
/** A field that gives this text back holds any text, because no enum, integer or base64 is spelled like it. */
const anyText = 'é ?'

/** The kinds of value that have come back unchanged at one place of a shape. */
class Place {
  readonly kinds = new Set<number | string>()
  /** Undefined until `anyText` was tried. If it failed, only `texts` are proved. */
  takesAnyText: boolean | undefined
  readonly texts = new Set<string>()
  items: Place | undefined
  /** The step before the first key, by the object's `variantOf`. */
  readonly objects = new Map<unknown, Step>()
}

/** One key of an object, after the keys before it. */
class Step {
  readonly place = new Place()
  readonly next = new Map<unknown, Step>()
  mayBeLast = false
}

type Fields = Record<string, unknown>

export class Proofs {
  readonly #root = new Place()
  readonly #survives: (value: unknown) => boolean
  #steps = 0
  /** Whether the running `add` may still spend a round trip on `anyText`. */
  #mayTry = false

  constructor(survives: (value: unknown) => boolean) {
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
    } else if (hasOwnFields(value)) this.#addFields(place, value, wholeWith)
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

  #addFields(place: Place, fields: Fields, wholeWith: (part: unknown) => unknown): void {
    let step = this.#stepAt(place.objects, variantOf(fields))
    for (const key of Object.keys(fields)) {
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
  if (typeof value === 'string') {
    // A TextDecoder drops a leading byte order mark.
    return place.takesAnyText ? value.charCodeAt(0) !== 0xfeff && isWellFormed(value) : place.texts.has(value)
  }
  if (Array.isArray(value)) {
    const { items } = place
    if (items === undefined) return false
    for (let index = 0; index < value.length; index++) if (!covers(items, value[index])) return false
    return true
  }
  if (!hasOwnFields(value)) return place.kinds.has(scalarKindOf(value) ?? '')
  let step = place.objects.get(variantOf(value))
  for (const key of Object.keys(value)) {
    step = step?.next.get(key)
    if (step === undefined || !covers(step.place, value[key])) return false
  }
  return step?.mayBeLast === true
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
