/** Protobuf codecs: types, mistakes, damaged records, and durable state. */

import { create, fromBinary, toBinary } from '@bufbuild/protobuf'
import { SchemaRegistry as KafkajsRegistry } from '@kafkajs/confluent-schema-registry'
import { beforeEach, describe, expect, expectTypeOf, test } from 'vitest'
import type { StateCodec } from '../../../src/fleet/index.js'
import { fakeEntity, fakeLeadership } from '../../../src/testing/index.js'
import { joined, outcomes, stored, type Wallet, wallet } from '../../fleet/durable/wallets.js'
import { clock, useCluster, withOrders } from '../../support/memory.js'
import { avroOrder, order as avroValue } from '../orders.js'
import { StubRegistry } from '../stub.js'
import { type Order, OrderSchema } from './generated/buf/shop_pb.js'
import { shop } from './generated/protobufjs/shop.js'
import * as tsProto from './generated/ts-proto/shop.js'
import { libraries, reflected, registerProto, v1, v2 } from './shop.js'

let stub: StubRegistry
beforeEach(async () => {
  stub = await StubRegistry.start()
  registerProto(stub, 'orders', v1)
})

const record = (...rest: number[]): Buffer => Buffer.of(0, 0, 0, 0, 1, ...rest)
const raw = { encode: (_: object) => Buffer.alloc(0), decode: () => 'read' }
const failure = (code: string, words: string) => ({ code, message: expect.stringContaining(words) })

test('a codec has the types of the generated code, for send and for durable state', async () => {
  const registry = stub.client()
  const ofStatic = await registry.codec('orders', { protobuf: shop.Order })
  const ofTsProto = await registry.codec('orders', { protobuf: tsProto.Order, messageName: 'shop.Order' })
  const ofBuf = await registry.codec('orders', {
    messageName: OrderSchema.typeName,
    protobuf: {
      encode: (order: Order) => toBinary(OrderSchema, order),
      decode: (bytes) => fromBinary(OrderSchema, bytes),
    },
  })
  expectTypeOf((await ofStatic.decode(null))?.id).toEqualTypeOf<string | undefined>()
  expectTypeOf(await ofTsProto.decode(null)).toEqualTypeOf<tsProto.Order | null>()
  expectTypeOf(await ofBuf.decode(null)).toEqualTypeOf<Order | null>()
  const leadership = fakeLeadership({ role: 'shop' })
  await leadership.send({ topic: 'orders', messages: [{ value: { id: 'o1' } }], codec: ofStatic })
  // @ts-expect-error The id is text.
  const wrong = leadership.send({ topic: 'orders', messages: [{ value: { id: 1 } }], codec: ofStatic })
  await expect(wrong).rejects.toMatchObject({ code: 'SCHEMA', path: 'id' })
  const codec = await registry.codec<shop.Order>('orders', { protobuf: shop.Order })
  const ofClass = fakeEntity({ name: 'a', durable: { initial: () => new shop.Order(), codec } })
  expect(await ofClass.update((order) => order.lines.push({ article: 'a' }))).toBe(1)
  expect(await ofClass.update((order) => order.lines[0]?.article)).toBe('a')
  const plain = fakeEntity({ name: 'a', durable: { initial: () => create(OrderSchema, { id: 'o1' }), codec: ofBuf } })
  expect(await plain.update((order) => order.id)).toBe('o1')
})

test.each([
  [{}, 'UNSUPPORTED', '{ protobuf: Order }'],
  [{ protobuf: tsProto.Order }, 'CONFIG', 'has no message name'],
  [{ protobuf: OrderSchema }, 'CONFIG', 'toBinary and fromBinary'],
  [{ messageName: 'shop.Order' }, 'CONFIG', 'protobuf is missing'],
  [{ protobuf: raw, messageName: 'Order' }, 'CONFIG', 'shop.Order, shop.Order.Gift, shop.Order.Line, shop.Refund)'],
  [{ protobuf: shop.Order, appliedRules: 'mask' }, 'CONFIG', 'appliedRules'],
])('wrong options %# are refused', async (options, code, words) => {
  await expect(stub.client().codec('orders', options as never)).rejects.toMatchObject(failure(code, words))
})

