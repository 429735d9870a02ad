/**
 * The headers of requests and responses.
 *
 * The first three fields of a request are the same in every version of every API, so a request of an unknown version
 * can still be refused.
 */

import { FieldReader, FieldWriter } from '../../kafka/wire/bytes/fields.js'
import { Reader } from '../../kafka/wire/bytes/reader.js'
import { Writer } from '../../kafka/wire/bytes/writer.js'
import { messages } from '../../kafka/wire/protocol/messages.js'
import type { Range } from './server-codec.js'

export interface RequestStart {
  readonly apiKey: number
  readonly version: number
  readonly correlationId: number
  /** Reads the rest of the request. */
  readonly rest: Reader
}

/** Throws `MalformedError` on a frame that is too short. */
export function readStart(frame: Buffer): RequestStart {
  const rest = new Reader(frame)
  return { apiKey: rest.int16(), version: rest.int16(), correlationId: rest.int32(), rest }
}

/** The client's name, and the fields of the body. */
export function readBody(
  { rest, version }: RequestStart,
  range: Range,
): { readonly clientId: string | null; readonly fields: FieldReader } {
  // Flexible headers have the client id in the earlier encoding too.
  const clientId = new FieldReader(rest, false).nullableString()
  const fields = new FieldReader(rest, version >= range.flexibleFrom)
  fields.end()
  return { clientId, fields }
}

/** A whole response, its size in front. */
export function responseFrame(
  { apiKey, correlationId }: Pick<RequestStart, 'apiKey' | 'correlationId'>,
  isFlexible: boolean,
  writeBody: (fields: FieldWriter) => void,
): Buffer {
  const writer = new Writer(512)
  const unknownSize = 0
  writer.int32(unknownSize).int32(correlationId)
  // The header of an ApiVersions response is never flexible: a client must be able to read it before it knows the
  // broker's versions.
  new FieldWriter(writer, isFlexible && apiKey !== messages.ApiVersions.apiKey).end()
  writeBody(new FieldWriter(writer, isFlexible))
  writer.int32At(0, writer.length - 4)
  return writer.bytes()
}
