/**
 * Codecs for `send` and decoding for readers, from a registry with Confluent's API.
 *
 * A codec holds its compiled schema, so writing never asks the registry. The calls that may ask it are refused inside `transact`, so no
 * transaction waits for a registry.
 */
import { coordinationError } from '../base/errors.js'
import { withSignal } from '../base/linked-signal.js'
import { isCalledWithinAny } from '../base/reentrancy.js'
import { Producer } from '../client/internals.js'
import type { Codec } from '../index.js'
import { lookUpSchema, lookUpVersion, type RegisteredSchema, type Scope } from './lookups.js'
import {
  type CodecOptions,
  checkCodecArguments,
  type RegistrySettings,
  registrySettingsOf,
  type SchemaRegistryOptions,
} from './options.js'
import { missingTypeError, protobufSchema } from './protobuf-schema.js'
import { namedTypeOf, type ProtobufOptions } from './protobuf-types.js'
import { SchemaCache } from './schema-cache.js'
import type { Schema } from './schemas.js'
import { decodeValue, encodeValue, type RecordSource, unframe } from './values.js'

/**
 * The codec of one version of a subject, for `send` and for durable state. `Value` is the caller's type for its values.
 * `Decoded` differs from it where a Protobuf type takes plain objects and gives instances of a class.
 */
export interface RegistryCodec<Value, Decoded = Value> extends Codec<Value> {
  readonly subject: string
  readonly schemaId: number
  /**
   * Serialises a value by this version's schema.
   *
   * @throws `SCHEMA` with the path of the field that does not fit; `UNSUPPORTED` if a rule wants encryption.
   */
  encode(value: Value): Buffer
  /** As `SchemaRegistry.decode`, but gives a value of this version, whichever compatible version wrote the bytes. */
  decode(bytes: Uint8Array | null | undefined, source?: RecordSource): Promise<Decoded | null>
}

const maxSchemas = 1_000

/**
 * Reads schemas from a registry, and never registers one. It keeps nothing open.
 *
 * @example
 * const codec = await new SchemaRegistry({ url }).codec<Order>('orders-value')
 * await leadership.send({ topic: 'orders', messages: [{ value: order }], codec })
 */
export class SchemaRegistry {
  readonly #settings: RegistrySettings
  readonly #schemas = new SchemaCache<RegisteredSchema>(maxSchemas)

  /**
   * Creates the client without contacting the registry.
   *
   * @throws `CONFIG` for a bad option.
   */
  constructor(options: SchemaRegistryOptions) {
    this.#settings = registrySettingsOf(options)
  }

  /**
   * Fetches a version of a subject. Call it when the process starts.
   *
   * @example
   * const codec = await registry.codec('orders-value', { protobuf: Order, messageName: 'shop.Order' })
   *
   * @throws `REGISTRY`; `UNSUPPORTED` for a schema that does not compile, or for Protobuf without the option `protobuf`;
   * `CONFIG`; the signal's reason.
   */
  async codec<Value = unknown, Decoded = Value>(
    subject: string,
    options: CodecOptions & ProtobufOptions<Value, Decoded> = {},
  ): Promise<RegistryCodec<Value, Decoded>> {
    checkCodecArguments(subject, options)
    const type = namedTypeOf(options)
    refuseInTransaction('codec')
    const { schemaId, scope } = await lookUpVersion(this.#settings, subject, options)
    const { schema, rules } = await withSignal(this.#schema(schemaId, scope), options.signal)
    if (schema.protobuf && !type) throw missingTypeError(schemaId)
    const registered = { schema: type ? protobufSchema(subject, schema, type) : schema, rules }
    const refusesUnknownFields = options.unknownFields === 'refuse'
    return {
      subject,
      schemaId,
      encode: (value) => {
        registered.rules.checkWrite()
        return encodeValue(subject, registered.schema, value, refusesUnknownFields)
      },
      decode: (bytes, source) => this.#decode(bytes, source, registered, scope) as Promise<Decoded | null>,
    }
  }

  /**
   * Reads a key or a value by the schema that wrote it, which is fetched at its first record. Null stays null.
   *
   * @throws `SCHEMA` where the record is at fault, or with `incompatible` the reader;
   * `REGISTRY` or `UNSUPPORTED` where its schema is not to be had; `UNSUPPORTED` for Protobuf, which only a codec reads; `CONFIG`.
   */
  decode(bytes: Uint8Array | null | undefined, source?: RecordSource): Promise<unknown> {
    return this.#decode(bytes, source)
  }

  async #decode(
    bytes: Uint8Array | null | undefined,
    source?: RecordSource,
    reader?: RegisteredSchema,
    scope?: Scope,
  ): Promise<unknown> {
    refuseInTransaction('decode')
    if (bytes === null || bytes === undefined) return null
    const framed = unframe(bytes, source)
    const { schemaId } = framed
    const writer = reader?.schema.id === schemaId ? reader : await this.#schema(schemaId, scope)
    writer.rules.checkRead()
    if (writer.schema.protobuf && !reader?.schema.protobuf) throw missingTypeError(schemaId)
    return decodeValue(framed, writer.schema, (reader ?? writer).schema)
  }

  /** Each context of a registry counts its own ids. */
  #schema(id: Schema['id'], scope: Scope | undefined): Promise<RegisteredSchema> {
    return this.#schemas.get(`${scope?.context ?? ''}${id}`, () => lookUpSchema(this.#settings, id, scope))
  }
}

/** Refuses also when the schema is cached, so that the mistake shows in the first test and not at the first new version. */
function refuseInTransaction(call: string): void {
  if (!isCalledWithinAny(Producer)) return
  const message = `${call}() was called inside transact(), where a slow registry would hold the transaction open; call it before`
  throw coordinationError('CONFIG', message, {})
}
