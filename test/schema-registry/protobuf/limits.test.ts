/** Values at and past the limits of each Protobuf type. A codec gives the same value back, or refuses it with its path. */
import { readFileSync } from 'node:fs'
import { create, fromBinary, fromJson, type JsonValue, toBinary, toJson } from '@bufbuild/protobuf'
import fc from 'fast-check'
import protobuf from 'protobufjs'
import { describe, expect, test, vi } from 'vitest'
import type { CodecOptions, ProtobufOptions, ProtobufType } from '../../../src/schema-registry/index.js'
import { outlineOf } from '../../../src/schema-registry/protobuf/outline.js'
import { protobufSchema, untypedSchema } from '../../../src/schema-registry/protobuf/schema.js'
import type { Schema } from '../../../src/schema-registry/schemas.js'
import { StubRegistry } from '../stub.js'
import { type All, AllSchema } from './generated/buf/limits_pb.js'
import { limits } from './generated/protobufjs/limits.js'
import * as tsProto from './generated/ts-proto/limits.js'
import { ofBuf, pathOf, registerProto } from './shop.js'

const file = pathOf('shared/limits.proto')
const reflected = protobuf.loadSync(file).lookupType('limits.All')
const messageName = 'limits.All'
const libraries = [
  { library: 'protobufjs by reflection', family: 'protobufjs', options: { protobuf: reflected } },
  { library: 'protobufjs with static code', family: 'protobufjs', options: { protobuf: limits.All } },
  { library: 'ts-proto', family: 'ts-proto', options: { protobuf: tsProto.All, messageName } },
  { library: '@bufbuild/protobuf', family: 'buf', options: ofBuf(AllSchema) },
] as const

async function codecOf(options: CodecOptions & ProtobufOptions<unknown>) {
  const stub = await StubRegistry.start()
  registerProto(stub, 'all', readFileSync(file, 'utf8'))
  return stub.client().codec('all', options)
}

/** What another service reads, in Protobuf's JSON form, or the path of the refusal. */
function outcomeOf(encode: () => Buffer): unknown {
  let bytes: Buffer
  try {
    bytes = encode()
  } catch (error) {
    expect(error).toMatchObject({ code: 'SCHEMA' })
    return `refused at ${Object(error).path}`
  }
  return toJson(AllSchema, fromBinary(AllSchema, bytes.subarray(6)))
}

function longOf(value: bigint, unsigned = value >= 2n ** 63n): object {
  return new protobuf.util.LongBits(Number(BigInt.asIntN(32, value)), Number(value >> 32n)).toLong(unsigned)
}

type Family = (typeof libraries)[number]['family']
/** The fields to write, and the outcome. A third entry names the libraries whose values have that form. */
type Case = readonly [fields: object, outcome: object | string, ...only: Family[]]

