/** Writes and reads one message of a Protobuf schema, with the user's generated type for the bytes. */

import { coordinationError, thrownMessage } from '../../base/errors.js'
import { isObject } from '../../base/option-checks.js'
import { passes } from '../../base/passes.js'
import { formatOf, kindOf, Misfit, type Schema } from '../schemas.js'
import { compare } from './changes.js'
import { culpritOf } from './culprit.js'
import { indexesByName, messageAt } from './indexes.js'
import type { Outline } from './outline.js'
import { Proofs } from './proofs.js'
import type { NamedType } from './types.js'
import { unknownFieldOf } from './unknown-fields.js'
import { indexBytes, splitIndexes, walkFields } from './wire.js'

const maxNamesShown = 20

/** The schema as it is cached. Codecs of different types share it, so it only tells which message a record holds. */
export function untypedSchema(id: Schema['id'], protobuf: Outline): Schema {
  const refuse = (): never => {
    throw missingTypeError(id)
  }
  return { id, protobuf, write: refuse, read: refuse }
}

export function missingTypeError(id: Schema['id']): Error {
  const message = `Schema ${id} is Protobuf, which needs your generated type; use registry.codec(subject, { protobuf: Order })`
  return coordinationError('UNSUPPORTED', message, { wanted: 'a codec with the option protobuf' })
}

/** @throws `CONFIG` if `registered` lacks the message. */
export function protobufSchema(
  subject: string,
  registered: Schema,
  { name, type }: NamedType,
  dropsUnknownFields = false,
): Schema {
  const { id, protobuf } = registered
  if (protobuf === undefined) {
    const message = `Schema ${id} of '${subject}' is ${formatOf(registered)}; leave out the option protobuf, or name another subject`
    throw coordinationError('CONFIG', message, { option: 'protobuf' })
  }
  const prefix = indexBytes(indexesOf(name, protobuf, `Schema ${id} of '${subject}'`))
  const proofs = new Proofs((value, key = '') => {
    try {
      return Buffer.from(unchangedBytes(type, value, dropsUnknownFields)).includes(key)
    } catch {
      return false
    }
  })
  return {
    id,
    protobuf,
    write: (value) => Buffer.concat([prefix, bytesOf({ name, type }, proofs, value, dropsUnknownFields)]),
    read(bytes, writer, afterHeaderId) {
      const { written, body } = messageOfRecord(writer.protobuf ?? protobuf, bytes, afterHeaderId)
      if (written !== name) throw new Misfit([], `is the message ${written}, wanted ${name}`, true)
      try {
        return type.decode(body)
      } catch (error) {
        throw largeIntegerMisfit(error) ?? error
      }
    },
  }
}

interface WrittenMessage {
  /** Its full name. */
  readonly written: string
  readonly body: Buffer
}

function messageOfRecord(file: Outline, bytes: Buffer, afterHeaderId: Buffer | undefined): WrittenMessage {
  try {
    return messageIn(file, bytes, afterHeaderId)
  } catch (error) {
    throw (afterHeaderId ? undefined : otherFramingOf(file, bytes)) ?? error
  }
}

function messageIn(file: Outline, bytes: Buffer, afterHeaderId?: Buffer, areUnsigned = false): WrittenMessage {
  const { indexes, rest } = splitIndexes(afterHeaderId ?? bytes, areUnsigned)
  const written = messageAt(file, indexes)
  if (written === undefined) throw new Misfit([], `has the message indexes [${indexes}], which name no message`)
  const body = afterHeaderId ? bytes : rest
  walkFields(body)
  return { written, body }
}

/**
 * A record in another client's framing is sound, so a reader must not skip it. It is not decoded, because a damaged one
 * can look the same.
 */
function otherFramingOf(file: Outline, bytes: Buffer): Misfit | undefined {
  const remedy =
    'decode such records as "Read records of other Protobuf clients" in docs/guides/schema-registry.md shows'
  if (passes(() => walkFields(bytes))) {
    return new Misfit([], `has no message indexes, as @kafkajs/confluent-schema-registry writes it; ${remedy}`, true)
  }
  if (!passes(() => messageIn(file, bytes, undefined, true))) return undefined
  return new Misfit([], `has unsigned message indexes, as early Python clients wrote them; ${remedy}`, true)
}

