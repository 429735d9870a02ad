/** The view of the notes topic decodes only the last of the notes that one transaction stores in a row. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { parseMemberId, parseRole } from '../../src/format/names.js'
import { encodeNotesKey } from '../../src/format/notes/key.js'
import { encodeNoteRow } from '../../src/format/notes/rows.js'
import { notesRules } from '../../src/topics/notes-view.js'
import type { SettledRecord } from '../../src/topics/read/markers.js'

function note(role: string, text: string | null, offset: number, producerId = 1n, transactional = true): SettledRecord {
  return {
    key: Buffer.from(encodeNotesKey({ kind: 'note', role: parseRole(role) })),
    value: text === null ? null : Buffer.from(encodeNoteRow({ memberId: parseMemberId('m'), term: 1n, text })),
    headers: [],
    offset: BigInt(offset),
    transactional,
    producerId,
    producerEpoch: 0,
    receivedAt: offset,
    leaderEpoch: 0,
    appendTime: undefined,
  }
}

function fold(records: readonly SettledRecord[], looksAhead: boolean) {
  const view = notesRules.empty()
  const nextOf = (index: number) => (looksAhead ? records[index + 1] : undefined)
  return { view, kinds: records.map((record, index) => notesRules.take(view, record, nextOf(index)).kind) }
}

test('of 500 notes in a row, one is taken', () => {
  const records = Array.from({ length: 500 }, (_, offset) => note('a', `${offset}`, offset))
  const { view, kinds } = fold(records, true)
  expect(kinds.filter((kind) => kind === 'taken')).toHaveLength(1)
  expect(view.roles.get(parseRole('a'))?.note?.text).toBe('499')
})

test('the view is the same as if each record had been taken', () => {
  const step = fc.tuple(
    fc.constantFrom('a', 'b'),
    fc.constantFrom('x', 'y', null),
    fc.constantFrom(0, 1),
    fc.constantFrom(1n, 2n),
    fc.constantFrom(true, true, false),
  )
  fc.assert(
    fc.property(fc.array(step), (steps) => {
      const records = steps.map(([role, text, gap, ...rest], index) => note(role, text, 2 * index + gap, ...rest))
      expect(fold(records, true).view).toEqual(fold(records, false).view)
    }),
    { numRuns: 1_000 },
  )
})