const struct = { a: 1, b: ['x', null] }
const cases: readonly Case[] = [
  [{ uint64: -1 }, 'uint64'],
  [{ int32: 1.5 }, 'int32'],
  [{ int64: 1.5 }, 'int64'],
  [{ int32: Number.NaN }, 'int32'],
  [{ int64: 2 ** 63 }, 'int64'],
  [{ uint64: 2 ** 64 }, 'uint64'],
  [{ int64: 2 ** 60 }, { int64: String(2n ** 60n) }, 'protobufjs', 'buf'],
  [{ int64: 2 ** 60 }, 'int64', 'ts-proto'],
  [{ int64: '-7' }, { int64: '-7' }, 'ts-proto', 'buf'],
  [{ int64: { low: 0xffff_ffff, high: 1 } }, { int64: String(2 ** 33 - 1) }, 'protobufjs'],
  [{ int64: { low: 2 ** 32, high: 0 } }, 'int64', 'protobufjs'],
  [{ float: 0.1 }, { float: Math.fround(0.1) }],
  [{ float: 3.4028234663852886e38 }, { float: 3.4028234663852886e38 }],
  [{ float: 1e39 }, 'float'],
  [{ float: 1e-50 }, {}],
  [
    { float: Number.NaN, double: Number.NEGATIVE_INFINITY },
    { float: 'NaN', double: '-Infinity' },
  ],
  [{ double: Number.MIN_VALUE }, { double: Number.MIN_VALUE }],
  [{ double: 'many' }, 'double'],
  [{ double: undefined }, 'double', 'ts-proto'],
  [{ bool: 'false' }, 'bool'],
  [{ bool: 2 }, 'bool'],
  [{ string: '\0😀\uFFFF' }, { string: '\0😀\uFFFF' }],
  [{ string: '😀'.slice(0, 1) }, 'string'],
  [{ string: `${'long '.repeat(50)}\uDC00` }, 'string'],
  [{ string: { a: 1 } }, 'string'],
  [{ string: null }, {}, 'protobufjs', 'buf'],
  [{ string: null }, 'string', 'ts-proto'],
  [{ bytes: Buffer.of(0, 255) }, { bytes: 'AP8=' }],
  [{ bytes: [0, 255] }, { bytes: 'AP8=' }, 'protobufjs'],
  [{ bytes: 'AP8=' }, { bytes: 'AP8=' }, 'protobufjs'],
  [{ bytes: [256] }, 'bytes.0', 'protobufjs'],
  [{ bytes: Uint16Array.of(256) }, 'bytes.0', 'protobufjs'],
  [{ bytes: 'plain text!' }, 'bytes', 'protobufjs'],
  [{ colour: 7 }, { colour: 7 }],
  [{ colour: 2 ** 31 }, 'colour'],
  [{ colour: 0.5 }, 'colour'],
  [{ counts: [0, 2 ** 32 - 1] }, { counts: [0, 2 ** 32 - 1] }],
  [{ counts: [1, -1, 2] }, 'counts.1'],
  [{ names: 'abc' }, 'names'],
  [{ names: ['a', null] }, 'names.1', 'ts-proto', 'buf'],
  [{ byName: { constructor: 1, '': 0, 7: 2 } }, { byName: { constructor: 1, '': 0, 7: 2 } }],
  [{ byName: { a: 2 ** 32 } }, 'byName.a'],
  [{ byName: { '\uD800': 1 } }, 'byName.\uD800'],
  [{ byName: new Map([['a', 1]]) }, 'byName.a'],
  [
    { byNumber: { 4294967295: 'a' }, byLong: { '-5': 'b' } },
    { byNumber: { 4294967295: 'a' }, byLong: { '-5': 'b' } },
  ],
  [{ byNumber: { '-1': 'a' } }, 'byNumber.-1'],
  [{ byNumber: { 4294967296: 'a' } }, 'byNumber.4294967296'],
  [{ byLong: { '9223372036854775808': 'a' } }, 'byLong.9223372036854775808'],
  [{ byUnsigned: { '-1': 'a' } }, 'byUnsigned.-1'],
  [
    { byUnsigned: { '18446744073709551615': 'a' } },
    { byUnsigned: { '18446744073709551615': 'a' } },
    'protobufjs',
    'buf',
  ],
  [{ count: 0 }, { count: 0 }, 'protobufjs', 'ts-proto'],
  [{ text: 'a', count: 1 }, 'choice', 'protobufjs'],
  [{ choice: { case: 'count', value: 0 } }, { count: 0 }, 'buf'],
  [{ choice: { case: 'counter', value: 1 } }, 'choice.case', 'buf'],
  [{ struct }, 'struct.a', 'protobufjs'],
  [{ struct: { fields: {}, a: 1 } }, 'struct.a', 'protobufjs'],
  [{ struct: { fields: { a: { numberValue: 1 } } } }, { struct: { a: 1 } }, 'protobufjs'],
  [{ struct }, { struct }, 'ts-proto', 'buf'],
  [{ struct: { at: new Date(7) } }, 'struct.at', 'ts-proto', 'buf'],
  [{ struct: { set: new Set([1]) } }, 'struct.set', 'ts-proto', 'buf'],
  [{ value: { a: 1 } }, 'value.a', 'protobufjs', 'buf'],
  [{ value: struct, list: [1] }, { value: struct, list: [1] }, 'ts-proto'],
  [{ list: [1] }, 'list', 'protobufjs'],
  [{ at: new Date(7_001) }, 'at', 'protobufjs', 'buf'],
  [{ at: new Date(7_001) }, { at: '1970-01-01T00:00:07.001Z' }, 'ts-proto'],
  [{ at: new Date(Number.NaN) }, 'at'],
  [{ at: { seconds: 7, nanos: 2 ** 31 } }, 'at.nanos', 'protobufjs', 'buf'],
  [{ duration: { seconds: 7, nanos: 0 } }, { duration: '7s' }],
  [{ duration: { seconds: 1.5, nanos: 0 } }, 'duration.seconds'],
  [{ duration: { minutes: 1 } }, 'duration.minutes', 'protobufjs', 'buf'],
  [{ wrapped: { value: 0 } }, { wrapped: 0 }, 'protobufjs'],
  [{ wrapped: { value: -1 } }, 'wrapped.value', 'protobufjs'],
  [{ wrapped: 0 }, { wrapped: 0 }, 'ts-proto', 'buf'],
  [{ wrapped: -1 }, 'wrapped', 'ts-proto', 'buf'],
  [{ any: { '@type': 'limits.All' } }, 'any.@type', 'protobufjs', 'buf'],
  [{ children: [{ int32: 1 }, { uint32: -1 }] }, 'children.1.uint32', 'protobufjs', 'buf'],
  [{ children: [{ int32: 1 }, { int32: 1, undeclared: 1 }] }, 'children.1.undeclared', 'protobufjs', 'buf'],
  [{ children: [{ ...tsProto.All.create(), undeclared: 1 }] }, 'children.0.undeclared', 'ts-proto'],
  ...[1, 0, '', false, null, [], {}, 'int32'].map((undeclared): Case => [{ int32: 1, undeclared }, 'undeclared']),
  [{ toString: 'a' }, 'toString'],
  [{ by_name: { a: 1 } }, 'by_name'],
  [{ text: 'a' }, 'text', 'buf'],
  [{ choice: { case: 'count', value: 1, undeclared: 1 } }, 'choice.undeclared', 'buf'],
  [{ duration: { seconds: 1, nanos: 0, minutes: 1 } }, 'duration.minutes'],
  [{ int32: 1, undeclared: undefined, method: () => 1 }, { int32: 1 }],
  [{ $typeName: 'limits.All', $type: 'limits.All', $unknown: [], _unknownFields: {} }, {}, 'protobufjs', 'ts-proto'],
  [{ ...create(AllSchema), $unknown: [], choice: { case: undefined } }, {}, 'buf'],
  [{ text: 'a', choice: 'text', at: null }, { text: 'a' }, 'protobufjs'],
]

