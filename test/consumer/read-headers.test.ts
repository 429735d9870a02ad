import fc from 'fast-check'
import { expect, test } from 'vitest'
import { messageMaker, type ReadMessage } from '../../src/consumer/messages.js'
import { encodedBatches } from '../../src/kafka/wire/bytes/encoded-batches.js'
import { encodeBatch } from '../../src/kafka/wire/bytes/record-batch.js'
import { rounds } from '../support/form.js'

type RawHeader = readonly [name: Uint8Array, value: Uint8Array | null]

const texts = [
  ...['mandate-role', 'mandate-term', 'mandate-token', '__proto__', 'constructor', 'toString', 'length', ''],
  ...['0', '1', '01', '-1', '4294967294', '4294967295', 'é', '名前', '\ufeffa', '\ufffd', 'x'.repeat(129)],
]
// These names differ in one byte only. 0xe9 alone is malformed UTF-8, and is also the code of "é".
const similar = fc.array(fc.constantFrom(0x61, 0x62, 0xc3, 0xa9, 0xe9, 0xfd), { maxLength: 5 })
const name = fc.oneof(fc.constantFrom(...texts), similar).map((text) => Buffer.from(text))
const value = fc.option(fc.uint8Array({ maxLength: 2 }), { freq: 3 })
/** The records of a batch draw from a few names, so that names repeat within a record and between records. */
const records = fc
  .array(name, { minLength: 1, maxLength: 6 })
  .chain((names) => fc.array(fc.array(fc.tuple(fc.constantFrom(...names), value)), { minLength: 1, maxLength: 6 }))

async function read(given: readonly (readonly RawHeader[])[], keepsNull: boolean): Promise<ReadMessage[]> {
  const bytes = encodeBatch({
    producerId: -1n,
    producerEpoch: -1,
    baseSequence: -1,
    transactional: false,
    // The encoder copies a name that is given as bytes, which is the only way to write a malformed one.
    records: given.map((headers) => ({ key: null, value: null, headers: headers as never, timestamp: 0n })),
  })
  const messages: ReadMessage[] = []
  const decoded = await encodedBatches(bytes)[0]?.committed?.decode()
  decoded?.readInto({ add: (...fields) => messages.push(messageMaker(keepsNull)(...fields)) > 0 })
  return messages
}

function plainHeadersOf(headers: readonly RawHeader[], keepsNull: boolean): object {
  const named = new Map<string, (Buffer | null)[]>()
  for (const [bytes, content] of headers.filter(([, content]) => keepsNull || content !== null)) {
    const text = Buffer.from(bytes).toString()
    named.set(text, [...(named.get(text) ?? []), content && Buffer.from(content)])
  }
  return Object.fromEntries([...named].map(([text, values]) => [text, values.length === 1 ? values[0] : values]))
}

function shapeOf(headers: object): unknown {
  return {
    isPlain: Object.getPrototypeOf(headers) === Object.prototype,
    properties: Reflect.ownKeys(headers).map((key) => [key, Object.getOwnPropertyDescriptor(headers, key)]),
  }
}

test('a message has the headers that plain decoding and grouping give, whatever was read before', async () => {
  const property = fc.asyncProperty(records, fc.boolean(), async (given, keepsNull) => {
    const messages = await read(given, keepsNull)
    expect(messages.map(({ headers }) => shapeOf(headers))).toStrictEqual(
      given.map((headers) => shapeOf(plainHeadersOf(headers, keepsNull))),
    )
  })
  await fc.assert(property, { numRuns: rounds(300, 10_000) })
})

test('a malformed name is not taken for an earlier name whose character codes are its bytes', async () => {
  // Among so many pairs, some have both names in one bucket of the reader's table of recent names.
  const names = Array.from(
    { length: 96 * 16 },
    (_, at) => `é${String.fromCharCode(32 + (at % 96), 32 + 6 * Math.floor(at / 96))}z`,
  )
  const given = names.flatMap((text) => [Buffer.from(text), Buffer.from(text, 'latin1')])
  const messages = await read(
    given.map((bytes) => [[bytes, null]]),
    true,
  )
  expect(messages.flatMap(({ headers }) => Object.keys(headers))).toEqual(given.map((bytes) => bytes.toString()))
})

test('a change to the headers of one message leaves the other messages as they are', async () => {
  const stamp: RawHeader[] = [[Buffer.from('mandate-role'), Buffer.from('pump')]]
  const [first, ...others] = await read([stamp, stamp, []], true)
  for (const content of Object.values(first?.headers ?? {})) if (Buffer.isBuffer(content)) content.fill(0)
  expect(first?.headers).toEqual({ 'mandate-role': Buffer.alloc(4) })
  Object.assign(first?.headers ?? {}, { added: null })
  const expected = { 'mandate-role': Buffer.from('pump') }
  expect([...others, ...(await read([stamp], true))].map(({ headers }) => headers)).toEqual([expected, {}, expected])
})
