/** Values in Confluent's wire format: a zero byte, the schema id in four bytes, then the body. Pure. */
import { badValueError } from '../base/config-errors.js'
import { type CoordinationError, coordinationError, type ErrorDetails } from '../base/errors.js'
import { Misfit, type Schema } from './schemas.js'

/** Where bytes were read, for errors. */
export interface RecordSource {
  readonly topic: string
  readonly partition: number
  readonly offset: string | bigint | number
}

export interface Framed {
  readonly schemaId: number
  readonly body: Buffer
  readonly source: RecordSource | undefined
}

const headerBytes = 5

/** @throws `SCHEMA` */
export function encodeValue(subject: string, schema: Schema, value: unknown): Buffer {
  try {
    const body = schema.write(value)
    const bytes = Buffer.allocUnsafe(headerBytes + body.length)
    bytes.writeUInt8(0)
    bytes.writeInt32BE(schema.id, 1)
    bytes.set(body, headerBytes)
    return bytes
  } catch (error) {
    const details = { subject, schemaId: schema.id }
    throw schemaError(`A value does not fit schema ${schema.id} of '${subject}'`, details, error)
  }
}

/** @throws `SCHEMA` for bytes of another format; `CONFIG` for anything but bytes. */
export function unframe(given: Uint8Array, source: RecordSource | undefined): Framed {
  if (!ArrayBuffer.isView(given)) throw badValueError('bytes', given, 'the value or the key of a record, as bytes')
  const bytes = Buffer.from(given.buffer, given.byteOffset, given.byteLength)
  const schemaId = bytes.length >= headerBytes && bytes[0] === 0 ? bytes.readInt32BE(1) : 0
  if (schemaId > 0) return { schemaId, body: bytes.subarray(headerBytes), source }
  const message = `${recordName(source)} does not begin with a zero byte and a schema id: no registry client wrote it`
  throw coordinationError('SCHEMA', message, sourceDetails(source))
}

/** @throws `SCHEMA` */
export function decodeValue({ schemaId, body, source }: Framed, writer: Schema, reader: Schema): unknown {
  try {
    if ('avro' in writer !== 'avro' in reader) throw new Error('one is Avro and the other is JSON Schema')
    return reader.read(body, writer)
  } catch (error) {
    const problem = `${recordName(source)} names schema ${schemaId} and cannot be read by schema ${reader.id}`
    throw schemaError(problem, { ...sourceDetails(source), schemaId }, error)
  }
}

function recordName(source: RecordSource | undefined): string {
  return source ? `The record at offset ${source.offset} of ${source.topic}-${source.partition}` : 'A record'
}

function sourceDetails(source: RecordSource | undefined): ErrorDetails['SCHEMA'] {
  return source ? { topic: source.topic, partition: source.partition, offset: String(source.offset) } : {}
}

function schemaError(problem: string, details: ErrorDetails['SCHEMA'], cause: unknown): CoordinationError {
  const message = `${problem}: ${cause instanceof Error ? cause.message : String(cause)}`
  if (cause instanceof Misfit) return coordinationError('SCHEMA', message, { ...details, path: cause.path })
  return coordinationError('SCHEMA', message, details, { cause })
}