describe.each(libraries)('$library', ({ family, options }) => {
  const whole = (fields: object): object => (family === 'ts-proto' ? { ...tsProto.All.create(), ...fields } : fields)

  test('a value is written as it is, or refused with its path', async () => {
    const codec = await codecOf(options)
    for (const [fields, outcome, ...only] of cases) {
      if (only.length > 0 && !only.includes(family)) continue
      const wanted = typeof outcome === 'string' ? `refused at ${outcome}` : outcome
      expect.soft([fields, outcomeOf(() => codec.encode(whole(fields)))]).toEqual([fields, wanted])
      if (typeof outcome === 'string') continue
      const decoded = await codec.decode(codec.encode(whole(fields)))
      expect.soft(outcomeOf(() => codec.encode(decoded))).toEqual(outcome)
    }
  })

  test('an integer is accepted exactly if its type holds it', async () => {
    const codec = await codecOf(options)
    const types = ['int', 'uint', 'sint', 'fixed', 'sfixed'].flatMap((kind) => [`${kind}32`, `${kind}64`])
    const edges = [0n, 31n, 32n, 53n, 63n, 64n].flatMap((bits) => [2n ** bits, -(2n ** bits)])
    const seed = Number(process.env.SEED ?? 1)
    const random = fc.sample(fc.bigInt(-(2n ** 64n), 2n ** 64n), { seed, numRuns: 10 })
    for (const integer of [...edges.flatMap((edge) => [edge - 1n, edge, edge + 1n]), ...random]) {
      const isSafe = Number.isSafeInteger(Number(integer))
      const asLong = integer >= -(2n ** 63n) && integer < 2n ** 64n ? longOf(integer) : Number(integer) * 2
      for (const type of types) {
        const bits = Number(type.slice(-2))
        const given = isSafe || bits === 32 ? Number(integer) : family === 'protobufjs' ? asLong : integer
        const isHeld = (/^[uf]/.test(type) ? BigInt.asUintN : BigInt.asIntN)(bits, integer) === integer
        const written = integer === 0n ? {} : { [type]: bits === 32 ? Number(integer) : String(integer) }
        expect(
          outcomeOf(() => codec.encode(whole({ [type]: given }))),
          `${integer} as ${type}`,
        ).toEqual(isHeld && (isSafe || family !== 'ts-proto') ? written : `refused at ${type}`)
      }
    }
  })

  test('what a codec has accepted before changes no outcome', () => {
    const registered = untypedSchema(1, outlineOf(readFileSync(file, 'utf8')))
    const fresh = () => protobufSchema('all', registered, { name: messageName, type: Object(options.protobuf) })
    const numbers = [0, 1, 2, 255, 256, -1, 0.5, 1e-50, 1e39, Number.NaN]
    const edges = [31, 32, 53, 63, 64].flatMap((bits) => [2 ** bits, -(2 ** bits), 2 ** bits - 2 ** 11])
    const longs = [300n, -300n, 2n ** 63n].flatMap((long) => [long, longOf(long, true), longOf(long, false)])
    const others = [
      'a',
      'AP8=',
      '7',
      '\uD800',
      '\uFEFFa',
      true,
      null,
      undefined,
      Buffer.of(1),
      new Date(0),
      new Date(7),
    ]
    const scalars = [...numbers, ...edges, ...longs, ...others]
    const places: readonly ((scalar: unknown) => object)[] = [
      ...['int32', 'uint32', 'int64', 'uint64', 'float', 'bool', 'string', 'bytes', 'colour', 'at'].map(
        (name) => (scalar: unknown) => ({ [name]: scalar }),
      ),
      (scalar) => ({ bytes: [scalar] }),
      (scalar) => ({ choice: { case: typeof scalar === 'string' ? 'text' : 'count', value: scalar } }),
    ]
    const writes = (schema: Schema, value: object): boolean => {
      try {
        return schema.write(value).length > 0
      } catch {
        return false
      }
    }
    for (const place of places) {
      const values = scalars.map((scalar) => whole(place(scalar)))
      const used = fresh()
      for (const value of [...values, ...values]) writes(used, value)
      const first = values.map((value) => writes(fresh(), value))
      expect(values.filter((value, index) => writes(used, value) !== first[index])).toEqual([])
    }
  })

  test('a property that the message does not declare is dropped on request, also if it leads back to the value', async () => {
    const codec = await codecOf({ ...options, unknownFields: 'drop' })
    const children: object[] = []
    const parent = whole({ children })
    for (const int32 of [1, 2, 3]) children.push(whole({ int32, parent, siblings: children }))
    const refusing = await codecOf(options)
    for (const _ of [1, 2]) {
      expect(outcomeOf(() => refusing.encode(parent))).toBe('refused at children.0.parent')
      expect(outcomeOf(() => codec.encode(parent))).toEqual({ children: [{ int32: 1 }, { int32: 2 }, { int32: 3 }] })
    }
  })

  test('a map with ever new keys is not decoded, and a key or a value that it would change is still refused', async () => {
    const type: ProtobufType<unknown> = Object(options.protobuf)
    const decode = vi.fn((bytes: Uint8Array) => type.decode(bytes))
    const codec = await codecOf({ messageName, protobuf: { encode: (value) => type.encode(value), decode } })
    const blank = family === 'ts-proto' ? tsProto.All.create() : {}
    const mapOf = (from: number, entry: (key: number) => readonly [string | number, unknown]): object =>
      Object.fromEntries(Array.from({ length: 3_000 }, (_, index) => entry(from + index)))
    const valueAt = (round: number, byName = {}, byNumber = {}): object => ({
      ...blank,
      byName: { ...mapOf(round * 3_000, (key) => [`k${key}`, 1_000]), ...byName },
      byNumber: { ...mapOf(round * 3_000, (key) => [key, 'a']), ...byNumber },
    })
    for (let round = 0; round < 8; round++) codec.encode(valueAt(round))
    decode.mockClear()
    codec.encode(valueAt(8))
    expect(decode).toHaveBeenCalledTimes(0)
    const refused = [
      valueAt(8, { k: -1 }),
      valueAt(8, { '\ud800': 1_000 }),
      valueAt(8, {}, { '-1': 'a' }),
      valueAt(8, {}, { [2 ** 32]: 'a' }),
      valueAt(8, {}, { k: 'a' }),
    ]
    for (const value of refused) expect(() => codec.encode(value)).toThrow(expect.objectContaining({ code: 'SCHEMA' }))
  })

  test('a message with many unknown fields that are dropped is not taken for a map', async () => {
    const codec = await codecOf({ ...options, unknownFields: 'drop' })
    const blank = family === 'ts-proto' ? tsProto.All.create() : {}
    const unknown = Object.fromEntries(Array.from({ length: 100 }, (_, index) => [`k${index}`, -1]))
    for (let round = 0; round < 8; round++) codec.encode({ ...blank, ...unknown })
    expect(outcomeOf(() => codec.encode({ ...blank, uint64: -1 }))).toBe('refused at uint64')
  })

  test('a message with many shapes whose first field is undefined is not taken for a map', async () => {
    const codec = await codecOf(options)
    const blank = family === 'ts-proto' ? tsProto.All.create() : {}
    const names = ['int32', 'uint32', 'sint32', 'fixed32', 'sfixed32', 'float', 'double']
    for (let subset = 0; subset < 2 ** names.length; subset++) {
      const given = names.filter((_, bit) => subset & (1 << bit)).map((name) => [name, name === 'double' ? 0.5 : 7])
      codec.encode({ at: undefined, ...Object.fromEntries(given), ...blank, ...Object.fromEntries(given) })
    }
    expect(outcomeOf(() => codec.encode({ ...blank, int33: 7 }))).toBe('refused at int33')
    expect(outcomeOf(() => codec.encode({ ...blank, int32: 0.5 }))).toBe('refused at int32')
  })

  test('the key __proto__ is kept or refused', async () => {
    const codec = await codecOf(options)
    const value = whole({ byName: JSON.parse('{"__proto__":1}') })
    if (outcomeOf(() => codec.encode(value)) === 'refused at byName.__proto__') return
    expect(Object.entries(Object(await codec.decode(codec.encode(value))).byName)).toEqual([['__proto__', 1]])
  })
})

