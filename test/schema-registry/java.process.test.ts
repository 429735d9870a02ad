/** Java judges: whatever it reads, a codec reads with the same value, and what it refuses, a codec refuses. */
import avsc from 'avsc'
import fc from 'fast-check'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { isCoordinationError } from '../../src/index.js'
import { javaScriptPattern } from '../../src/schema-registry/json/patterns.js'
import { describeUnless } from '../support/describe-unless.js'
import { rounds, tell } from '../support/form.js'
import { everyLongAsBigInt } from './bigint.js'
import { type Judge, missingJudge, startJudge } from './judge/judge.js'
import { evolvedPair } from './judge/pairs.js'
import { framed } from './orders.js'
import { StubRegistry } from './stub.js'

/** `value` has one element, and `hex` is that value as the reader's schema writes it. */
interface Reading {
  readonly value?: readonly unknown[]
  readonly hex?: string
  readonly refusal?: string
}

const firstSeed = Number(process.env.SEED ?? 1) * 100_000

/** In the notation of `Judge.shown`. */
function shown(value: unknown): unknown {
  if (typeof value === 'bigint') return `${value}n`
  if (Buffer.isBuffer(value)) return `0x${value.toString('hex')}`
  if (Array.isArray(value)) return value.map(shown)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, shown(item)]))
}

/** A writer's defaults play no part in reading. But Java checks them against the reader's aliases, and then fails. */
function withoutDefaults(schema: unknown): unknown {
  return JSON.parse(JSON.stringify(schema, (key, value: unknown) => (key === 'default' ? undefined : value)))
}

function refused(error: unknown): 'refused' {
  if (isCoordinationError(error, 'SCHEMA')) return 'refused'
  throw error
}

function plainAvsc(schema: unknown): avsc.Type | undefined {
  try {
    return avsc.Type.forSchema(schema as avsc.Schema, everyLongAsBigInt())
  } catch {
    return undefined
  }
}

