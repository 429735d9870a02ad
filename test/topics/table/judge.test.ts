/** The three rules by which a claim may be committed. */
import { expect, test } from 'vitest'
import type { NameInLog, Objection } from '../../../src/topics/table/judge.js'
import { firstOpenOffsets, keyText, objectionTo } from '../../../src/topics/table/judge.js'

const vacant: NameInLog = { isVacant: true, newestOffset: undefined, firstOpenOffset: undefined }

test.each<[string, NameInLog, Objection | undefined]>([
  ['never had a row', vacant, undefined],
  ['was released before', { ...vacant, newestOffset: 99n }, undefined],
  ['has an owner (a)', { ...vacant, isVacant: false, newestOffset: 99n }, 'owned'],
  ['has an earlier row that is open (b)', { ...vacant, firstOpenOffset: 99n }, 'contested'],
  ['has a later row that is open, which will see this one', { ...vacant, firstOpenOffset: 101n }, undefined],
  ['has a later row that has settled, though it is vacant (c)', { ...vacant, newestOffset: 101n }, 'overtaken'],
])('the objection to a claim of a name that %s: %o -> %s', (_what, name, objection) => {
  expect(objectionTo(100n, name)).toBe(objection)
})

test('the first open offset of a key ignores the rows of the claimer itself', () => {
  const row = (key: number | undefined, offset: bigint, producerId: bigint) => ({
    key: key === undefined ? null : new Uint8Array([200, key]),
    offset,
    producerId,
  })
  const rows = [row(1, 5n, 7n), row(1, 8n, 9n), row(1, 6n, 8n), row(2, 4n, 7n), row(undefined, 3n, 8n), row(3, 9n, 8n)]
  const first = firstOpenOffsets(rows, 7n)
  expect([1, 2, 3].map((key) => first.get(keyText(new Uint8Array([200, key]))))).toEqual([6n, undefined, 9n])
  expect(first.size).toBe(2)
})
