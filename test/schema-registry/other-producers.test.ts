/** Records and schemas of other clients, and data that would be wrong without an error. */
import avsc from 'avsc'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import type { RegistryCodec, SchemaRegistryOptions } from '../../src/schema-registry/index.js'
import { everyLongAsBigInt, long } from './bigint.js'
import { avroRecord, framed, jsonObject } from './orders.js'
import { StubRegistry } from './stub.js'

let stub: StubRegistry
const warn = vi.fn<(fields: object, message: string) => void>()
const client = (options: Partial<SchemaRegistryOptions> = {}) => stub.client({ logger: { warn }, ...options })
beforeEach(async () => {
  stub = await StubRegistry.start()
  warn.mockClear()
})

function codecOf(schema: unknown, options = {}, type?: string): Promise<RegistryCodec<unknown>> {
  stub.register('s', schema, type)
  return client(options).codec('s')
}

async function evolved(writer: unknown, reader: unknown, value: unknown, options = {}): Promise<unknown> {
  const bytes = (await codecOf(writer, options)).encode(value)
  return (await codecOf(reader, options)).decode(bytes)
}

const withA = (type: unknown, ...more: object[]): object => avroRecord('O', { a: type }, ...more)
const added = { name: 'b', type: 'int', default: 0 }
const enumOf = (...symbols: string[]): object => ({ type: 'enum', name: 'E', symbols })