test.each(['message A {', 'message A {}}', '{"type":"string"} x', 'IgU='])('%j is no schema', async (text) => {
  registerProto(stub, 'bad', text)
  const codec = stub.client().codec('bad', { protobuf: raw, messageName: 'A' })
  await expect(codec).rejects.toMatchObject(failure('UNSUPPORTED', 'cannot be compiled'))
})

test('formats are not mixed', async () => {
  stub.register('avro', avroOrder)
  const registry = stub.client()
  const [avro, proto] = [await registry.codec('avro'), await registry.codec('orders', { protobuf: shop.Order })]
  await expect(registry.codec('avro', { protobuf: shop.Order })).rejects.toMatchObject(failure('CONFIG', 'is Avro'))
  await expect(proto.decode(avro.encode(avroValue(1)))).rejects.toMatchObject({ code: 'SCHEMA', incompatible: true })
  for (const reader of [avro, registry]) {
    await expect(reader.decode(proto.encode({}))).rejects.toMatchObject({ code: 'UNSUPPORTED' })
  }
})

describe.each(libraries)('$library', ({ ofOrder, order }) => {
  test('a damaged record is at fault, and no reader is', async () => {
    const codec = await stub.client().codec('orders', ofOrder)
    const damaged = [
      ...[[1], [2], [2, 1], [2, 4], [4, 0, 10], [0xfe, 0xff, 0xff, 0xff, 0x0f], Array(11).fill(0x80)],
      // The entry of the map, then bad fields.
      ...[
        [4, 0, 4],
        [0, 10, 5, 65],
        [0, 0],
        [0, 12],
        [0, 15],
        [0, 99],
        [0, 0x28],
        [0, 18, 2, 18, 9],
      ],
    ]
    for (const bytes of damaged) {
      const error = await codec.decode(record(...bytes)).catch((thrown: unknown) => thrown)
      expect(error, String(bytes)).toMatchObject({ code: 'SCHEMA' })
      expect(error).not.toHaveProperty('incompatible')
    }
    expect(await codec.decode(record(2, 0, 10, 1, 65))).toMatchObject({ id: 'A' })
  })

  test('a record of @kafkajs/confluent-schema-registry is not to be skipped', async () => {
    const text = 'syntax = "proto3"; package shop; message Order { string id = 1; int32 state = 5; bool b = 16; }'
    registerProto(stub, 'theirs', text, { schemaType: 'PROTOBUF' })
    const codec = await stub.client().codec('theirs', ofOrder)
    const theirs = new KafkajsRegistry({ host: stub.url })
    const ids = Array.from({ length: 200 }, (_, length) => ({ id: '\0'.repeat(length) }))
    for (const value of [{}, { state: 1 }, { b: true }, { id: 'o1', state: 1 }, ...ids]) {
      await expect(codec.decode(await theirs.encode(codec.schemaId, value))).rejects.toMatchObject({
        ...failure('SCHEMA', 'has no message indexes, as @kafkajs/confluent-schema-registry writes it'),
        incompatible: true,
      })
    }
  })

  test.each([[[1, 0]], [[1, 1]], [[2, 0, 0]], [[2, 0, 1]]])(
    'the unsigned indexes %j are not to be skipped',
    async (indexes) => {
      const codec = await stub.client().codec('orders', ofOrder)
      for (const body of [[], [10, 1, 65]]) {
        await expect(codec.decode(record(...indexes, ...body))).rejects.toMatchObject({
          ...failure('SCHEMA', 'has unsigned message indexes'),
          incompatible: true,
        })
      }
    },
  )

  test('a value that does not fit is refused', async () => {
    const codec = await stub.client().codec('orders', ofOrder)
    const others = [reflected('v1', 'shop.Refund').create(), { ...order, $typeName: 'shop.Refund' }]
    for (const value of ['text', [], undefined, { ...order, state: 'PAID' }, ...others]) {
      expect(() => codec.encode(value)).toThrow(expect.objectContaining({ code: 'SCHEMA' }))
    }
  })
})

