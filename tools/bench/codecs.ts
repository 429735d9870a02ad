/**
 * The codecs of `mandate/schema-registry` beside `@kafkajs/confluent-schema-registry`, which has the same avsc, Ajv and
 * protobufjs. A sample is a ratio, because each row has its own value, and so its own baseline.
 */
import { deepStrictEqual } from 'node:assert'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { SchemaRegistry as Rival } from '@kafkajs/confluent-schema-registry'
import protobuf from 'protobufjs'
import type { Measure, OpenSubject, Subject } from './measure.js'

type Direction = 'encode' | 'decode'

interface Sample {
  readonly schemaType: 'AVRO' | 'JSON' | 'PROTOBUF'
  readonly schema: string
  readonly value: object
}

interface Row {
  readonly name: string
  readonly ours: Sample
  /** The package refuses names that Avro's specification forbids, so it gets the same value under valid ones. */
  readonly theirs?: Sample
}

const warmUpMs = 250
const sliceMs = 25
const slices = 4

/** `gap` joins the words of each field, symbol and branch. */
function orderOf(lines: number, gap = '_', more: (index: number) => object = () => ({})): object {
  return {
    [`order${gap}id`]: 'c0a80121-7ac0-4e1c-9d2f-5b1a6f3e8d47',
    customer: 'Ann Example',
    state: `NOT${gap}PAID`,
    lines: Array.from({ length: lines }, (_, index) => ({
      [`article${gap}name`]: `article number ${index}`,
      count: 1 + (index % 7),
      price: 0.25 + index,
      note: index % 3 === 0 ? 'as a gift' : null,
      ...more(index),
    })),
  }
}

function avro(lines: number, namespace: string, gap = '_', hasBranches = false): Sample {
  const record = (name: string, types: Record<string, unknown>): object => {
    return { type: 'record', name, namespace, fields: Object.entries(types).map(([name, type]) => ({ name, type })) }
  }
  const source = [record(`Own${gap}stock`, { shelf: 'int' }), record(`Other${gap}shop`, { shop: 'string' })]
  const line = record('Line', {
    [`article${gap}name`]: 'string',
    count: 'long',
    price: 'double',
    note: ['null', 'string'],
    ...(hasBranches && { source }),
  })
  const order = record('Order', {
    [`order${gap}id`]: 'string',
    customer: 'string',
    state: { type: 'enum', name: 'State', symbols: ['PAID', `NOT${gap}PAID`] },
    lines: { type: 'array', items: line },
  })
  const branch = (shelf: number): object =>
    hasBranches ? { source: { [`${namespace}.Own${gap}stock`]: { shelf } } } : {}
  return { schemaType: 'AVRO', schema: JSON.stringify(order), value: orderOf(lines, gap, branch) }
}

function json(lines: number, hasTimes = false): Sample {
  const text = { type: 'string' }
  const integer = { type: 'integer' }
  const line = { article_name: text, count: integer, price: { type: 'number' }, note: { type: ['string', 'null'] } }
  const items = { type: 'object', properties: { ...line, at: integer }, required: Object.keys(line) }
  const properties = { order_id: text, customer: text, state: text, lines: { type: 'array', items } }
  const schema = JSON.stringify({ type: 'object', properties, required: Object.keys(properties) })
  const time = (index: number): object => (hasTimes ? { at: 1_790_000_000_000_000 + index } : {})
  return { schemaType: 'JSON', schema, value: orderOf(lines, '_', time) }
}

function proto(lines: number): Sample {
  const schema = `syntax = "proto3"; package shop;
    message Order { string orderId = 1; string customer = 2; string state = 3; repeated Line lines = 4; }
    message Line { string articleName = 1; int32 count = 2; double price = 3; optional string note = 4; }`
  const text = JSON.stringify(orderOf(lines), (_, part) => part ?? undefined)
  const value = JSON.parse(text.replace(/_(\w)/g, (_, letter: string) => letter.toUpperCase()))
  return { schemaType: 'PROTOBUF', schema, value }
}

