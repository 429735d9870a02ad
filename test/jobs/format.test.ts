/** The codecs of notes and runs against their golden vectors. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { decodeNotesKey, encodeNotesKey } from '../../src/format/notes/key.js'
import * as rows from '../../src/format/notes/rows.js'
import { projectPath } from '../support/project-root.js'

const codecs = {
  key: [decodeNotesKey, encodeNotesKey],
  note: [rows.decodeNoteRow, rows.encodeNoteRow],
  due: [rows.decodeDueRow, rows.encodeDueRow],
  run: [rows.decodeRunRow, rows.encodeRunRow],
} as const

interface Vector {
  readonly thing: keyof typeof codecs
  readonly hex: string
  readonly fields?: object
  readonly part?: string
}

const { valid, readable, malformed } = JSON.parse(
  readFileSync(projectPath('golden-vectors', 'notes-v0', 'vectors.json'), 'utf8'),
  (name, value) => (name === 'term' ? BigInt(value) : value),
) as Record<'valid' | 'readable' | 'malformed', Vector[]>
const decode = ({ thing, hex }: Vector) => codecs[thing][0](Buffer.from(hex, 'hex'))

test.each(valid)('encodes $name', ({ thing, fields, hex }) => {
  expect(Buffer.from(codecs[thing][1](fields as never)).toString('hex')).toBe(hex)
})

test.each([...valid, ...readable])('decodes $name', (vector) => {
  expect(decode(vector)).toEqual(vector.fields)
})

test.each(malformed)('refuses $name', (vector) => {
  expect(() => decode(vector)).toThrow(expect.objectContaining({ code: 'FORMAT', part: vector.part }))
})