test('values of a known shape are not decoded', async () => {
  const decode = vi.fn((bytes: Uint8Array) => reflected.decode(bytes))
  const codec = await codecOf({ protobuf: { encode: (value: object) => reflected.encode(value), decode }, messageName })
  const write = (n: number) => codec.encode({ string: `a${n}`, children: [{ text: `b${n}`, int64: 1_000 * n }] })
  for (const n of [1, 2]) write(n)
  decode.mockClear()
  for (const n of [3, 4]) write(n)
  expect(decode).not.toHaveBeenCalled()
})

test('a fraction that an integer field cuts as a float would lets no other fraction through', async () => {
  const protobuf = { encode: (value: object) => reflected.encode(value), decode: reflected.decode.bind(reflected) }
  const codec = await codecOf({ protobuf, messageName })
  for (const int32 of [30_000_000.5, 1e-50]) outcomeOf(() => codec.encode({ int32 }))
  expect(outcomeOf(() => codec.encode({ int32: 1.5 }))).toBe('refused at int32')
})

test('a getter that protobufjs passes over is refused', async () => {
  class Account {
    get int32(): number {
      return 7
    }
  }
  const codec = await codecOf({ protobuf: reflected })
  expect(outcomeOf(() => codec.encode(new Account()))).toBe('refused at int32')
})

