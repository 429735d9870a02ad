/** Which records and headers tell the fold when a term began. */
import { expect, test } from 'vitest'
import type { ReadRecord } from '../../src/election/record.js'
import { nameProducer } from '../../src/election/role-state.js'
import { entryOf, fold, incarnation, lease } from './support.js'

const of = incarnation('node-1', 0)
const first = lease(3, { of, appendTime: 1_000 })
const renewal = (began: string, term = 3): ReadRecord => lease(9, { of, appendTime: 9_000, term, began })
const plainRenewal = lease(8, { of, appendTime: 8_000, term: 3 })
const predecessor = lease(5, { of, token: '200:0', appendTime: 500 })

test.each<[string, readonly ReadRecord[], bigint | undefined]>([
  ['the first record', [first], 1_000n],
  ['a renewal alone', [renewal('1000')], 1_000n],
  ['the first record, against a header that differs', [first, renewal('5')], 1_000n],
  ['the first record, beside a renewal without the header', [first, plainRenewal], 1_000n],
  ['a header after a renewal without one', [plainRenewal, renewal('1000')], 1_000n],
  ["a renewal after the broker's clock was set back", [renewal('20000')], 20_000n],
  ['a renewal without the header', [plainRenewal], undefined],
  ['leases of another port', [lease(3, { appendTime: 1_000 }), lease(4, { appendTime: 2_000 })], undefined],
  ['a header beside a term above its record', [renewal('1000', 10)], undefined],
  ["a header beside a term below the predecessor's lease", [predecessor, renewal('1000')], undefined],
  ["a successor's renewal without the header", [first, lease(9, { of, token: '100:1', term: 7 })], undefined],
  [
    'a header of a record outside a transaction',
    [plainRenewal, lease(9, { of, term: 3, began: '1', transactional: false })],
    undefined,
  ],
])('the start of a term, from %s', (_, records, beganAt) => {
  expect(entryOf(fold(records), 'lease').beganAt).toBe(beganAt)
  const namedLate = nameProducer(fold(records, [200n]), 100n)
  expect(entryOf(namedLate, 'lease').beganAt, 'with a producer id that is named afterwards').toBe(beganAt)
})

test('a term keeps its start when its producer id changes', () => {
  const rotated = lease(9, { of, header: '300:0', term: 3, began: '5' })
  expect(entryOf(nameProducer(fold([first, rotated]), 300n), 'lease')).toMatchObject({ offset: 9n, beganAt: 1_000n })
  expect(entryOf(nameProducer(fold([plainRenewal, rotated]), 300n), 'lease').beganAt).toBe(5n)
})

test.each(['', '-1', '01', '1.5', '1e3', ' 1', 'now', '8640000000000001', '9'.repeat(400)])(
  'the header %j gives no start, and leaves the lease readable',
  (text) =>
    expect(entryOf(fold([renewal(text)]), 'lease')).toMatchObject({ term: 3n, termExact: true, beganAt: undefined }),
)
