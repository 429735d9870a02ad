/** JSON Schema: the keywords `unevaluated*`, references between subjects, and large integers. */
import { readFileSync } from 'node:fs'
import { beforeEach, describe, expect, test } from 'vitest'
import type { RegistryCodec, SchemaRegistryOptions } from '../../src/schema-registry/index.js'
import { compileJson } from '../../src/schema-registry/json/compile.js'
import { projectPath } from '../support/project-root.js'
import { framed } from './orders.js'
import { StubRegistry } from './stub.js'

let stub: StubRegistry
beforeEach(async () => {
  stub = await StubRegistry.start()
})

const $schema = 'https://json-schema.org/draft/2020-12/schema'
const draft7 = 'http://json-schema.org/draft-07/schema#'
const refusal = (path: string, more: object = {}): unknown => expect.objectContaining({ code: 'SCHEMA', path, ...more })

/** `references` gives the subject for each name, with `@2` for its second version. */
function register(subject: string, schema: unknown, references: Record<string, string> = {}): void {
  const list = Object.entries(references).map(([name, target]) => {
    const [referred, version = 1] = target.split('@')
    return { name, subject: referred, version: Number(version) }
  })
  stub.register(subject, schema, 'JSON', list)
}

function codecOf(
  schema: unknown,
  references?: Record<string, string>,
  options?: Partial<SchemaRegistryOptions>,
): Promise<RegistryCodec<unknown>> {
  register('s', schema, references)
  return stub.client(options).codec('s')
}

test.each(['constructor', 'toString', 'valueOf'])('a value has the property %s only if it says so', async (name) => {
  const properties = { [name]: { type: 'string' } }
  const codec = await codecOf({ properties: { optional: { properties }, needed: { required: [name] } } })
  for (const value of [{ optional: {} }, { optional: { [name]: 'a' }, needed: { [name]: 1 } }]) {
    expect(JSON.stringify(await codec.decode(codec.encode(value)))).toBe(JSON.stringify(value))
  }
  expect(() => codec.encode({ optional: { [name]: 1 } })).toThrow(refusal(`optional.${name}`))
  expect(() => codec.encode({ needed: {} })).toThrow(refusal(`needed.${name}`))
})

describe('unevaluatedProperties and unevaluatedItems', () => {
  interface Group {
    readonly description: string
    readonly schema: unknown
    readonly tests: readonly { readonly description: string; readonly data: unknown; readonly valid: boolean }[]
  }

  // Unchanged files of json-schema-org/JSON-Schema-Test-Suite, at commit 44401e0c.
  test.each([
    'draft2019-09/unevaluatedItems',
    'draft2019-09/unevaluatedProperties',
    'draft2020-12/unevaluatedItems',
    'draft2020-12/unevaluatedProperties',
  ])('follow %s of the official test suite', async (name) => {
    const path = projectPath('test', 'schema-registry', 'json-schema-test-suite', `${name}.json`)
    const groups: readonly Group[] = JSON.parse(readFileSync(path, 'utf8'))
    expect(groups.length).toBeGreaterThan(20)
    for (const group of groups) {
      const file = { text: JSON.stringify(group.schema), references: new Map() }
      const { read, write } = await compileJson(file, [file], {})
      for (const { description, data, valid } of group.tests) {
        expect.soft(write(data) === undefined, `${group.description}: ${description}`).toBe(valid)
        if (valid) expect.soft(read(data), `${group.description}: ${description}`).toBeUndefined()
      }
    }
  })

  const closed = { allOf: [{ properties: { zip: { type: 'string', format: 'email' } } }], unevaluatedProperties: false }

  test.each([{ $schema }, {}])('refuse a misspelt field with %j, and an old record with it is read', async (draft) => {
    const codec = await codecOf({ ...draft, properties: { 'a/é': { items: closed } } })
    codec.encode({ 'a/é': [{ zip: 'no email', other: undefined }] })
    expect(() => codec.encode({ 'a/é': [{}, { 'z/p': '1' }] })).toThrow(refusal('a/é.1.z/p'))
    expect(() => codec.encode({ 'a/é': [{ zip: 1 }] })).toThrow(/a\/é.0.zip \w+ be string/)
    expect(await codec.decode(framed(1, '{"a/é":[{"zap":1}]}'))).toEqual({ 'a/é': [{ zap: 1 }] })
  })

  test('name the item that is too many', async () => {
    const codec = await codecOf({ $schema, prefixItems: [true], unevaluatedItems: false })
    expect(() => codec.encode([1, 2])).toThrow(refusal('1'))
  })

  test('tell the branches of a oneOf apart', async () => {
    const branch = (name: string): object => ({ properties: { [name]: true }, unevaluatedProperties: false })
    const codec = await codecOf({ $schema, oneOf: [branch('card'), branch('iban')] })
    expect(await codec.decode(codec.encode({ iban: 1 }))).toEqual({ iban: 1 })
    expect(() => codec.encode({ ibn: 1 })).toThrow(refusal('ibn'))
  })

  test('mean nothing in draft 07', async () => {
    expect((await codecOf({ ...closed, $schema: draft7 })).encode({ zap: 1 })).toEqual(framed(1, '{"zap":1}'))
  })

  test('see the fields of a reference in an older draft', async () => {
    const pair = { items: [{ pattern: '^\\d\\-$' }], additionalItems: false }
    const base = { $schema: draft7, properties: { pair, a: true, b: true }, dependencies: { a: ['b'] } }
    register('base', base)
    const codec = await codecOf({ $schema, $ref: 'base.json', unevaluatedProperties: false }, { 'base.json': 'base' })
    codec.encode({ pair: ['1-'], a: 1, b: 1 })
    expect(() => codec.encode({ pair: ['1-', 2] })).toThrow(refusal('pair'))
    expect(() => codec.encode({ a: 1 })).toThrow(refusal('b'))
    expect(() => codec.encode({ pairs: [] })).toThrow(refusal('pairs'))
  })

  test("hold in a reference, and beside the user's formats and schemas", async () => {
    register('closed', { $schema, ...closed })
    const json = { formats: { email: /@/ }, schemas: [{ $id: 'own', type: 'number' }] }
    const properties = { a: { $ref: 'closed.json' }, b: { $ref: 'own' } }
    const codec = await codecOf({ $schema: draft7, properties }, { 'closed.json': 'closed' }, { json })
    codec.encode({ a: { zip: '@' }, b: 1 })
    expect(() => codec.encode({ a: { zap: '@' } })).toThrow(refusal('a.zap'))
    expect(() => codec.encode({ a: { zip: '1' } })).toThrow(refusal('a.zip'))
    expect(() => codec.encode({ b: '1' })).toThrow(refusal('b'))
  })
})