function largeIntegerMisfit(error: unknown): Misfit | undefined {
  if (!/than Number\.M(?:AX|IN)_SAFE_INTEGER/.test(thrownMessage(error))) return undefined
  return new Misfit([], 'holds an integer beyond 2^53; generate the type with forceLong=bigint of ts-proto', true)
}

function indexesOf(name: string, file: Outline, schemaName: string): readonly number[] {
  const all = indexesByName(file)
  const indexes = all.get(name)
  if (indexes) return indexes
  const names = [...all.keys()].slice(0, maxNamesShown).join(', ') + (all.size > maxNamesShown ? ', ...' : '')
  const remedy = 'give the full name in messageName, or the subject of the file that declares it'
  const message = `${schemaName} declares no message ${name} (it has ${names || 'none'}); ${remedy}`
  throw coordinationError('CONFIG', message, { option: 'messageName' })
}

function bytesOf({ name, type }: NamedType, proofs: Proofs, value: unknown, dropsUnknownFields: boolean): Uint8Array {
  if (!isObject(value)) throw new Misfit([], `is ${kindOf(value)}, wanted the message ${name}`)
  const told = value.$typeName ?? (typeof value.$type === 'string' ? value.$type : Object(value.$type).fullName)
  if (typeof told === 'string' && told.replace(/^\./, '') !== name) {
    throw new Misfit([], `is the message ${told}, wanted ${name}`)
  }
  checkFields(type, value)
  try {
    if (proofs.covers(value)) return finished(type.encode(value))
    const bytes = unchangedBytes(type, value, dropsUnknownFields)
    proofs.add(value)
    return bytes
  } catch (error) {
    if (error instanceof Misfit) throw error
    const path = culpritOf(value, (variant) => passes(() => roundTrip(type, variant())))
    throw path ? new Misfit(path, `does not fit: ${thrownMessage(error)}`) : error
  }
}

function unchangedBytes(type: NamedType['type'], value: unknown, dropsUnknownFields: boolean): Uint8Array {
  const { bytes, back } = roundTrip(type, value)
  if (!isObject(back)) return bytes
  const { change, lost } = compare(value, back)
  // If `encode` does not take what `decode` gives, the two use different forms, which cannot be compared.
  if (change && passes(() => type.encode(back))) throw change
  if (dropsUnknownFields || lost.length === 0) return bytes
  // A user's `encode` may write into the same buffer each time.
  const kept = Buffer.from(bytes)
  const unknown = unknownFieldOf(value, lost, (variant) => finished(type.encode(variant)))
  if (unknown) throw unknown
  return kept
}

function roundTrip(type: NamedType['type'], value: unknown): { readonly bytes: Uint8Array; readonly back?: unknown } {
  const bytes = finished(type.encode(value))
  try {
    return { bytes, back: type.decode(bytes) }
  } catch (error) {
    // A program that only writes may have given a `decode` that always throws.
    if (passes(() => type.decode(Buffer.alloc(0)))) throw error
    return { bytes }
  }
}

function finished(encoded: ReturnType<NamedType['type']['encode']>): Uint8Array {
  const bytes = ArrayBuffer.isView(encoded) ? encoded : encoded?.finish?.()
  if (ArrayBuffer.isView(bytes)) return bytes
  throw new Error(`protobuf.encode gave ${kindOf(encoded)}, wanted bytes or a writer with finish()`)
}

/** protobufjs writes a field of the wrong type as 0 or as garbage, unless its `verify` is asked first. */
function checkFields(type: NamedType['type'] & { verify?(value: unknown): unknown }, value: unknown): void {
  const complaint = type.verify?.(value)
  if (typeof complaint !== 'string') return
  // An enum value of a newer schema is refused too. It survives a round trip, and must be written back.
  if (complaint.includes('enum value') && type.verify?.(type.decode(finished(type.encode(value)))) === complaint) return
  const [, path, problem] = /^(\S+): (.*)$/.exec(complaint) ?? []
  throw new Misfit(path?.split('.') ?? [], `does not fit: ${problem ?? complaint}`)
}