test('a message of another copy of the type is accepted', async () => {
  const json = { int64: '-7', at: '1970-01-01T00:00:07Z', children: [{ text: 'a' }], byLong: { '-5': 'b' }, struct }
  const bytes = toBinary(AllSchema, fromJson(AllSchema, json))
  const copies = [protobuf.loadSync(file).lookupType(messageName), limits.All]
  for (const type of [reflected, limits.All]) {
    const codec = await codecOf({ protobuf: type })
    for (const copy of copies) expect(outcomeOf(() => codec.encode(copy.decode(bytes)))).toEqual(json)
  }
})

test('functions of the user may convert a value in one direction, or only write', async () => {
  const json = { int64: '-7', colour: 'GREEN', bytes: 'AP8=', at: '1970-01-01T00:00:00Z', duration: '7s', struct }
  const encode = (value: JsonValue) => toBinary(AllSchema, fromJson(AllSchema, value))
  const decoders = [
    (bytes: Uint8Array) => fromBinary(AllSchema, bytes),
    (bytes: Uint8Array) => toJson(AllSchema, fromBinary(AllSchema, bytes)),
    () => expect.unreachable(),
  ]
  for (const decode of decoders) {
    const codec = await codecOf({ protobuf: { encode, decode }, messageName })
    expect(outcomeOf(() => codec.encode(json))).toEqual(json)
    expect(outcomeOf(() => codec.encode({ int32: 0, colour: 'RED', names: [], string: '' }))).toEqual({})
  }
})