test('a header may hold the id and the indexes of an empty message', async () => {
  const codec = await stub.client().codec('orders', { protobuf: shop.Refund })
  const source = (...rest: number[]) => ({
    topic: 't',
    partition: 0,
    offset: 0,
    headers: { __value_schema_id: record(...rest) },
  })
  expect(await codec.decode(Buffer.alloc(0), source(2, 2))).toBeInstanceOf(shop.Refund)
  await expect(codec.decode(Buffer.of(2, 2), source())).rejects.toMatchObject({ code: 'SCHEMA' })
})

test.each([
  ['message A { message LEntry { option map_entry = true; } message B {} }', [4, 0, 2], [4, 0, 0]],
  [`message A { ${Array.from({ length: 64 }, (_, n) => `message M${n} {}`).join('')} message B {} }`, [4, 0, 128, 1]],
  ['edition = "2024"; local message Z {} export message A { local message B {} }', [4, 2, 0]],
])('the indexes of A.B in schema %#', async (text, written, alsoRead = written) => {
  registerProto(stub, 'other', text)
  const codec = await stub.client().codec('other', { protobuf: raw, messageName: '.A.B' })
  expect([...codec.encode({}).subarray(5)]).toEqual(written)
  expect(await codec.decode(Buffer.of(0, 0, 0, 0, 2, ...alsoRead))).toBe('read')
})

test.each([
  "message A { string a = 1 [(confluent.field_meta).tags = 'PII']; }",
  Buffer.from('\x22\x03\x0a\x01A\x0a\x03PII').toString('base64'),
])('a field that a rule encrypts is not written: %s', async (text) => {
  registerProto(stub, 'secret', text, { ruleSet: { domainRules: [{ name: 'r', type: 'ENCRYPT', tags: ['PII'] }] } })
  const codec = await stub.client().codec('secret', { protobuf: raw, messageName: 'A' })
  expect(() => codec.encode({})).toThrow('would write plain text')
})

describe('durable state', () => {
  useCluster(withOrders)

  test.each(libraries)('reads by an old member with $library keep a new field', async ({ library, ofOrder, order }) => {
    const old = await stub.client().codec('orders', ofOrder)
    registerProto(stub, 'orders', v2)
    const young = await stub.client().codec('orders', { protobuf: reflected('v2', 'shop.Order') })
    // The test's clock does not wait for the registry.
    await old.decode(young.encode({}))
    const join = (name: string, codec: unknown, state: object) =>
      joined(name, { codec: codec as StateCodec<Wallet>, initial: () => state as Wallet })

    const a = await join('a', young, { labels: { z: '1', a: '2' } })
    await clock.settle((await wallet(a)).update((state) => void Object.assign(state, { note: 'kept', state: 2 })))
    await clock.settle(a.client.close())
    const before = (await stored()).get('acme')
    expect(before).toContain('kept')
    const acme = await wallet(await join('b', old, order))
    const read = (state: object) => Reflect.get(state, 'state')
    expect(await outcomes([acme.update(read), acme.update(read, { id: 'once' })])).toEqual([2, 2])
    expect((await stored()).get('acme')).toBe(before)

    await clock.settle(acme.update((state) => void Object.assign(state, { id: 'changed' })))
    const after = (await stored()).get('acme')
    expect(after).toContain('changed')
    expect(after?.includes('kept')).toBe(library === '@bufbuild/protobuf')
    expect(await outcomes([acme.update(read)])).toEqual([2])
  })
})
