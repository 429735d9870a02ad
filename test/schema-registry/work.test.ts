/** How often the codecs copy, parse and search a value, and that the short ways give what the long ones do. */
import avsc from 'avsc'
import fc from 'fast-check'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import * as largeIntegers from '../../src/base/large-integers.js'
import type { Avsc } from '../../src/schema-registry/avro/avsc.js'
import { compileAvro } from '../../src/schema-registry/avro/compile.js'
import { respellerOf } from '../../src/schema-registry/avro/respelling.js'
import type { SchemaRegistryOptions } from '../../src/schema-registry/index.js'
import { asParsed, notPlain } from '../../src/schema-registry/json/plain.js'
import { avroRecord, framed } from './orders.js'
import { StubRegistry } from './stub.js'

async function codecOf(schema: unknown, type?: string, options: Partial<SchemaRegistryOptions> = {}) {
  const stub = await StubRegistry.start()
  stub.register('s', schema, type)
  return stub.client(options).codec('s')
}

describe('Avro', () => {
  const lines = { type: 'array', items: avroRecord('Line', { count: 'int', note: ['null', 'string'] }) }

  function inAvscSpelling(schema: object, value: object): Record<string, unknown> {
    const { type, names } = compileAvro(avsc.Type as unknown as Avsc, schema)
    return Object(respellerOf(type, names.original, (name) => name)(value))
  }

  test('an escaped namespace copies nothing', () => {
    const value = { lines: [{ count: 1, note: null }] }
    expect(inAvscSpelling(avroRecord('my-db.Order', { lines }), value)).toBe(value)
  })

  test('an escaped field copies only the records around it', () => {
    const value = { 'order-id': 1, lines: [{ count: 1, note: null }] }
    const copy = inAvscSpelling(avroRecord('Order', { 'order-id': 'int', lines }), value)
    expect(copy.order_x2d_id).toBe(1)
    expect(copy.lines).toBe(value.lines)
  })

  test('escaped fields, symbols and branches come back, also in maps and in a record that contains itself', async () => {
    const states = { type: 'map', values: { type: 'enum', name: 'State', symbols: ['PAID', 'NOT-PAID'] } }
    const fields = { 'by-id': states, 'next-one': ['null', 'my-db.Node', avroRecord('End', {})] }
    const codec = await codecOf(avroRecord('my-db.Node', fields))
    const node = (next: object | null) => ({ 'by-id': { 'a-b': 'NOT-PAID', ['__proto__']: 'PAID' }, 'next-one': next })
    const value = node({ 'my-db.Node': node({ 'my-db.Node': node({ 'my-db.End': {} }) }) })
    expect(JSON.stringify(await codec.decode(codec.encode(value)))).toBe(JSON.stringify(value))
    expect(() => codec.encode(node({ 'my-db.Node': { ...node(null), 'by-name': 1 } }))).toThrow(
      'next-one.my-db.Node.by-name is not a field of my-db.Node',
    )
    expect(() => codec.encode({ by_id: {}, 'next-one': null })).toThrow('(did you mean by-id?)')
    expect(() => codec.encode({ 'by-id': new Map([['a', 'PAID']]), 'next-one': null })).toThrow('by-id is a Map')
  })

  test.each(['"]; throw 1; //', '\\', '\u2028', '*/', '__proto__'])(
    'the field name %j is only a name',
    async (name) => {
      const codec = await codecOf(avroRecord('O', { [name]: 'string' }))
      expect(Object.entries(Object(await codec.decode(codec.encode({ [name]: 'a' }))))).toEqual([[name, 'a']])
      expect(() => codec.encode({ [name]: '\ud800' })).toThrow(`${name} has a lone surrogate`)
      expect(() => codec.encode({})).toThrow(`${name} is missing`)
    },
  )
})

