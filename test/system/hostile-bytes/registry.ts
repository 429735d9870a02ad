/** Values in the wire format of a schema registry, read by their own schema and by one that skips fields. */
import avsc from 'avsc'
import protobuf from 'protobufjs'
import { isCoordinationError } from '../../../src/base/errors.js'
import type { Avsc } from '../../../src/schema-registry/avro/avsc.js'
import { compileAvro } from '../../../src/schema-registry/avro/compile.js'
import { avroSchema } from '../../../src/schema-registry/avro/schema.js'
import { jsonSchema } from '../../../src/schema-registry/json/schema.js'
import { outlineOf } from '../../../src/schema-registry/protobuf/outline.js'
import { protobufSchema, untypedSchema } from '../../../src/schema-registry/protobuf/schema.js'
import type { Schema } from '../../../src/schema-registry/schemas.js'
import { decodeValue, encodeValue, unframe } from '../../../src/schema-registry/values.js'
import { avroRecord } from '../../schema-registry/orders.js'
import type { Decoder } from './fuzz.js'

export function orderSchema(id: number, types: Record<string, unknown>): Schema {
  return avroSchema(id, compileAvro(avsc.Type as unknown as Avsc, avroRecord('Order', types)))
}

const fields = {
  lines: { type: 'array', items: avroRecord('Line', { article: 'string', price: 'double', tax: 'float' }) },
  labels: { type: 'map', values: ['null', 'bytes', 'boolean', { type: 'array', items: 'int' }] },
  state: { type: 'enum', name: 'State', symbols: ['open', 'paid'] },
  hash: { type: 'fixed', name: 'Hash', size: 2 },
  earlier: ['null', 'Order'],
  id: 'long',
}
const avro = orderSchema(1, fields)
const json = jsonSchema(3, { read: () => undefined, write: () => undefined })

const protoText = `syntax = "proto3"; message Shop { message Other {} message Order {
  message Line { string article = 1; double price = 2; float tax = 3; }
  repeated Line lines = 1; string state = 2; bytes hash = 3; Order earlier = 4; int64 id = 5; } }`
const protoType = { name: 'Shop.Order', type: protobuf.parse(protoText).root.lookupType('Shop.Order') }
// The message has no `labels`, so it must drop them.
const proto = protobufSchema('orders', untypedSchema(5, outlineOf(protoText)), protoType, true)

const order = (lines: number, earlier: object | null = null): object => ({
  lines: Array(lines).fill({ article: 'größe', price: 9.5, tax: 0.25 }),
  labels: { a: null, b: Buffer.of(1), c: true, d: [-1, 300] },
  state: 'paid',
  hash: Buffer.of(1, 2),
  earlier,
  id: 2 ** 40,
})

function values(name: string, writer: Schema, reader: Schema): Decoder {
  return {
    name,
    samples: [order(2), order(0, order(1))].map((value) => encodeValue('orders', writer, value)),
    decode: (bytes) => decodeValue(unframe(bytes, undefined), writer, reader),
    isOwnError: (error) => isCoordinationError(error, 'SCHEMA'),
    shapes: { elements: (size) => encodeValue('orders', writer, order(size / 20)) },
  }
}

export const decoders: readonly Decoder[] = [
  values('Avro', avro, avro),
  values('Avro of another version', avro, orderSchema(2, { id: 'long' })),
  values('Avro with a promoted field', avro, orderSchema(4, { ...fields, id: 'double' })),
  values('JSON', json, json),
  values('Protobuf', proto, proto),
]