const idStyles: [string, (path: string) => object][] = [
  ['no ids', () => ({})],
  ['absolute ids', (path) => ({ $id: `https://example.com/schemas/${path}` })],
  ['relative ids', (path) => ({ $id: path })],
  ['file names as ids', (path) => ({ $id: path.split('/').at(-1) })],
  ['URNs', (path) => ({ $id: `urn:shop:${path.replace('/', ':')}` })],
  ['one id for all', () => ({ $id: 'http://example.com/root.json#' })],
]

describe.each(idStyles)('references with %s', (_, idOf) => {
  const refs = (targets: Record<string, string>): object => ({
    properties: Object.fromEntries(Object.entries(targets).map(([name, $ref]) => [name, { $ref }])),
  })

  test.each([{}, { $schema, unevaluatedProperties: false }])('form a diamond, with %j', async (more) => {
    register('money', { ...idOf('common/money.json'), $ref: '#/definitions/n', definitions: { n: { type: 'number' } } })
    register('line', { ...idOf('common/line.json'), ...refs({ price: 'money.json' }) }, { 'money.json': 'money' })
    const order = refs({ total: 'common/money.json', line: 'common/line.json', n: 'common/money.json#/definitions/n' })
    const references = { 'common/money.json': 'money', 'common/line.json': 'line' }
    const codec = await codecOf({ ...idOf('order.json'), ...order, ...more }, references)
    const value = { total: 1, line: { price: 1 }, n: 1 }
    expect(await codec.decode(codec.encode(value))).toEqual(value)
    expect(() => codec.encode({ total: '1' })).toThrow(refusal('total'))
    expect(() => codec.encode({ n: '1' })).toThrow(refusal('n'))
    expect(() => codec.encode({ line: { price: '1' } })).toThrow(refusal('line.price'))
  })

  test.each([
    ['two folders', 'b/id.json', 'b-id', 'b-id'],
    ['two versions', 'a/id.json', 'a-id', 'a-id@2'],
  ])('keep equal names of %s apart', async (_, path, subject, target) => {
    register('a-id', { ...idOf('a/id.json'), type: 'string' })
    register(subject, { ...idOf(path), type: 'integer' })
    register('a', { ...idOf('a/user.json'), ...refs({ id: 'id.json' }) }, { 'id.json': 'a-id' })
    register('b', { ...idOf('b/item.json'), ...refs({ id: 'id.json' }) }, { 'id.json': target })
    const order = { ...idOf('order.json'), ...refs({ user: 'a/user.json', item: 'b/item.json' }) }
    const codec = await codecOf(order, { 'a/user.json': 'a', 'b/item.json': 'b' })
    const value = { user: { id: 'u' }, item: { id: 1 } }
    expect(await codec.decode(codec.encode(value))).toEqual(value)
    expect(() => codec.encode({ user: { id: 1 } })).toThrow(refusal('user.id'))
    expect(() => codec.encode({ item: { id: 'u' } })).toThrow(refusal('item.id'))
  })

  test.each(['money.json', './money.json', '../common/money.json', 'common/money.json'])(
    'find %s if only the root declares it',
    async (address) => {
      register('money', { ...idOf('common/money.json'), type: 'number' })
      register('line', { ...idOf('common/line.json'), ...refs({ price: address }) })
      const references = { 'common/line.json': 'line', 'common/money.json': 'money' }
      const codec = await codecOf({ ...idOf('order.json'), ...refs({ line: 'common/line.json' }) }, references)
      codec.encode({ line: { price: 1 } })
      expect(() => codec.encode({ line: { price: '1' } })).toThrow(refusal('line.price'))
    },
  )
})

