/** Which names and codes of an error look like constants, and so may be stored where all services read them. */
import { expect, test } from 'vitest'
import { publicFailureOf } from '../../src/base/public-failure.js'

test.each([
  'S3ServiceException',
  'DbError',
  'ERR_HTTP2_ERROR',
  'card_declined',
  '42P01',
  503,
  -32_000,
  'HTTP2_ERROR',
  'SOCKSError',
  'timeout',
  'Error2',
  'E'.repeat(48),
])('the constant %s is published', (value) =>
  expect(publicFailureOf({ name: value, code: value })).toEqual({ error: `${value}`, reason: `${value}` }),
)

test.each([
  'https://10.0.0.7/ship?api_key=k3y',
  'ann-1',
  '-1 ann',
  'ann@example.com',
  'Ann Smith',
  'it is held',
  'db.internal',
  'sk_live_4eC39HqLyjWDarjtT1zdp7dc',
  'AKIAIOSFODNN7EX4MPL3',
  'deadbeef0123',
  4_111_111_111_111_111,
  'E'.repeat(49),
  { toString: () => 'Error' },
])('the name or code %s is not published', (value) => {
  expect(publicFailureOf({ name: value, code: value })).toStrictEqual({ error: 'Error' })
})

test('the reason is the first code among the error and its causes', () => {
  const cause = { code: 'no constant', cause: { code: 'EPIPE', cause: { code: 'EIO' } } }
  expect(publicFailureOf(new TypeError('text', { cause }))).toEqual({ error: 'TypeError', reason: 'EPIPE' })
})
