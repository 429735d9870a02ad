/** Protobuf codecs against Confluent's serializer and deserializer for Python, and against protoc. */
import fc from 'fast-check'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { describeUnless } from '../../support/describe-unless.js'
import { rounds } from '../../support/form.js'
import type { Judge } from '../judge/judge.js'
import { StubRegistry } from '../stub.js'
import { missingPython, startConfluent, type Written } from './judge.js'
import { libraries, line, money, orderJson, references, registerProto, v1, v2 } from './shop.js'

const topic = 'orders'
const subject = 'orders-value'
const raw = { encode: (_: object) => Buffer.alloc(0), decode: () => 'read' }

describeUnless(missingPython, "Confluent's serializer", () => {
  let judge: Judge
  beforeAll(async () => {
    judge = await startConfluent()
  }, 300_000)
  afterAll(() => judge.stop())

  const compiled = (text: string) => judge.ask<string>({ do: 'compile', text })

  test.each(libraries)('$library reads and writes both versions', async ({ ofOrder, ofLine, order }) => {
    const stub = await StubRegistry.start()
    registerProto(stub, 'money.proto', money, { serialized: await compiled(money) })
    for (const [index, text] of [v1, v2].entries()) {
      const guid = `00000000-0000-0000-0000-00000000000${index}`
      registerProto(stub, subject, text, { references, guid, serialized: await compiled(text) })
      for (const [name, options, value, json] of [
        ['shop.Order', ofOrder, order, orderJson],
        ['shop.Order.Line', ofLine, line, line],
      ] as const) {
        const task = { text, name, topic, url: stub.url }
        const latest = await stub.client().codec(subject, options)
        const hex = latest.encode(value).toString('hex')
        expect(await judge.ask({ ...task, do: 'read', hex })).toEqual({ name, value: json })

        const pinned = await stub.client().codec(subject, { ...options, version: 1 })
        const theirs = await judge.ask<Written>({ ...task, do: 'write', value: json })
        expect(hex).toBe(theirs.hex)
        expect(await pinned.decode(Buffer.from(theirs.hex, 'hex'))).toMatchObject(value)

        const apart = await judge.ask<Written>({ ...task, do: 'write', value: json, inHeader: true })
        const headers = { __value_schema_id: Buffer.from(apart.headers.__value_schema_id ?? '', 'hex') }
        const source = { topic, partition: 0, offset: 0, headers }
        expect(await pinned.decode(Buffer.from(apart.hex, 'hex'), source)).toMatchObject(value)
      }
    }
    const pinned = await stub.client().codec(subject, { ...ofOrder, version: 1 })
    const write = async (name: string, value: object) =>
      Buffer.from((await judge.ask<Written>({ do: 'write', text: v2, name, topic, url: stub.url, value })).hex, 'hex')
    expect(await pinned.decode(await write('shop.Order', { ...orderJson, note: 'new' }))).toMatchObject(order)
    // A refund has the indexes that an order had in the first version.
    await expect(pinned.decode(await write('shop.Refund', { id: 'r1' }))).rejects.toMatchObject({
      code: 'SCHEMA',
      incompatible: true,
      message: expect.stringContaining('is the message shop.Refund, wanted shop.Order'),
    })
  })

  const noise = [
    '// message No { \n',
    '/* } message No { \n " */',
    'enum E# { message# = 0; }',
    'optional string message# = # [default = "} message No { \\" // /*"];',
    "optional string s# = # [default = '{ \"'];",
    'oneof o# { string map# = # [(note) = { text: "}" inner < text: "{" > }]; }',
    'optional Note group# = # [(note) = { inner { text: "x" } }];',
    'reserved "message#";;',
  ]
  const generating = ['map < string , Note > m# = #;', 'optional group G# = # { optional int32 a = 1; }']
  const bodies = (parts: readonly string[], depth: number): fc.Arbitrary<string> => {
    const nested = depth === 0 ? [] : [bodies(parts, depth - 1).map((body) => `message/**/M#\n{${body}}`)]
    return fc.array(fc.oneof(fc.constantFrom(...parts), ...nested), { maxLength: 5 }).map((all) => all.join(' '))
  }
  const head = `syntax = "proto2"; import "google/protobuf/descriptor.proto"; package a . b;
    extend google.protobuf.FieldOptions { optional Note note = 50000; }
    service S { rpc message (Note) returns (Note) {} }
    message Note { optional string text = 1; optional Note inner = 2; }`

  test.each([
    ['text', noise],
    ['a descriptor', [...noise, ...generating]],
  ])('each message of a random schema has their indexes, registered as %s', async (form, parts) => {
    const stub = await StubRegistry.start()
    const seed = Number(process.env.SEED ?? 1)
    for (const body of fc.sample(bodies(parts, 2), { seed, numRuns: rounds(12, 200) })) {
      let count = 0
      const text = `${head} message Top { ${body.replaceAll('#', () => String(++count))} message Last {} }`
      const serialized = await compiled(text)
      registerProto(stub, subject, form === 'text' ? text : serialized, { serialized })
      for (const name of await judge.ask<string[]>({ do: 'names', text })) {
        const { hex } = await judge.ask<Written>({ do: 'write', text, name, topic, url: stub.url, value: {} })
        const codec = await stub.client().codec(subject, { protobuf: raw, messageName: name })
        expect(codec.encode({}).toString('hex'), `${name} in ${text}`).toBe(hex)
        expect(await codec.decode(Buffer.from(hex, 'hex'))).toBe('read')
      }
    }
  })

  test('a message behind a map is written as Java counts, and also read as Python counts', async () => {
    const stub = await StubRegistry.start()
    const text = 'syntax = "proto3"; message A { map<string, string> labels = 1; message B {} }'
    registerProto(stub, subject, text, { serialized: await compiled(text) })
    const codec = await stub.client().codec(subject, { protobuf: raw, messageName: 'A.B' })
    const { hex } = await judge.ask<Written>({ do: 'write', text, name: 'A.B', topic, url: stub.url, value: {} })
    expect([codec.encode({}).toString('hex'), hex]).toEqual(['0000000001040000', '0000000001040002'])
    expect(await codec.decode(Buffer.from(hex, 'hex'))).toBe('read')
  })
})