describe('JSON Schema', () => {
  function spyOn<Owner extends object>(owner: Owner, name: keyof Owner) {
    const spy = vi.spyOn(Object(owner), String(name))
    onTestFinished(() => spy.mockRestore())
    return spy
  }

  class Line {
    readonly count = 1
    readonly note: string | undefined = undefined
  }

  test.each([false, true])(
    'encode makes the text once and never parses it, with jsonBigInts: %s',
    async (jsonBigInts) => {
      const codec = await codecOf({ type: 'object' }, 'JSON', { jsonBigInts })
      const [stringify, parse] = [spyOn(JSON, 'stringify'), spyOn(JSON, 'parse')]
      const bytes = codec.encode({ a: null, b: {}, c: undefined, at: new Date(0), lines: [new Line()] })
      expect([stringify.mock.calls.length, parse.mock.calls.length]).toEqual([1, 0])
      expect(bytes.toString('utf8', 5)).toBe('{"a":null,"b":{},"at":"1970-01-01T00:00:00.000Z","lines":[{"count":1}]}')
    },
  )

  test('decode searches the text only if a number is beyond 2^53', async () => {
    const codec = await codecOf({}, 'JSON', { jsonBigInts: true })
    const search = spyOn(largeIntegers, 'mapLargeIntegers')
    const value = { at: [1_790_000_000_000_000, -Number.MAX_SAFE_INTEGER], id: 'o-12345678901234567890' }
    expect(await codec.decode(codec.encode(value))).toEqual(value)
    expect(search).toHaveBeenCalledTimes(0)
    expect(await codec.decode(framed(1, Buffer.from('{"a":[-9007199254740992]}')))).toEqual({ a: [-(2n ** 53n)] })
    expect(search).toHaveBeenCalledTimes(1)
  })

  test('a bigint is told from texts that look like its marker', async () => {
    const codec = await codecOf({}, 'JSON', { jsonBigInts: true })
    const value = { 'bigint:1': 'bigint:2', quoted: '"bigint:3', longer: 'bigint:bigint:4', id: 2n ** 60n }
    expect(await codec.decode(codec.encode(value))).toEqual(value)
  })

  test('a large integer is found at any depth', async () => {
    const codec = await codecOf({}, 'JSON')
    const text = `${'['.repeat(200)}9007199254740993${']'.repeat(200)}`
    await expect(codec.decode(framed(1, Buffer.from(text)))).rejects.toMatchObject({ incompatible: true })
  })

  test('the validator sees what a reader will parse', () => {
    const kinds = {
      withDate: true,
      withMap: true,
      withBoxedValues: true,
      withNullPrototype: true,
      withSparseArray: true,
    }
    fc.assert(
      fc.property(fc.anything({ ...kinds, withTypedArray: true, maxKeys: 3 }), (value) => {
        const parsed = asParsed(value, ['a', 'b'])
        if (parsed === notPlain) return
        const text = JSON.stringify(value)
        expect(JSON.stringify(parsed)).toBe(text)
        expect(withoutMinusZero(parsed)).toStrictEqual(JSON.parse(text))
      }),
      { numRuns: 2_000 },
    )
  })

  function withoutMinusZero(value: unknown): unknown {
    if (typeof value !== 'object' || value === null) return value === 0 ? 0 : value
    for (const [key, part] of Object.entries(value)) Reflect.set(value, key, withoutMinusZero(part))
    return value
  }

  test.each([0, 300])('a required field that is not written is missing, beside %i others', async (length) => {
    const codec = await codecOf({ type: 'object', required: ['id'] }, 'JSON')
    const others = () => Object.fromEntries(Array.from({ length }, (_, index) => [`key${index}`, index]))
    const hidden = Object.defineProperty(others(), 'id', { value: 1 })
    const inherited = Object.setPrototypeOf(others(), { id: 1 })
    for (const value of [hidden, inherited, { ...others(), id: undefined }, { ...others(), id: () => 1 }]) {
      expect(() => codec.encode(value)).toThrow('id is missing')
    }
  })

  test("a validator that fills in defaults does not change the caller's value", async () => {
    const codec = await codecOf({ properties: { a: { default: 1 } } }, 'JSON', { json: { useDefaults: true } })
    const value = {}
    expect([codec.encode(value).toString('utf8', 5), value]).toEqual(['{}', {}])
  })
})
