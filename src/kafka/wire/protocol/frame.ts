/**
 * Frames: the size and the headers around a request's and a response's body.
 *
 * A response that leaves bytes unread is malformed, because then the versions of both ends differ.
 */
import type { ApiName, ApiRequest, ApiResponse } from '../../requests/api-table.js'
import { FieldReader, FieldWriter } from '../bytes/fields.js'
import { Reader } from '../bytes/reader.js'
import { Writer } from '../bytes/writer.js'
import type { ApiCodec, Decoded } from './codec.js'

/** The parts of a request, its size in front. */
export function encodeFrame<A extends ApiName>(
  codec: ApiCodec<A>,
  version: number,
  request: ApiRequest<A>,
  correlationId: number,
  clientId: string | null,
): readonly Uint8Array[] {
  const writer = new Writer()
  writer.int32(0).int16(codec.apiKey).int16(version).int32(correlationId).nullableString(clientId)
  codec.encodeRequest(new FieldWriter(writer, version >= codec.flexibleFrom).end(), request, version)
  writer.int32At(0, writer.length - 4)
  return writer.parts()
}

/** The response in `payload`, which begins behind the correlation id. Throws `MalformedError`. */
export function decodePayload<A extends ApiName>(
  codec: ApiCodec<A>,
  version: number,
  payload: Buffer,
  request?: ApiRequest<A>,
): Decoded<ApiResponse<A>> {
  const reader = new FieldReader(new Reader(payload), version >= codec.flexibleFrom)
  // A client that does not know the version must be able to read the header of ApiVersions, so it has no tagged fields.
  if (codec.name !== 'ApiVersions') reader.end()
  const decoded = codec.decodeResponse(reader, version, request)
  reader.expectEnd()
  return decoded
}