describe('Avro', () => {
  test.each([
    [withA(['null', 'string']), withA('string'), { a: 'A' }],
    [withA(['null', 'string', 'int']), withA(['null', 'string']), { a: 'A' }],
    [avroRecord('a.O', { a: 'int' }), avroRecord('b.O', { a: 'int' }), { a: 1 }],
    [withA(enumOf('A', 'B')), withA(enumOf('A')), { a: 'A' }],
  ])('%j is read as %j', async (writer, reader, value) => {
    expect(await evolved(writer, reader, value)).toEqual(value)
  })

  test.each([
    [withA(['null', 'string']), withA('string'), { a: null }, 'a'],
    [withA(['string', 'int']), withA(['null', 'string']), { a: 1 }, 'a'],
    [withA(enumOf('A', 'B')), withA(enumOf('A')), { a: 'B' }, 'a'],
    [withA(enumOf('B')), withA(enumOf('A')), { a: 'B' }, 'a'],
    [withA('string'), withA('int'), { a: 'A' }, 'a'],
    [withA(['null', 'string']), withA(['null', 'int']), { a: 'A' }, 'a'],
    [withA('int'), withA('int', { name: 'b', type: 'int' }), { a: 1 }, 'b'],
    [withA({ type: 'array', items: 'long' }), withA({ type: 'array', items: 'int' }), { a: [1] }, 'a.0'],
  ])('%j as %j refuses %j at %s as incompatible', async (writer, reader, value, path) => {
    const error = Object(await evolved(writer, reader, value).catch((thrown: unknown) => thrown))
    expect([error.code, error.path, error.incompatible]).toEqual(['SCHEMA', path, true])
  })

  test.each([
    ['string', 'int', '\x08a'],
    [enumOf('A', 'B'), enumOf('A'), '\x08'],
    [['null', 'string'], 'string', '\x08'],
  ])('a damaged record of %j is to blame even where %j does not fit', async (writer, reader, body) => {
    stub.register('s', withA(writer))
    const failure = (await codecOf(withA(reader))).decode(framed(1, body))
    await expect(failure).rejects.toMatchObject({ code: 'SCHEMA' })
    await expect(failure).rejects.not.toHaveProperty('incompatible')
  })

  describe('a logical type', () => {
    class Moment extends avsc.types.LogicalType {
      override _fromValue = (value: number | string): Date => new Date(value)
      override _toValue = (date: unknown): number | undefined => (date instanceof Date ? date.getTime() : undefined)
    }
    class TextMoment extends Moment {
      override _resolve = (writer: avsc.Type): unknown => (writer.typeName === 'string' ? this._fromValue : undefined)
    }
    const moment = { type: 'long', logicalType: 'moment' }
    const date = new Date(5)

    test.each([{}, { registry: { long } }])('needs no _resolve', async (more) => {
      const avro = { ...more, logicalTypes: { moment: Moment } }
      const reader = withA(['null', moment], { name: 'b', type: moment, default: 7 })
      expect(await evolved(withA(moment), reader, { a: date }, { avro })).toEqual({ a: date, b: new Date(7) })
    })

    test('converts and refuses by its own _resolve', async () => {
      const avro = { logicalTypes: { moment: TextMoment, other: Moment } }
      expect(await evolved('string', ['null', moment], date.toISOString(), { avro })).toEqual(date)
      expect(await evolved('int', moment, 5, { avro })).toEqual(date)
      const other = { type: 'long', logicalType: 'other' }
      await expect(evolved(other, moment, date, { avro })).rejects.toMatchObject({ incompatible: true })
    })
  })

  describe('a long with attributes', () => {
    const annotated = { type: 'long', 'connect.name': 'x' }
    const large = 1700000000123456789n

    test('is a bigint with the recipe', async () => {
      const codec = await codecOf(withA(annotated), { avro: everyLongAsBigInt() })
      for (const a of [large, 5n]) expect(await codec.decode(codec.encode({ a }))).toEqual({ a })
    })

    test.each([
      [annotated, [5, large]],
      [
        ['null', annotated],
        [5, large],
      ],
      [
        ['int', annotated],
        [{ long: 5 }, { long: large }],
      ],
    ])('stays a number where one holds it, with only registry.long: %j', async (type, values) => {
      const codec = await codecOf(withA(type), { avro: { registry: { long } } })
      for (const a of values) expect(await codec.decode(codec.encode({ a }))).toEqual({ a })
    })

    test('stops a reader that has no long type for it', async () => {
      const bytes = (await codecOf(withA(annotated), { avro: everyLongAsBigInt() })).encode({ a: large })
      const refusal = { code: 'SCHEMA', incompatible: true, message: expect.stringContaining('option avro') }
      await expect(client().decode(bytes)).rejects.toMatchObject(refusal)
    })
  })

  test.each([-(2 ** 52) - 1, 2 ** 53 - 1, 1 - 2 ** 53])('the long %d keeps its sign', async (value) => {
    const codec = await codecOf('long')
    const bytes = framed(1, long.toBuffer(BigInt(value)))
    expect([codec.encode(value), await codec.decode(bytes)]).toEqual([bytes, value])
  })

  test.each([
    [['string', 'null'], null, null],
    [['null', 'int', 'string'], 'x', 'x'],
    [['int', 'double'], 1.5, { double: 1.5 }],
    [{ type: 'array', items: ['int', 'null'] }, [1, null], [1, null]],
    ['double', 'NaN', Number.NaN],
  ])('%j has the default %j in reading and in writing', async (type, json, b) => {
    const reader = withA('int', { name: 'b', type, default: json })
    expect(await evolved(withA('int'), reader, { a: 1 })).toEqual({ a: 1, b })
    expect(await evolved(reader, reader, { a: 1 })).toEqual({ a: 1, b })
  })

  test.each([
    ['string', null, 'x'],
    ['long', 2 ** 63, 1],
  ])('%s with the unusable default %j has none', async (type, json, b) => {
    const codec = await codecOf(withA('int', { name: 'b', type, default: json }))
    expect(await codec.decode(codec.encode({ a: 1, b }))).toEqual({ a: 1, b })
    expect(() => codec.encode({ a: 1 })).toThrow('b is missing')
  })

  test('a default beyond 2^53 is exact', async () => {
    const schema = JSON.stringify(withA('int', { name: 'b', type: ['long', 'null'], default: 0 }))
    const exact = schema.replace('"default":0', '"default":9223372036854775807')
    stub.register('s', withA('int'))
    stub.register('s', null, undefined, undefined, { schema: exact })
    const codec = await client({ avro: everyLongAsBigInt() }).codec('s')
    expect(await codec.decode(framed(1, '\x02'))).toEqual({ a: 1, b: 2n ** 63n - 1n })
  })

  test('names that avsc refuses are kept, also in references and errors', async () => {
    stub.register('part', avroRecord('my-db.Part', { 'zip-code': 'int' }))
    const schema = { ...withA(['my-db.Part', avroRecord('Other', {})]), namespace: 'my-db.public.t' }
    stub.register('s', schema, undefined, [{ name: 'my-db.Part', subject: 'part', version: 1 }])
    const codec = await client().codec('s')
    const value = { a: { 'my-db.Part': { 'zip-code': 1 } } }
    expect(await codec.decode(codec.encode(value))).toEqual(value)
    expect(() => codec.encode({ a: { 'my-db.Part': {} } })).toThrow('a.my-db.Part.zip-code is missing')
  })

  test.each([
    ['field', avroRecord('P', { ['__proto__']: avroRecord('I', { x: 'int' }) })],
    ['map key', { type: 'map', values: avroRecord('I', { x: 'int' }) }],
  ])('the %s __proto__ is data', async (_, type) => {
    const text = '{"a":{"__proto__":{"x":1}}}'
    expect(JSON.stringify(await evolved(withA(type), withA(type, added), JSON.parse(text)))).toContain(
      text.slice(0, -1),
    )
    const codec = await codecOf(withA(type))
    expect(JSON.stringify(await codec.decode(codec.encode(JSON.parse(text))))).toBe(text)
  })

  test('a map may hold its own record, have a default, and be a branch', async () => {
    const map = { type: 'map', values: 'O' }
    const codec = await codecOf(withA(['null', map], { name: 'b', type: map, default: {} }))
    expect(await codec.decode(codec.encode({ a: { k: { a: null } } }))).toEqual({ a: { k: { a: null, b: {} } }, b: {} })
  })

  test('a defined type may be named within an object', async () => {
    const codec = await codecOf(avroRecord('O', { a: enumOf('A', 'B'), b: { type: 'E' } }))
    expect(codec.encode({ a: 'A', b: 'B' })).toEqual(framed(1, '\x00\x02'))
  })

  test('the refusal of a union of records that is not wrapped shows the wrapping', async () => {
    const codec = await codecOf(withA(['null', avroRecord('p.Cat', { x: 'int' }), avroRecord('p.Dog', {})]))
    expect(() => codec.encode({ a: { x: 1 } })).toThrow("as in { 'p.Cat': value } or { 'p.Dog': value }")
    expect(codec.encode({ a: { 'p.Cat': { x: 1 } } })).toEqual(framed(1, '\x02\x02'))
  })

  test.each([
    ['prefixed', '', '\x00'],
    ['raw', '\x04ab', '\x04ab'],
    ['prefixed', 'abc', '\x06abc'],
  ])('"bytes" with avroBytes %s stores %j as %j', async (avroBytes, value, body) => {
    const codec = await codecOf('bytes', { avroBytes })
    expect(codec.encode(Buffer.from(value))).toEqual(framed(1, body))
    expect(await codec.decode(framed(1, body))).toEqual(Buffer.from(value))
  })

  test.each(['abc', ''])('"bytes" without a length, as Confluent writes %j, is read', async (value) => {
    expect(await (await codecOf('bytes')).decode(framed(1, value))).toEqual(Buffer.from(value))
  })

  test('"bytes" without avroBytes is not written, nor read if it has two readings', async () => {
    const codec = await codecOf('bytes')
    expect(() => codec.encode(Buffer.from('abc'))).toThrow('Set the option avroBytes')
    const refusal = { code: 'SCHEMA', incompatible: true, message: expect.stringContaining('avroBytes') }
    for (const body of [Buffer.of(4, 7, 9), Buffer.of(0), avsc.Type.forSchema('bytes').toBuffer(Buffer.alloc(200))]) {
      await expect(codec.decode(framed(1, body))).rejects.toMatchObject(refusal)
      await expect(client().decode(framed(1, body))).rejects.toMatchObject(refusal)
    }
  })

  describe('a change of unit', () => {
    const timed = (logicalType: string, type = 'long') => ({ type, logicalType })
    const [millis, micros] = [timed('timestamp-millis'), timed('timestamp-micros')]
    const decimal = (scale?: number, more = {}) => ({
      type: 'bytes',
      logicalType: 'decimal',
      precision: 4,
      scale,
      ...more,
    })
    const fixed = (scale: number) => decimal(scale, { type: 'fixed', name: 'D', size: 2 })
    const amount = Buffer.of(0, 7)
    const refusal = { code: 'SCHEMA', incompatible: true, message: expect.stringContaining('in another unit') }
    class Moment extends avsc.types.LogicalType {
      override _fromValue = (value: number): Date => new Date(value)
      override _toValue = (date: unknown): number | undefined => (date instanceof Date ? date.getTime() : undefined)
      override _resolve = (writer: avsc.Type): unknown =>
        writer.typeName === 'long' ? this._fromValue : (same: Date) => same
    }

    test.each<[unknown, unknown, unknown, object?]>([
      [millis, micros, 7],
      [timed('local-timestamp-nanos'), timed('local-timestamp-micros'), 7],
      [timed('time-millis', 'int'), timed('time-micros'), 7],
      [timed('date', 'int'), millis, 7],
      [['null', millis], ['null', micros], 7],
      [millis, ['null', 'string', micros], 7],
      [{ type: 'array', items: millis }, { type: 'array', items: micros }, [7]],
      [{ type: 'map', values: millis }, { type: 'map', values: micros }, { k: 7 }],
      [decimal(2), decimal(3), amount],
      [decimal(), decimal(2), amount],
      [decimal(2), timed('big-decimal', 'bytes'), amount],
      [fixed(2), fixed(3), amount],
      [millis, micros, 7n, everyLongAsBigInt()],
      [micros, millis, 7, { logicalTypes: { 'timestamp-millis': Moment } }],
      [millis, micros, new Date(7), { logicalTypes: { 'timestamp-millis': Moment } }],
    ])('from %j to %j is refused', async (writer, reader, a, avro = {}) => {
      await expect(evolved(withA(writer), withA(reader), { a }, { avro })).rejects.toMatchObject(refusal)
    })

    test('is refused in a field with a default, and where a fixed is used by its name', async () => {
      const reader = avroRecord('O', {}, { name: 'a', type: micros, default: 0 })
      await expect(evolved(withA(millis), reader, { a: 7 })).rejects.toMatchObject(refusal)
      const twice = (scale: number) => avroRecord('P', { a: ['null', fixed(scale)], b: 'D' })
      await expect(evolved(twice(2), twice(3), { a: null, b: amount })).rejects.toMatchObject({ ...refusal, path: 'b' })
    })

    test.each<[unknown, unknown, unknown, object?]>([
      [millis, millis, 7],
      ['long', micros, 7],
      [millis, 'long', 7],
      [['null', millis], ['null', micros], null],
      [decimal(), decimal(0, { precision: 9 }), amount],
      [fixed(2), fixed(2), amount],
      [millis, micros, new Date(7), { logicalTypes: { 'timestamp-millis': Moment, 'timestamp-micros': Moment } }],
    ])('is none from %j to %j', async (writer, reader, a, avro = {}) => {
      expect(await evolved(withA(writer), withA(reader, added), { a }, { avro })).toEqual({ a, b: 0 })
    })
  })

  describe('an unknown field', () => {
    const address = avroRecord('Address', {}, { name: 'zipcode', type: ['null', 'string'], default: null })
    const places: [unknown, (value: object) => unknown, string][] = [
      [address, (value) => value, 'a'],
      [['null', { type: 'array', items: address }], (value) => [{}, value], 'a.1'],
      [{ type: 'map', values: [address, avroRecord('X', {})] }, (value) => ({ k: { Address: value } }), 'a.k.Address'],
    ]

    test.each(places)('is dropped on request, in %j', async (type, place) => {
      stub.register('s', withA(type))
      const codec = await client().codec('s', { unknownFields: 'drop' })
      expect(codec.encode({ a: place({ zipCode: '1' }) })).toEqual(codec.encode({ a: place({}) }))
      expect(warn).not.toHaveBeenCalled()
    })

    test('is refused in what a logical type stores', async () => {
      class Box extends avsc.types.LogicalType {
        override _fromValue = (content: unknown): object => ({ content })
        override _toValue = (box: { content: unknown }): unknown => box.content
      }
      const codec = await codecOf(withA({ ...address, logicalType: 'box' }), { avro: { logicalTypes: { box: Box } } })
      codec.encode({ a: { content: { zipcode: '1' } } })
      expect(() => codec.encode({ a: { content: { town: 'L' } } })).toThrow('a.town is not a field of Address')
    })

    test.each(places)('is refused, in %j', async (type, place, path) => {
      const codec = await codecOf(withA(type))
      expect(() => codec.encode({ a: place({ zip_code: '1' }) })).toThrow(/mean zipcode.*unknownFields: 'drop'/)
      codec.encode({ a: place({ zipcode: '1', other: undefined }) })
      for (const key of ['other', 'constructor']) {
        const refusal = { code: 'SCHEMA', subject: 's', path: `${path}.${key}` }
        expect(() => codec.encode({ a: place({ [key]: 1 }) })).toThrow(expect.objectContaining(refusal))
      }
    })
  })
})

