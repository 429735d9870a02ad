/** The published vectors of runs, orders and acknowledgements. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parseMemberId } from '../../src/format/names.js'
import {
  decodeAckRow,
  decodeOrdersRow,
  encodeAckRow,
  encodeOrdersRow,
  isOrderId,
} from '../../src/format/notes/orders.js'
import { decodeRunRow, encodeRunRow } from '../../src/format/notes/rows.js'
import { projectPath } from '../support/project-root.js'

const codecs = {
  run: { encode: encodeRunRow, decode: decodeRunRow },
  orders: { encode: encodeOrdersRow, decode: decodeOrdersRow },
  ack: { encode: encodeAckRow, decode: decodeAckRow },
}

interface Vector {
  readonly name: string
  readonly thing: keyof typeof codecs
  readonly hex: string
  readonly fields: { readonly failure?: object }
  readonly part: string
}

const text = readFileSync(projectPath('golden-vectors', 'notes-v0', 'vectors.json'), 'utf8')
const published = JSON.parse(text, (key, value) => (key === 'term' ? BigInt(value) : value))
const listOf = (name: string): Vector[] => published[name].filter(({ thing }: Vector) => thing in codecs)
const decoded = ({ thing, hex }: Vector): object => codecs[thing].decode(Buffer.from(hex, 'hex'))

test.each(listOf('valid'))('encodes $name', ({ thing, fields, hex }) => {
  expect(Buffer.from(codecs[thing].encode(fields as never)).toString('hex')).toBe(hex)
})

test.each([...listOf('valid'), ...listOf('readable')])('decodes $name', (vector) => {
  const fields: Vector['fields'] = decoded(vector)
  expect(fields).toEqual(vector.fields)
  // Users get this object as it is.
  expect(fields.failure).toStrictEqual(vector.fields.failure)
})

test.each(listOf('malformed'))('refuses $name', (vector) => {
  expect(() => decoded(vector)).toThrow(expect.objectContaining({ code: 'FORMAT', part: vector.part }))
})

test('the id of an order is text of 1 to 128 bytes', () => {
  expect(['a', 'é'.repeat(64)].map(isOrderId)).toEqual([true, true])
  expect(['', `${'é'.repeat(64)}a`, '\ud800', 7, undefined].filter(isOrderId)).toEqual([])
})

test('refuses a served request with an empty id', () => {
  const served = [{ id: '', dueAt: 0, attempt: 1 }]
  const bytes = encodeAckRow({ memberId: parseMemberId('a'), term: 1n, served })
  expect(() => decodeAckRow(bytes)).toThrow(/ack\.served .* the id is empty/)
})