test('the `decode` of the user may give another form than `encode` takes', async () => {
  const json = { bytes: 'AP8=', at: '1970-01-01T00:00:07Z', duration: '7s', value: 1, list: [1] }
  const bytes = toBinary(AllSchema, fromJson(AllSchema, json))
  const toJsonOfBuf = await codecOf({
    messageName,
    protobuf: {
      encode: (value: All) => toBinary(AllSchema, value),
      decode: (body) => toJson(AllSchema, fromBinary(AllSchema, body)),
    },
  })
  expect(outcomeOf(() => toJsonOfBuf.encode(fromBinary(AllSchema, bytes)))).toEqual(json)
  const toObject = await codecOf({
    messageName,
    protobuf: {
      encode: (value: object) => reflected.encode(value),
      decode: (body) => reflected.toObject(reflected.decode(body), { bytes: String, longs: String, enums: String }),
    },
  })
  expect(outcomeOf(() => toObject.encode(reflected.decode(bytes)))).toEqual(json)
  expect(outcomeOf(() => toObject.encode({ uint64: -1 }))).toBe('refused at uint64')
})

test('a message is not taken for a map where `encode` does not take what `decode` gives', async () => {
  const codec = await codecOf({
    messageName,
    protobuf: {
      encode: (value: object) => ('bool' in value ? expect.unreachable() : reflected.encode(value)),
      decode: (body) => ({ ...reflected.toObject(reflected.decode(body)), bool: false }),
    },
  })
  const names = ['int32', 'uint32', 'sint32', 'fixed32', 'sfixed32', 'float', 'double']
  for (let subset = 0; subset < 2 ** names.length; subset++) {
    codec.encode(Object.fromEntries(names.filter((_, bit) => subset & (1 << bit)).map((name) => [name, 7])))
  }
  expect(outcomeOf(() => codec.encode({ int33: 7 }))).toBe('refused at int33')
})

test("an unknown field is told from one that the user's `decode` leaves out or spells differently", async () => {
  const codec = await codecOf({
    messageName,
    protobuf: {
      encode: (value: JsonValue) => toBinary(AllSchema, fromJson(AllSchema, value, { ignoreUnknownFields: true })),
      decode: (body) => toJson(AllSchema, fromBinary(AllSchema, body)),
    },
  })
  expect(outcomeOf(() => codec.encode({ by_name: { a: 1 }, bool: false, at: null }))).toEqual({ byName: { a: 1 } })
  expect(outcomeOf(() => codec.encode({ children: [{ bool: false, boll: false }] }))).toBe('refused at children.0.boll')
})

test('an unknown field is refused in a value of a map', async () => {
  const schema = 'syntax = "proto3"; message M { map<string, M> parts = 1; optional int32 n = 2; }'
  const stub = await StubRegistry.start()
  registerProto(stub, 'm', schema)
  const type = protobuf.parse(schema).root.lookupType('M')
  const codec = await stub.client().codec<object>('m', { protobuf: type })
  codec.encode({ parts: { a: type.toObject(type.create({ n: 0 }), { oneofs: true }) } })
  expect(() => codec.encode({ parts: { a: { m: 0 } } })).toThrow(/parts.a.m is not a field .* unknownFields: 'drop'/)
})

test("an unknown field is refused beside another message's default of that name", async () => {
  const schema = 'syntax = "proto3"; message M { A a = 1; M b = 2; } message A { int32 x = 1; repeated int32 y = 2; }'
  const stub = await StubRegistry.start()
  registerProto(stub, 'm', schema)
  const type = protobuf.parse(schema).root.lookupType('M')
  const codec = await stub.client().codec<object>('m', {
    messageName: 'M',
    protobuf: {
      encode: (value) => type.encode(type.fromObject(value)).finish(),
      decode: (body) => type.toObject(type.decode(body)),
    },
  })
  expect(outcomeOf(() => codec.encode({ a: { x: null }, b: { x: 5 } }))).toBe('refused at b.x')
  expect(outcomeOf(() => codec.encode({ a: { y: [] }, b: { y: [5] } }))).toBe('refused at b.y')
})

test('a sound record whose integer ts-proto cannot hold is not to be skipped', async () => {
  const bytes = (await codecOf(ofBuf(AllSchema))).encode({ int64: 2n ** 60n })
  const decoded = (await codecOf({ protobuf: tsProto.All, messageName })).decode(bytes)
  await expect(decoded).rejects.toMatchObject({ code: 'SCHEMA', incompatible: true })
})