describe('JSON', () => {
  const draft = (name: string): string => `https://json-schema.org/${name}/schema`

  test.each([
    [{ $schema: draft('draft-04'), id: 'http://example.com/a', type: 'number' }, 1, 'a'],
    [{ pattern: '^\\d\\-\\d$' }, '1-2', '12'],
    [{ pattern: '^(?>a++)\\-$' }, 'aa-', '-'],
    [{ multipleOf: 0.01 }, 19.99, 19.995],
    [{ properties: { a: { id: 'urn:jsonschema:A', type: 'null' }, b: { $ref: 'urn:jsonschema:A' } } }, {}, { b: 1 }],
    [{ $schema: draft('draft-07'), items: { $ref: '#', type: 'array', nullable: true }, type: 'array' }, [[]], [1]],
    [{ $schema: draft('draft/2020-12'), prefixItems: [{ type: 'number' }], items: false }, [1], [1, 2]],
    [{ prefixItems: [{ type: 'number' }], items: false }, [1], ['a']],
    [{ $schema: draft('draft/2020-12'), definitions: { n: { type: 'null' } }, items: { $ref: '#/$defs/n' } }, [], [1]],
  ])('%j takes %j and refuses %j', async (schema, good, bad) => {
    const codec = await codecOf(schema, {}, 'JSON')
    expect(await codec.decode(codec.encode(good))).toEqual(good)
    expect(() => codec.encode(bad)).toThrow(expect.objectContaining({ code: 'SCHEMA' }))
  })

  test('without $schema, a keyword beside $ref binds writers and not readers', async () => {
    const schema = { $defs: { n: { type: 'integer' } }, ...jsonObject({ a: { $ref: '#/$defs/n', maximum: 5 } }) }
    const codec = await codecOf(schema, {}, 'JSON')
    expect(() => codec.encode({ a: 9 })).toThrow(expect.objectContaining({ code: 'SCHEMA', path: 'a' }))
    expect(await codec.decode(framed(1, '{"a":9}'))).toEqual({ a: 9 })
  })

  test('a reference is found by its name, whatever the ids are', async () => {
    stub.register('zip', { $id: 'http://other.example/z', definitions: { z: { type: 'string' } } }, 'JSON')
    const schema = { $id: 'http://example.com/a.json', ...jsonObject({ zip: { $ref: 'zip.json#/definitions/z' } }) }
    stub.register('s', schema, 'JSON', [{ name: 'zip.json', subject: 'zip', version: 1 }])
    const codec = await client().codec('s')
    expect(() => codec.encode({ zip: 4109 })).toThrow(/zip \w+ be string/)
  })

  test('an error names an unknown field', async () => {
    const codec = await codecOf(jsonObject({ a: { additionalProperties: false } }), {}, 'JSON')
    expect(() => codec.encode({ a: { zipCode: 1 } })).toThrow(expect.objectContaining({ path: 'a.zipCode' }))
  })

  test('a record that fits its own schema is not to blame', async () => {
    stub.register('s', { type: 'string' }, 'JSON')
    const codec = await codecOf({ type: 'number' }, {}, 'JSON')
    await expect(codec.decode(framed(1, '"a"'))).rejects.toMatchObject({ code: 'SCHEMA', incompatible: true })
    await expect(codec.decode(framed(1, 'true'))).rejects.not.toHaveProperty('incompatible')
    await expect((await codecOf('int')).decode(framed(1, '"a"'))).rejects.toMatchObject({ incompatible: true })
  })

  const text = '{"s":"\\" 9007199254740993 bigint0:1","a":[1,0.12345678901234568,{"id":-9007199254740993}]}'

  test('with jsonBigInts an integer beyond 2^53 is a bigint in both directions', async () => {
    const codec = await codecOf({}, { jsonBigInts: true }, 'JSON')
    const value = await codec.decode(framed(1, text))
    expect(value).toEqual({ ...JSON.parse(text), a: [1, 0.12345678901234568, { id: -9007199254740993n }] })
    expect(codec.encode(value)).toEqual(framed(1, text))
    const whole = await codecOf({ type: 'integer', minimum: 0 }, { jsonBigInts: true }, 'JSON')
    expect(await whole.decode(whole.encode(2n ** 64n))).toBe(2n ** 64n)
    expect(() => whole.encode(-1n)).toThrow('>= 0')
    expect(warn).not.toHaveBeenCalled()
  })
})