export const codecRows: readonly Row[] = [1, 500].flatMap((lines) =>
  [
    { name: 'Avro', ours: avro(lines, 'shop') },
    { name: 'Avro, the namespace my-db', ours: avro(lines, 'my-db'), theirs: avro(lines, 'my_db') },
    {
      name: 'Avro, hyphens in fields, symbols and branches',
      ours: avro(lines, 'my-db', '-', true),
      theirs: avro(lines, 'my_db', '_', true),
    },
    { name: 'JSON Schema', ours: json(lines) },
    { name: 'JSON Schema, times in microseconds', ours: json(lines, true) },
    { name: 'Protobuf', ours: proto(lines) },
  ].map((row) => ({ ...row, name: `${row.name}, ${lines === 1 ? '1 line' : `${lines} lines`}` })),
)

type Calls = Readonly<Record<Direction, () => unknown>>

/** Serves the schema until `connect` has fetched it, and checks that the value comes back. */
async function callsOf(
  { schemaType, schema, value }: Sample,
  connect: (
    url: string,
  ) => Promise<{ encode(value: object): Buffer | Promise<Buffer>; decode(bytes: Buffer): unknown }>,
): Promise<Calls> {
  const server = createServer((_, response) => {
    response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({ id: 1, schemaType, schema }))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  try {
    const codec = await connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
    const bytes = await codec.encode(value)
    deepStrictEqual(JSON.parse(JSON.stringify(await codec.decode(bytes))), value)
    return { encode: () => codec.encode(value), decode: () => codec.decode(bytes) }
  } finally {
    server.close().closeAllConnections()
  }
}

function ofRival(sample: Sample): Promise<Calls> {
  return callsOf(sample, async (host) => {
    const rival = new Rival({ host })
    return { encode: (value) => rival.encode(1, value), decode: (bytes) => rival.decode(bytes) }
  })
}

async function ofLibrary(library: string, sample: Sample): Promise<Calls> {
  const entry = pathToFileURL(join(library, 'dist', 'schema-registry', 'index.js')).href
  const { SchemaRegistry }: typeof import('../../src/schema-registry/index.js') = await import(entry)
  const options =
    sample.schemaType === 'PROTOBUF' ? { protobuf: protobuf.parse(sample.schema).root.lookupType('Order') } : {}
  return await callsOf(sample, (url) => new SchemaRegistry({ url }).codec<object>('orders-value', options))
}

function cpuUs(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

/** Calls for each µs of CPU time. Only a promise is awaited, as in a user's code. */
async function rateOf(call: () => unknown, ms: number): Promise<number> {
  const [before, end] = [cpuUs(), performance.now() + ms]
  let calls = 0
  while (performance.now() < end) {
    for (const last = calls + 20; calls < last; calls++) {
      const result = call()
      if (result instanceof Promise) await result
    }
  }
  return calls / (cpuUs() - before)
}

async function compared(call: () => unknown, baseline: () => unknown): Promise<OpenSubject> {
  for (const each of [call, baseline]) await rateOf(each, warmUpMs)
  return {
    async round() {
      const ratios: number[] = []
      while (ratios.length < slices) ratios.push((await rateOf(call, sliceMs)) / (await rateOf(baseline, sliceMs)))
      return ratios
    },
    close: async () => {},
  }
}

export function codecSubject({ name, ours, theirs = ours }: Row, direction: Direction): Subject {
  return {
    name,
    usesLibrary: true,
    open: async ({ library }) =>
      compared((await ofLibrary(library, ours))[direction], (await ofRival(theirs))[direction]),
  }
}

export const codecMeasures: readonly Measure[] = (['encode', 'decode'] as const).map((direction) => ({
  name: `codec-${direction}`,
  title: `Rate of ${direction} for an order, against @kafkajs/confluent-schema-registry`,
  unit: 'times its rate',
  better: 'higher',
  rounds: 5,
  subjects: [
    {
      name: 'that package against itself',
      async open() {
        const sample = avro(1, 'shop')
        return compared((await ofRival(sample))[direction], (await ofRival(sample))[direction])
      },
    },
    ...codecRows.map((row) => codecSubject(row, direction)),
  ],
}))
