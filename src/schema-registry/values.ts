/** Confluent's wire format: a zero byte, the schema id in four bytes, then the body. A header may hold the id. */
import { badValueError } from '../base/config-errors.js'
import { type CoordinationError, coordinationError, type ErrorDetails, thrownMessage } from '../base/errors.js'
import { formatOf, Misfit, type Schema } from './schemas.js'

/** The record from which bytes were read. `decode` names it in errors, and looks for a schema id in its headers. */
export interface RecordSource {
  /** The topic that the record was read from. */
  readonly topic: string
  /** The number of the partition that the record was read from. */
  readonly partition: number
  /** The position of the record in that partition. */
  readonly offset: string | bigint | number
  /** The record's headers. `__value_schema_id` or `__key_schema_id` names the schema, where a producer has set it. */
  readonly headers?: Readonly<Record<string, unknown>> | undefined
  /** Whether the bytes are the record's key; default false. */
  readonly isKey?: boolean | undefined
}

export interface Framed {
  readonly schemaId: Schema['id']
  readonly body: Buffer
  /** The rest of the header that held the id. Protobuf has its message indexes there. */
  readonly afterHeaderId?: Buffer
  readonly source: RecordSource | undefined
}

const headerBytes = 5
const guidHeaderBytes = 17
const fixProducer = 'Check that its producer uses this registry and its format; skip the record if it is corrupt'

/** @throws `SCHEMA` */
export function encodeValue(subject: string, schema: Schema, value: unknown, dropsUnknownFields = false): Buffer {
  const schemaId = Number(schema.id)
  try {
    const body = schema.write(value, dropsUnknownFields)
    const bytes = Buffer.allocUnsafe(headerBytes + body.length)
    bytes.writeUInt8(0)
    bytes.writeInt32BE(schemaId, 1)
    bytes.set(body, headerBytes)
    return bytes
  } catch (error) {
    throw schemaError(`A value does not fit schema ${schemaId} of '${subject}'`, { subject, schemaId }, error)
  }
}

/** @throws `SCHEMA` for bytes of another format; `CONFIG` for anything but bytes. */
export function unframe(given: Uint8Array, source: RecordSource | undefined): Framed {
  if (!ArrayBuffer.isView(given)) throw badValueError('bytes', given, 'the value or the key of a record, as bytes')
  const bytes = bufferOf(given)
  const name = source?.isKey ? '__key_schema_id' : '__value_schema_id'
  const values = source?.headers?.[name]
  const header: unknown = Array.isArray(values) ? values.at(-1) : values
  const refusal = (problem: string): CoordinationError =>
    coordinationError('SCHEMA', `${recordName(source)} ${problem}. ${fixProducer}`, sourceDetails(source))
  if (ArrayBuffer.isView(header)) {
    const schemaId = idAtStart(bufferOf(header)) ?? guidOf(bufferOf(header))
    if (schemaId === undefined) throw refusal(`has no schema id in its header ${name}`)
    const afterHeaderId = bufferOf(header).subarray(typeof schemaId === 'number' ? headerBytes : guidHeaderBytes)
    return { schemaId, body: bytes, afterHeaderId, source }
  }
  const schemaId = idAtStart(bytes)
  if (schemaId !== undefined) return { schemaId, body: bytes.subarray(headerBytes), source }
  const reason = source?.headers
    ? 'no registry client wrote it'
    : `if its header ${name} has one, give decode the headers`
  throw refusal(`does not begin with a zero byte and a schema id: ${reason}`)
}

function bufferOf(bytes: ArrayBufferView): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

function idAtStart(bytes: Buffer): number | undefined {
  const id = bytes.length >= headerBytes && bytes[0] === 0 ? bytes.readInt32BE(1) : 0
  return id > 0 ? id : undefined
}

/** The byte 1, then a UUID. */
function guidOf(header: Buffer): string | undefined {
  if (header.length < guidHeaderBytes || header[0] !== 1) return undefined
  return header.toString('hex', 1, guidHeaderBytes).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

/** @throws `SCHEMA` */
export function decodeValue(
  { schemaId, body, afterHeaderId, source }: Framed,
  writer: Schema,
  reader: Schema,
): unknown {
  try {
    const [written, wanted] = [formatOf(writer), formatOf(reader)]
    if (written !== wanted) throw new Misfit([], `is ${written}, wanted ${wanted}`, true)
    return reader.read(body, writer, afterHeaderId)
  } catch (error) {
    const problem = `${recordName(source)} names schema ${schemaId} and cannot be read by schema ${reader.id}`
    throw schemaError(problem, { ...sourceDetails(source), ...(typeof schemaId === 'number' && { schemaId }) }, error)
  }
}

function recordName(source: RecordSource | undefined): string {
  return source ? `The record at offset ${source.offset} of ${source.topic}-${source.partition}` : 'A record'
}

function sourceDetails(source: RecordSource | undefined): ErrorDetails['SCHEMA'] {
  return source ? { topic: source.topic, partition: source.partition, offset: String(source.offset) } : {}
}

function schemaError(problem: string, details: ErrorDetails['SCHEMA'], cause: unknown): CoordinationError {
  const fault = `${problem}: ${thrownMessage(cause)}`
  const message = details.subject === undefined ? `${fault}. ${fixProducer}` : fault
  if (!(cause instanceof Misfit)) return coordinationError('SCHEMA', message, details, { cause })
  const { path, incompatible } = cause
  if (!incompatible) return coordinationError('SCHEMA', message, { ...details, path })
  const advice = 'The record is valid: fix the schema or type that reads it, and do not skip the record'
  return coordinationError('SCHEMA', `${fault}. ${advice}`, { ...details, path, incompatible })
}