test.each([{}, { unevaluatedProperties: false }])('an embedded schema has its own base, with %j', async (more) => {
  register('money', { type: 'number' })
  const line = { $id: 'common/line.json', $ref: 'money.json' }
  const note = { $id: 'note.json', $ref: '#/$defs/text', $defs: { text: { type: 'string' } } }
  const schema = { $schema, properties: { line, note, again: { $ref: 'note.json' } }, ...more }
  const codec = await codecOf(schema, { 'common/money.json': 'money' })
  codec.encode({ line: 1, note: 'a', again: 'b' })
  expect(() => codec.encode({ line: '1' })).toThrow(refusal('line'))
  expect(() => codec.encode({ again: 1 })).toThrow(refusal('again'))
})

test('a reference that could mean two schemas is refused', async () => {
  for (const type of ['string', 'number']) {
    register(`${type}-id`, { type })
    register(type, { $ref: 'id.json' }, { 'id.json': `${type}-id` })
  }
  const codec = codecOf({ $ref: 'id.json' }, { 'a/x.json': 'string', 'b/x.json': 'number' })
  await expect(codec).rejects.toMatchObject({ code: 'UNSUPPORTED', message: expect.stringContaining('id.json fits') })
})

describe('an integer beyond 2^53', () => {
  const [id, next] = ['1234567890123456789', '1234567890123456790']
  const incompatible = { incompatible: true, message: expect.stringContaining('jsonBigInts: true') }

  test.each([
    [{}, id, ''],
    [{}, `{"id":${id}}`, 'id'],
    [{}, `{"a":[1,{"__proto__": -${id}}]}`, 'a.1.__proto__'],
    [{}, `[${'9'.repeat(400)}]`, '0'],
    [{ uniqueItems: true }, `[${id},${next}]`, '0'],
    [{ exclusiveMaximum: 2 ** 63 }, '9223372036854775807', ''],
  ])('stops the reader of %j at %s', async (schema, text, path) => {
    const codec = await codecOf(schema)
    await expect(codec.decode(framed(1, text))).rejects.toEqual(refusal(path, incompatible))
    await expect(stub.client().decode(framed(1, text))).rejects.toEqual(refusal(path, incompatible))
  })

  test('is read if a codec wrote it from a number', async () => {
    const codec = await codecOf({})
    const value = [2 ** 53, 2 ** 60, -1e20, 1e300, id]
    expect(await codec.decode(codec.encode(value))).toEqual(value)
  })

  test('neither makes a valid record skippable, nor hides a bad one', async () => {
    register('s', { required: ['id'] })
    const codec = await codecOf({ required: ['name'] })
    await expect(codec.decode(framed(1, `{"id":${id}}`))).rejects.toMatchObject({ incompatible: true })
    await expect(codec.decode(framed(1, `{"other":${id}}`))).rejects.not.toHaveProperty('incompatible')
    const unique = await codecOf({ uniqueItems: true }, {}, { jsonBigInts: true })
    await expect(unique.decode(framed(3, `[${id},${next}]`))).rejects.toMatchObject({ incompatible: true })
    await expect(unique.decode(framed(3, '[1,1]'))).rejects.not.toHaveProperty('incompatible')
  })

  test('as a bigint needs the option', async () => {
    const codec = await codecOf({})
    expect(() => codec.encode({ a: [BigInt(id)] })).toThrow(refusal('a.0', { message: incompatible.message }))
  })
})
