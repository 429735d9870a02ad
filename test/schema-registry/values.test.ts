/** Encoding and decoding while the registry works. */
import { createRequire } from 'node:module'
import { inspect } from 'node:util'
import { beforeEach, describe, expect, test } from 'vitest'
import { fakeLeadership } from '../../src/testing/index.js'
import { long } from './bigint.js'
import { avroOrder, avroOrderWithNote, avroRecord, jsonObject, jsonOrder, order } from './orders.js'
import { StubRegistry } from './stub.js'

let stub: StubRegistry
beforeEach(async () => {
  stub = await StubRegistry.start()
})

describe.each([
  ['AVRO', avroOrder, '\x0e\x0a04109'],
  ['JSON', jsonOrder, JSON.stringify(order(7))],
])('%s', (type, schema, body) => {
  const subject = 'shop/orders é-value'
  beforeEach(() => stub.register(subject, schema, type))

  test("has Confluent's wire format, and is read from any view of bytes", async () => {
    const bytes = (await stub.client().codec(subject)).encode(order(7))
    expect(bytes).toEqual(Buffer.from(`\0\0\0\0\x01${body}`))
    expect(await stub.client().decode(Uint8Array.of(9, ...bytes).subarray(1))).toEqual(order(7))
    expect(new Set(stub.requests.map(({ method }) => method))).toEqual(new Set(['GET']))
  })

  test.each([
    [{}, /customer.address.zip is missing/],
    [{ zip: 4109 }, /customer.address.zip (is a number, wanted|should be|must be) string$/],
  ])('names the field that is wrong in %o', async (address, words) => {
    const codec = await stub.client().codec(subject)
    const messages = [{ value: { id: 1, customer: { address } } }]
    const sent = fakeLeadership({ role: 'shop' }).send({ topic: 'orders', messages, codec })
    await expect(sent).rejects.toMatchObject({ code: 'SCHEMA', subject, path: 'customer.address.zip' })
    await expect(sent).rejects.toThrow(words)
    await expect(sent).rejects.toThrow(subject)
  })

  test.each(['', '\0\0', '{"id":7}', '\0\0\0\0\0', '\0\0\0\0\x01\x02'])(
    'names a record of %j, and goes on',
    async (text) => {
      const codec = await stub.client().codec(subject)
      const source = { topic: 'orders', partition: 2, offset: '41' }
      await expect(codec.decode(Buffer.from(text), source)).rejects.toMatchObject({ code: 'SCHEMA', ...source })
      expect(await codec.decode(codec.encode(order(1)))).toEqual(order(1))
    },
  )
})

test('a missing key or value is null, and a whole record is refused', async () => {
  const registry = stub.client()
  expect([await registry.decode(null), await registry.decode(undefined)]).toEqual([null, null])
  await expect(registry.decode({ value: Buffer.of(0) } as never)).rejects.toMatchObject({ code: 'CONFIG' })
})

test('a codec refuses the records of an unrelated schema', async () => {
  stub.register('avro', avroOrder)
  stub.register('json', jsonOrder, 'JSON')
  stub.register('key', 'string')
  const registry = stub.client()
  const [avro, json, key] = await Promise.all([registry.codec('avro'), registry.codec('json'), registry.codec('key')])
  for (const bytes of [json.encode(order(1)), key.encode('a')]) {
    await expect(avro.decode(bytes)).rejects.toMatchObject({ code: 'SCHEMA' })
  }
})

test('a long above 2^53 is refused, and exact with a long type for bigint', async () => {
  stub.register('orders', avroOrder)
  stub.register('orders', avroOrderWithNote)
  const exact = stub.client({ avro: { registry: { long } } })
  const large = { ...order(0), id: 2n ** 62n + 1n }
  const bytes = (await exact.codec('orders', { version: 1 })).encode(large)
  expect(await (await exact.codec('orders')).decode(bytes)).toEqual({ ...large, note: '-' })
  const plain = await stub.client().codec('orders', { version: 1 })
  expect(() => plain.encode(order(2 ** 60))).toThrow(/id is a number, .* bigint needs the option avro/)
  await expect(plain.decode(bytes)).rejects.toMatchObject({ code: 'SCHEMA' })
})

test('an Avro field that is left to its default is not blamed for another one', async () => {
  const fields = [
    { name: 'note', type: 'string', default: '' },
    { name: 'count', type: ['null', 'int'] },
  ]
  stub.register('lines', avroRecord('Line', {}, ...fields))
  const codec = await stub.client().codec('lines')
  expect(() => codec.encode({ count: 'two' })).toThrow(/count is a string, wanted null or int$/)
  expect(() => codec.encode({})).toThrow(/count is missing/)
})

