/** The forms of a response that several APIs share. */
import type { FieldReader } from '../bytes/fields.js'
import { MalformedError } from '../bytes/reader.js'
import type { Decoded } from './codec.js'

/** A response that has one error code and nothing else. */
export function decodeErrorCode(reader: FieldReader): Decoded<{ errorCode: number }> {
  const throttleMs = reader.int32()
  const response = { errorCode: reader.int16() }
  reader.end()
  return { throttleMs, response }
}

/** The entry of the list in the response to a request for one `what`. */
export function onlyOne<Entry>(what: string, entries: readonly Entry[]): Entry {
  const [entry] = entries
  if (entry !== undefined && entries.length === 1) return entry
  throw new MalformedError(`expected one ${what} in the response, but got ${entries.length}`)
}
