/** The user's generated Protobuf type: what it must offer, and how it tells its name. */
import { coordinationError } from '../../base/errors.js'

/**
 * A message type of protobufjs or ts-proto. For another library, such as `@bufbuild/protobuf`, write these two
 * functions yourself.
 */
export interface ProtobufType<Value, Decoded = Value> {
  /** Encodes a message. It returns the bytes, or a writer that holds them. */
  encode(value: Value):
    | Uint8Array
    | {
        /** Returns the encoded message. */
        finish(): Uint8Array
      }
  /** Decodes a message. The bytes come without the schema id and the message indexes. */
  decode(bytes: Uint8Array): Decoded
}

/** Options of `SchemaRegistry.codec` for a subject whose schema is Protobuf. */
export interface ProtobufOptions<Value, Decoded = Value> {
  /** The generated type that writes and reads the message. */
  readonly protobuf?: ProtobufType<Value, Decoded> | undefined
  /** The message's full name, such as `shop.Order.Line`. Default: the name that the generated type reports. */
  readonly messageName?: string | undefined
}

export interface NamedType {
  readonly name: string
  readonly type: ProtobufType<unknown>
}

/** @throws `CONFIG` */
export function namedTypeOf({ protobuf: type, messageName }: ProtobufOptions<unknown>): NamedType | undefined {
  const refusal = (message: string): Error => coordinationError('CONFIG', message, { option: 'messageName' })
  if (type === undefined) {
    if (messageName === undefined) return undefined
    throw refusal(`messageName is '${messageName}', but the option protobuf is missing; give the generated type there`)
  }
  const name = messageName ?? ownNameOf(type)
  if (name !== undefined) return { name: name.replace(/^\./, ''), type }
  throw refusal("The type in the option protobuf has no message name; add it, as in { messageName: 'shop.Order' }")
}

/** protobufjs has `fullName` by reflection and `getTypeUrl` in static code. ts-proto may have `$type`. */
function ownNameOf(type: object): string | undefined {
  const told: { fullName?: unknown; $type?: unknown; getTypeUrl?: () => string } = type
  const names = [told.fullName, told.$type, told.getTypeUrl?.().split('/').at(-1)]
  return names.find((name) => typeof name === 'string')
}