test('a JSON Schema may have formats, foreign keywords and another draft; the text is checked', async () => {
  const fields = { at: { type: 'string', format: 'date-time', 'connect.index': 0 }, level: { type: 'number' } }
  stub.register('levels', { $schema: 'https://json-schema.org/draft/2020-12/schema', ...jsonObject(fields) }, 'JSON')
  const codec = await stub.client().codec('levels')
  const at = new Date(0)
  expect(await codec.decode(codec.encode({ at, level: 1 }))).toEqual({ at: at.toISOString(), level: 1 })
  expect(() => codec.encode({ at, level: Number.NaN })).toThrow(/level \w+ be number/)
})

test.each(['XML', 'AVRO'])('a message of Protobuf is unsupported as %s', async (type) => {
  stub.register('orders', 'message Order {}', type)
  await expect(stub.client().codec('orders')).rejects.toMatchObject({ code: 'UNSUPPORTED' })
  await expect(stub.client().decode(Buffer.of(0, 0, 0, 0, 1))).rejects.toMatchObject({ code: 'UNSUPPORTED' })
})

test('an error does not show the text of a record that is no JSON', async () => {
  stub.register('orders', jsonOrder, 'JSON')
  const shown = await stub.client().decode(Buffer.from('\0\0\0\0\x01secret')).catch(inspect)
  expect(shown).not.toContain('secret')
  expect(shown).toContain('the value is not valid JSON')
})

test("the application's Ajv compiles versions with one $id and one reference, and keeps its own schemas", async () => {
  const ofPackage = createRequire(createRequire(import.meta.url).resolve('@kafkajs/confluent-schema-registry'))
  const ajvInstance = new (ofPackage('ajv').default)({ schemas: [{ $id: 'own', type: 'string' }] })
  const registry = stub.client({ json: { ajvInstance } })
  for (const [version, type, zip] of [
    [1, 'number', 4109],
    [2, 'string', '04109'],
  ] as const) {
    stub.register('zip', { $id: 'zip', type }, 'JSON')
    const schema = { $id: 'address', ...jsonObject({ zip: { $ref: 'zip' }, town: { $ref: 'own' } }) }
    stub.register('address', schema, 'JSON', [{ name: 'zip', subject: 'zip', version }])
    const codec = await registry.codec('address')
    expect(await codec.decode(codec.encode({ zip, town: 'L' }))).toEqual({ zip, town: 'L' })
    expect(() => codec.encode({ zip: null, town: 'L' })).toThrow(`be ${type}`)
  }
})

test('a JSON Schema without $id is found by the name of its reference', async () => {
  stub.register('zip', { type: 'string' }, 'JSON')
  const references = [{ name: 'zip.json', subject: 'zip', version: 1 }]
  stub.register('address', jsonObject({ zip: { $ref: 'zip.json' } }), 'JSON', references)
  const codec = await stub.client().codec('address')
  expect(() => codec.encode({ zip: 4109 })).toThrow(/zip \w+ be string/)
})

const optional = { type: 'record', name: 'Optional', fields: [{ name: 'b', type: 'int', default: 0 }] }

test.each([
  ['AVRO', optional, new Map([['b', 1]]), 'a', {}],
  ['AVRO', optional, [1], 'a', { b: 1 }],
  ['AVRO', optional, 7, 'a', Object.create({ b: 1 })],
  ['AVRO', optional, Promise.resolve({ b: 1 }), 'a', {}],
  ['JSON', {}, Promise.resolve(1), 'a', {}],
  ['AVRO', 'float', 1e39, 'a', 0.1],
  ['AVRO', ['null', 'float'], -1e39, 'a', Number.NaN],
  ['AVRO', 'float', 1e39, 'a', 1e-50],
  ['AVRO', ['int', 'float'], { float: 1e39 }, 'a.float', { float: 0 }],
  ['AVRO', { type: 'array', items: 'string' }, ['a', '\uD83D'], 'a.1', ['😀']],
  ['AVRO', { type: 'map', values: 'int' }, { '\uD83D': 1 }, 'a.\uD83D', { '😀': 1 }],
  ['AVRO', { type: 'map', values: 'int' }, new Map([['b', 1]]), 'a', new Map()],
  ['AVRO', { type: 'map', values: 'int' }, new Date(7), 'a', {}],
  ['JSON', { type: ['number', 'null'] }, Number.NaN, 'a', null],
  ['JSON', {}, [1, Number.POSITIVE_INFINITY], 'a.1', [1, null]],
  ['JSON', {}, new Date(Number.NaN), 'a', [new Date(7), null]],
  ['JSON', { type: 'object' }, { b: new Map([['c', 1]]) }, 'a.b', { b: new Map() }],
  ['JSON', {}, new Set([1]), 'a', { b: Number.NaN, toJSON: () => null }],
])('%s refuses a value that would change in silence: %j, %o', async (format, type, changing, path, fitting) => {
  const avro = { type: 'record', name: 'R', fields: [{ name: 'a', type }] }
  stub.register('changes', format === 'AVRO' ? avro : { properties: { a: type } }, format)
  const codec = await stub.client().codec('changes')
  expect(() => codec.encode({ a: changing })).toThrow(expect.objectContaining({ code: 'SCHEMA', path }))
  expect(() => codec.encode({ a: fitting })).not.toThrow()
})
