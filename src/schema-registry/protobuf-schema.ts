/** Writes and reads one message of a Protobuf schema, with the user's generated type for the bytes. */
import { coordinationError } from '../base/errors.js'
import { indexesByName, messageAt } from './protobuf-indexes.js'
import type { Outline } from './protobuf-outline.js'
import type { NamedType } from './protobuf-types.js'
import { indexBytes, splitIndexes, walkFields } from './protobuf-wire.js'
import { formatOf, isObject, kindOf, Misfit, type Schema } from './schemas.js'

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
export function protobufSchema(subject: string, registered: Schema, { name, type }: NamedType): Schema {
  const { id, protobuf } = registered
  if (protobuf === undefined) {
    const message = `Schema ${id} of '${subject}' is ${formatOf(registered)}; leave out the option protobuf, or name another subject`
    throw coordinationError('CONFIG', message, { option: 'protobuf' })
  }
  const prefix = indexBytes(indexesOf(name, protobuf, `Schema ${id} of '${subject}'`))
  return {
    id,
    protobuf,
    write: (value) => Buffer.concat([prefix, bytesOf({ name, type }, value)]),
    read(bytes, writer, afterHeaderId) {
      const { indexes, rest } = splitIndexes(afterHeaderId ?? bytes)
      const written = messageAt(writer.protobuf ?? protobuf, indexes)
      if (written === undefined) throw new Misfit([], `has the message indexes [${indexes}], which name no message`)
      if (written !== name) throw new Misfit([], `is the message ${written}, wanted ${name}`, true)
      const body = afterHeaderId ? bytes : rest
      walkFields(body)
      return type.decode(body)
    },
  }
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

function bytesOf({ name, type }: NamedType, value: unknown): Uint8Array {
  if (!isObject(value)) throw new Misfit([], `is ${kindOf(value)}, wanted the message ${name}`)
  const told = value.$typeName ?? (typeof value.$type === 'string' ? value.$type : Object(value.$type).fullName)
  if (typeof told === 'string' && told.replace(/^\./, '') !== name) {
    throw new Misfit([], `is the message ${told}, wanted ${name}`)
  }
  checkFields(type, value)
  return finished(type.encode(value))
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