describe('the registry', () => {
  test('gives a reference that was soft-deleted', async () => {
    stub.register('part', avroRecord('Part', { x: 'int' }), undefined, undefined, { deleted: true })
    stub.register('s', withA('Part'), undefined, [{ name: 'Part', subject: 'part', version: 1 }])
    expect(await client().decode(framed(2, '\x02'))).toEqual({ a: { x: 1 } })
    await expect(client().codec('part', { version: 1 })).rejects.toMatchObject({ status: 404 })
  })

  test('counts ids and finds references in each context', async () => {
    const references = [{ name: 'Pay', subject: 'pay-value', version: 1 }]
    for (const [context, fields] of [
      ['', { from: 'string', to: 'string' }],
      [':.prod:', { to: 'string', from: 'string' }],
    ] as const) {
      stub.register(`${context}pay-value`, avroRecord('Pay', fields))
      stub.register(`${context}s`, withA('Pay'), undefined, references)
      stub.register(`${context}s`, withA('Pay', added), undefined, references)
    }
    const registry = client()
    for (const [context, pay] of [
      ['', { from: 'a', to: 'b' }],
      [':.prod:', { to: 'a', from: 'b' }],
    ] as const) {
      expect((await registry.codec(`${context}pay-value`)).encode(pay)).toEqual(framed(1, '\x02a\x02b'))
      expect(await (await registry.codec(`${context}s`)).decode(framed(2, '\x02a\x02b'))).toEqual({ a: pay, b: 0 })
    }
  })

  test('is asked for the id or the GUID in a header', async () => {
    const guid = '00112233-4455-6677-8899-aabbccddeeff'
    stub.register('value', withA('int'), undefined, undefined, { guid })
    stub.register('key', 'string')
    stub.register('value', withA('int', added))
    const byGuid = Buffer.from(`01${guid.replaceAll('-', '')}`, 'hex')
    const registry = client()
    const codec = await registry.codec('value')
    const at = { topic: 't', partition: 0, offset: 0 }
    for (const header of [framed(1, ''), byGuid, [framed(2, ''), byGuid]]) {
      const source = { ...at, headers: { __value_schema_id: header, __key_schema_id: framed(2, '') } }
      expect(await codec.decode(Buffer.of(2), source)).toEqual({ a: 1, b: 0 })
      expect(await registry.decode(Buffer.from('\x02k'), { ...source, isKey: true })).toBe('k')
    }
    expect(await registry.decode(framed(1, '\x02'), { ...at, headers: { __value_schema_id: null } })).toEqual({ a: 1 })
    await expect(codec.decode(Buffer.of(2), at)).rejects.toThrow('give decode the headers')
    const damaged = { ...at, headers: { __value_schema_id: Buffer.of(1, 2) } }
    await expect(codec.decode(Buffer.of(2), damaged)).rejects.toMatchObject({ code: 'SCHEMA', topic: 't' })
  })

  test('gets further headers with each request', async () => {
    const headers = { 'target-sr-cluster': 'lsrc-1', 'Confluent-Identity-Pool-Id': 'pool-1' }
    await codecOf('int', { headers, auth: () => 'token' })
    const sent = {
      'target-sr-cluster': 'lsrc-1',
      'confluent-identity-pool-id': 'pool-1',
      authorization: 'Bearer token',
    }
    expect(stub.requests.map((request) => request.headers)).toMatchObject([sent, sent])
  })
})

