/** Reads the JSON values of a state topic. Each is an object with a `version`. */
import { byteReader, formatError, utf8Text } from '../bytes.js'
import { formatVersion } from '../version.js'

const maxWhole = Number.MAX_SAFE_INTEGER

export interface Document {
  readonly fields: Readonly<Record<string, unknown>>
  refusal(field: string, why: string): Error
}

/** The JSON object of a value. @throws `FORMAT` */
export function documentIn(thing: string, bytes: Uint8Array, newestVersion: number = formatVersion): Document {
  const refusal = (field: string, why: string): Error => formatError(byteReader(thing, bytes), field, 0, why)
  let fields: Document['fields'] | null
  try {
    fields = JSON.parse(utf8Text(bytes) ?? '')
  } catch {
    throw refusal('json', 'it is not JSON in UTF-8')
  }
  if (fields === null || !isWithin(fields.version, formatVersion, newestVersion))
    throw refusal('version', 'unknown version')
  return { fields, refusal }
}

/** @throws `FORMAT` */
export function textIn({ fields, refusal }: Document, field: string): string {
  const value = fields[field]
  if (typeof value === 'string') return value
  throw refusal(field, 'it is not a string')
}

/** @throws `FORMAT` */
export function integerIn({ fields, refusal }: Document, field: string, min = 0, max: number = maxWhole): number {
  const value = fields[field]
  if (isWithin(value, min, max)) return value
  throw refusal(field, `it is not a whole number from ${min} to ${max}`)
}

export function isWithin(value: unknown, min: number, max: number = maxWhole): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max
}
