/** The tables of the helpers for bytes, and of the advice in a `FORMAT` error. */
import { expect, test } from 'vitest'
import {
  byteReader,
  byteWriter,
  expectEnd,
  formatError,
  hashOf,
  isSameBytes,
  maxInt32,
  readBytes,
  readInt16,
  readInt32,
  readSlice,
  utf8,
  utf8Length,
  utf8Text,
  writeInt16,
  writeInt32,
} from '../../src/format/bytes.js'

test.each(['', 'a\x7f', 'a\x80', '\ufeffa', '😀', 'a'.repeat(65)])(
  '%j is in UTF-8 what Node.js makes of it',
  (text) => {
    const bytes = new Uint8Array(Buffer.from(text))
    expect([utf8(text), utf8Length(text), utf8Text(bytes)]).toEqual([bytes, bytes.length, text])
  },
)

test.each(['abc', 'xbc', 'abx', 'ab', 'abcd'])("whether '%s' has the bytes and the hash of 'abc'", (text) => {
  const [a, b] = [utf8('abc'), utf8(text)]
  expect([isSameBytes(a, b), hashOf(a) === hashOf(b)]).toEqual([text === 'abc', text === 'abc'])
})

test.each([
  [maxInt32, '7fffffff'],
  [-2, 'fffffffe'],
])('the int32 %d is %s, and fills a writer of four bytes', (value, hex) => {
  const writer = byteWriter(4)
  writeInt32(writer, value)
  expect(Buffer.from(writer.bytes).toString('hex')).toBe(hex)
  expect(readInt32(byteReader('row', writer.bytes), 'count')).toBe(value)
  expect(() => writeInt16(writer, 0)).toThrow('too small')
})

test('a slice ends at its size, and its parent goes on behind it', () => {
  const reader = byteReader('row', Uint8Array.of(9, 0, 1, 0, 2))
  expect(readBytes(reader, 'tag', 1)).toEqual(Uint8Array.of(9))
  const slice = readSlice(reader, 'body', 2)
  expect(() => expectEnd(slice)).toThrow('row.end at byte 1 of 5: trailing bytes, 2 of them')
  expect([readInt16(slice, 'first'), readInt16(reader, 'next')]).toEqual([1, 2])
  expect(() => readInt16(slice, 'second')).toThrow('row.second at byte 3 of 5: truncated')
})

test.each([
  ['lease', 'member', 'the record is skipped'],
  ['partitions', 'count', '#repair-the-layout'],
  ['ids', 'version', '#restore-a-fleet'],
  ['ids-header', 'version', '#restore-a-fleet'],
  ['timers', 'version', '#restore-a-fleet'],
  ['import', 'version', '#restore-a-fleet'],
  ['message', 'version', '#restore-a-fleet'],
  ['call', 'input', 'the call did not run'],
  ['call', 'version', 'the call is refused'],
  ['response', 'version', 'the response is refused'],
])("the advice for a bad %s.%s has '%s'", (thing, field, advice) => {
  expect(formatError(byteReader(thing, utf8('')), field, 0, 'bad').message).toContain(advice)
})