describe('a rule', () => {
  const encrypt = { name: 'secret', kind: 'TRANSFORM', type: 'ENCRYPT', mode: 'WRITEREAD', tags: ['PII'] }
  const record = framed(1, '\x02x')
  function codecWith(ruleSet: object, metadata?: object, options = {}): Promise<RegistryCodec<unknown>> {
    const schema = avroRecord('O', {}, { name: 'a', type: 'string', 'confluent:tags': ['PII'] })
    stub.register('s', schema, undefined, undefined, { ruleSet, metadata })
    return client().codec('s', options)
  }

  test.each([
    [encrypt, undefined],
    [{ ...encrypt, tags: ['PCI'] }, { tags: { 'O.a': ['PCI'] } }],
  ])('that encrypts a field stops writing and not reading: %j', async (rule, metadata) => {
    const codec = await codecWith({ domainRules: [rule] }, metadata)
    expect(() => codec.encode({ a: 'x' })).toThrow(expect.objectContaining({ code: 'UNSUPPORTED' }))
    expect(await codec.decode(record)).toEqual({ a: 'x' })
  })

  const mask = { ...encrypt, name: 'mask', type: 'CEL_FIELD', mode: 'WRITE' }

  test.each([
    {},
    { kind: undefined, mode: undefined },
    { tags: [] },
    { type: 'CEL', tags: ['UNUSED'] },
    { type: 'OWN' },
  ])('that changes values stops writing, until the code applies it: %j', async (change) => {
    const ruleSet = { domainRules: [{ ...mask, ...change }] }
    const codec = await codecWith(ruleSet)
    const refusal = { code: 'UNSUPPORTED', message: expect.stringContaining('appliedRules: ["mask"]') }
    expect(() => codec.encode({ a: 'x' })).toThrow(expect.objectContaining(refusal))
    expect(await codec.decode(record)).toEqual({ a: 'x' })
    expect((await client().codec('s', { appliedRules: ['mask'] })).encode({ a: 'x' })).toEqual(record)
    expect(warn).not.toHaveBeenCalled()
  })

  test.each([
    [{ ...mask, name: 'new' }, '["mask","secret","new"]'],
    [encrypt, 'would write plain text'],
  ])('that the code applies does not excuse %j', async (other, words) => {
    const codec = await codecWith({ domainRules: [mask, other] }, undefined, { appliedRules: ['mask', 'secret'] })
    expect(() => codec.encode({ a: 'x' })).toThrow(words)
  })

  test('that encrypts the payload stops both', async () => {
    const codec = await codecWith({ encodingRules: [{ ...encrypt, type: 'ENCRYPT_PAYLOAD', tags: undefined }] })
    expect(() => codec.encode({ a: 'x' })).toThrow('would write plain text')
    await expect(codec.decode(record)).rejects.toMatchObject({ code: 'UNSUPPORTED' })
  })

  test.each([
    [{ disabled: true }, 0],
    [{ tags: ['UNUSED'] }, 0],
    [{ type: 'CEL_FIELD', mode: 'READ' }, 0],
    [{ type: 'CEL_FIELD', kind: 'CONDITION' }, 1],
  ])('with %j lets values be written, with %i warnings', async (change, warnings) => {
    const codec = await codecWith({ domainRules: [{ ...encrypt, ...change }] })
    expect([codec.encode({ a: 'x' }), codec.encode({ a: 'x' })]).toEqual([record, record])
    expect(warn).toHaveBeenCalledTimes(warnings)
  })
})
