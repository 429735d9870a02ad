/**
 * What a codec is: one description of an API for a range of versions, its request written and its response read.
 */
import type { ApiName, ApiRange, ApiRequest, ApiResponse } from '../../requests/api-table.js'
import type { FieldReader, FieldWriter } from '../bytes/fields.js'

/** A response and for how long the broker asks this connection to send nothing (a quota, KIP-219). */
export interface Decoded<Response> {
  readonly throttleMs: number
  readonly response: Response
}

export interface ApiCodec<A extends ApiName> extends ApiRange {
  readonly name: A
  /** The first flexible version, with compact lengths and tagged fields, in its headers too (KIP-482). */
  readonly flexibleFrom: number
  /** Writes the request's body, without its header. */
  readonly encodeRequest: (writer: FieldWriter, request: ApiRequest<A>, version: number) => void
  /** Reads the response's body, without its header. Throws `MalformedError`. */
  readonly decodeResponse: (reader: FieldReader, version: number, request?: ApiRequest<A>) => Decoded<ApiResponse<A>>
}