describeUnless(missingJudge, 'Java', () => {
  let judge: Judge
  beforeAll(async () => {
    judge = await startJudge()
  })
  afterAll(() => judge.stop())

  test(`reads and refuses the same Avro values, from seed ${firstSeed}`, async () => {
    const stub = await StubRegistry.start()
    const wrapped = stub.client({ avro: { ...everyLongAsBigInt(), wrapUnions: true }, avroBytes: 'prefixed' })
    const usual = stub.client({ avro: everyLongAsBigInt(), avroBytes: 'prefixed' })
    const counts = { read: 0, refused: 0, shapes: 0 }
    for (let index = 0; index < rounds(250, 3_000); index++) {
      const seed = firstSeed + index
      const { writer, reader } = evolvedPair(seed)
      stub.register(`${seed}`, writer)
      stub.register(`${seed}`, reader)
      const [codec, usualCodec] = await Promise.all([wrapped.codec(`${seed}`), usual.codec(`${seed}`)])
      const plain = plainAvsc(reader)
      const samples = await judge.ask<{ hex: string; own: Reading; evolved: Reading }[]>({
        task: 'evolve',
        seed,
        writer: withoutDefaults(writer),
        reader,
      })
      for (const { hex, own, evolved } of samples) {
        const story = JSON.stringify({ seed, refusal: own.refusal, writer, reader, hex, evolved })
        const bytes = framed(codec.schemaId - 1, Buffer.from(hex, 'hex'))
        // Java's parser crashes on some recursive schemas, even with bytes that Java wrote. That is no verdict.
        if (!own.refusal?.includes('NullPointerException'))
          expect([shown(await wrapped.decode(bytes))], story).toEqual(own.value)
        const value = await codec.decode(bytes).then((read) => [read], refused)
        expect(shown(value), story).toEqual(evolved.value ?? 'refused')
        counts[value === 'refused' ? 'refused' : 'read']++
        if (value === 'refused') continue
        const usualValue = await usualCodec.decode(bytes)
        const written = usualCodec.encode(usualValue).subarray(5)
        expect(codec.encode(value[0]).subarray(5), story).toEqual(written)
        const readBack = await judge.ask<Reading>({ task: 'read', schema: reader, hex: written.toString('hex') })
        expect(readBack.value, story).toEqual(evolved.value)
        if (plain === undefined) continue
        expect(usualValue, story).toEqual(plain.fromBuffer(Buffer.from(evolved.hex ?? '', 'hex')))
        counts.shapes++
      }
    }
    tell(`values read, refused, and compared with avsc's shape: ${Object.values(counts).join(', ')}`)
    expect(Math.min(...Object.values(counts))).toBeGreaterThan(100)
  })

  /** Gives how many texts were accepted. */
  async function compare(stub: StubRegistry, schema: object, texts: readonly string[]): Promise<number> {
    stub.register('json', schema, 'JSON')
    const codec = await stub.client().codec('json')
    const verdicts = await judge.ask<boolean[]>({ task: 'validate', schema, texts })
    const accepted: string[] = []
    for (const text of texts) {
      if ((await codec.decode(framed(codec.schemaId, text)).catch(refused)) !== 'refused') accepted.push(text)
    }
    expect.soft(accepted, JSON.stringify(schema)).toEqual(texts.filter((_, at) => verdicts[at]))
    return accepted.length
  }

  test('accepts the same JSON in each draft', async () => {
    const stub = await StubRegistry.start()
    const old = (draft: number): string => `http://json-schema.org/draft-0${draft}/schema#`
    const modern = (draft: string): string => `https://json-schema.org/draft/${draft}/schema`
    const beside = {
      definitions: { n: { type: 'number' } },
      properties: { a: { $ref: '#/definitions/n', maximum: 1 } },
    }
    const schemas = [
      { $schema: old(4), id: 'http://example.com/a', properties: { id: { id: '/id', type: 'string' } } },
      { $schema: old(4), definitions: { n: { id: '#n', type: 'number' } }, properties: { a: { $ref: '#n' } } },
      { $schema: old(4), minimum: 1, exclusiveMinimum: true, maximum: 2, exclusiveMaximum: false },
      { $schema: old(6), id: 'a', exclusiveMinimum: 1, items: [{ type: 'number' }], additionalItems: false },
      { enum: [{ id: 'x' }, 1], nullable: true },
      ...[old(4), old(6), old(7), modern('2019-09'), modern('2020-12')].map(($schema) => ({ $schema, ...beside })),
      { $schema: modern('2020-12'), prefixItems: [{ type: 'number' }, { type: 'string' }], items: false },
      { $schema: modern('2020-12'), prefixItems: [{ type: 'number' }], items: { type: 'string' } },
      { $schema: modern('2020-12'), type: 'array', contains: { type: 'null' }, minContains: 0 },
      { $schema: modern('2020-12'), $defs: { n: { $anchor: 'n', type: 'number' } }, items: { $ref: '#n' } },
      { $schema: modern('2019-09'), dependentRequired: { a: ['id'] } },
      { $schema: modern('2019-09'), not: { dependentSchemas: { a: { required: ['id'] } } } },
      { patternProperties: { '^\\p{Lower}\\-?$': { type: 'string' } } },
      ...[0.01, 0.1, 0.25, 3, 1e-7].map((multipleOf) => ({ multipleOf })),
    ]
    const numbers = fc.sample(fc.integer({ min: -3_000, max: 3_000 }), 30).map((whole, at) => whole / 10 ** (at % 4))
    const values = [
      1,
      2,
      19.99,
      19.995,
      3e-7,
      3.5e-7,
      1e22,
      ...numbers,
      [],
      [1],
      [1, 'a'],
      [1, 2],
      ['a'],
      [1, 'a', 'b'],
    ]
    const objects = [{ a: 1 }, { a: 2 }, { a: 'x' }, { id: 'x' }, { id: 1, a: 1 }]
    const texts = [...values, ...objects].map((value) => JSON.stringify(value))
    for (const schema of schemas) {
      const accepted = await compare(stub, schema, texts)
      expect.soft(Math.min(accepted, texts.length - accepted), JSON.stringify(schema)).toBeGreaterThan(0)
    }
  })

  test('matches the same texts with generated patterns', async () => {
    const stub = await StubRegistry.start()
    const atoms = String.raw`a \- \_ \@ \: ] } \w \d [\w-.] [a\-z] [^\_a] [a-z&&[^b]] [a[0-9]] []a] \p{Alpha} \P{Digit}
      [\p{Punct}b] \pL \p{IsLatin} \Q.-\E \x{41} \h (?i:b) (?i:[a-b]) (a|\-) (?<n>b) . \0101`.split(/\s+/)
    const part = fc.tuple(fc.constantFrom(...atoms), fc.constantFrom('', '', '+', '*', '?', '{1,2}'))
    const parts = fc.uniqueArray(part, { minLength: 1, maxLength: 3, selector: ([atom]) => atom })
    const pattern = fc.tuple(fc.constantFrom('^', '\\A', '(?i)^', '(?s)^'), parts, fc.constantFrom('$', '\\z'))
    const letters = [...'aAbBz1-_@:.]} é']
    const pairs = fc.sample(fc.string({ unit: fc.constantFrom(...letters), minLength: 2, maxLength: 3 }), 40)
    const texts = ['', ...letters, ...pairs].map((text) => JSON.stringify(text))
    let accepted = 0
    for (const each of fc.sample(pattern, rounds(80, 1_000))) {
      const source = each.flat(2).join('')
      // A valid pattern of JavaScript keeps its meaning, in which é is a letter too.
      const isWider = source.includes('Alpha') && javaScriptPattern(source) === source
      accepted += await compare(
        stub,
        { pattern: source },
        isWider ? texts.filter((text) => !text.includes('é')) : texts,
      )
    }
    expect(accepted).toBeGreaterThan(100)
  })
})
