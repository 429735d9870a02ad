/** The tables of the coordination format's limits and refusals, which random input seldom hits. */
import { expect, test } from 'vitest'
import { byteReader, utf8 } from '../../src/format/bytes.js'
import * as headers from '../../src/format/headers.js'
import { decodeKey } from '../../src/format/key.js'
import { decodeLease, encodeLease, isRenewal, type Lease } from '../../src/format/lease.js'
import { nameError, parseMemberId, readMemberOrNone, roleOfBytes } from '../../src/format/names.js'
import { FencingToken, tokenOfText } from '../../src/format/token.js'
import { isTombstone } from '../../src/format/tombstone.js'

const hex = (text: string): Uint8Array => Buffer.from(text.replaceAll(' ', ''), 'hex')
const lease: Lease = { member: parseMemberId('a'), token: FencingToken.of(0n, 0), grantedAt: 0n, deadline: 0n }
const tooLarge = 2n ** 63n

test.each([
  ['0001', 'key.version at byte 0 of 2: unknown version 1'],
  ['0000 0002', 'key.kind at byte 2 of 4: unknown kind 2'],
  ['0000 0001 0000', 'key.role at byte 4 of 6: empty name'],
  ['0000 0001 ffff', 'key.role at byte 4 of 6: negative length -1'],
  ['0000 0001 00fa', 'key.role at byte 4 of 6: overlong name of 250 bytes'],
  ['0000 0001 0001 80', 'key.role at byte 6 of 7: invalid UTF-8'],
  ['0000 0001 0001 61 ffff', 'key.member at byte 7 of 9: negative length -1'],
  ['0000 0001 0001 61 0001 61', 'key.member at byte 7 of 10: a lease key names a member'],
  ['0000 0001 61 ffffffffffffffff', 'lease.producer_id at byte 5 of 13: negative producer id -1'],
  ['0000 0001 61 0000000000000000 ffff', 'lease.producer_epoch at byte 13 of 15: negative producer epoch -1'],
])('%s is refused: %s', (bytes, message) => {
  const decode = message.startsWith('key') ? decodeKey : decodeLease
  expect(() => decode(hex(bytes))).toThrow(message)
})

test.each<[string, () => unknown]>([
  ['token -1:-1 was never minted', () => encodeLease({ ...lease, token: FencingToken.NO_EPOCH })],
  [`deadline ${tooLarge} does not fit`, () => encodeLease({ ...lease, deadline: tooLarge })],
  ['producer id -1', () => FencingToken.of(-1n, 0)],
  ['producer epoch 32768', () => FencingToken.of(0n, 32_768)],
  ['token of the type object', () => FencingToken.parse(['1:2'] as never)],
])('an error names the value: %s', (message, act) => {
  expect(act).toThrow(message)
})

test('the first token and a name of 249 bytes are valid', () => {
  const longest = { ...lease, member: parseMemberId('a'.repeat(249)) }
  expect(decodeLease(encodeLease(longest))).toEqual(longest)
  expect(roleOfBytes(utf8(longest.member))).toBe(longest.member)
})

test.each<[string, Uint8Array, boolean]>([
  ['other times', encodeLease({ ...lease, grantedAt: -1n, deadline: -1n }), true],
  ['another epoch', encodeLease({ ...lease, token: FencingToken.of(0n, 1) }), false],
  ['another member', encodeLease({ ...lease, member: parseMemberId('b') }), false],
  ['a missing byte', encodeLease(lease).subarray(0, -1), false],
])('whether a lease with %s is a renewal', (_, later, wanted) => {
  expect(isRenewal(encodeLease(lease), later)).toBe(wanted)
})

test('a missing or empty value is a tombstone', () => {
  expect([null, undefined, hex(''), hex('00')].map(isTombstone)).toEqual([true, true, true, false])
})

test('an empty name stands for no member where one is optional', () => {
  const read = (bytes: string) => readMemberOrNone(byteReader('row', hex(bytes)), 'member')
  expect(['0000', '0001 61'].map(read)).toEqual([undefined, 'a'])
})

test.each([true, false])('a bad name is bad input only if it comes from a request: %s', (isInput) => {
  const error = nameError({ thing: 'name', option: 'name', maxBytes: 1, isInput }, 'is bad')
  expect(Reflect.get(error, 'badInput')).toBe(isInput ? true : undefined)
})

test('a token ends at the largest int64 and int16', () => {
  const texts = [`${tooLarge - 1n}:32767`, `${tooLarge}:0`, '0:32768']
  expect(texts.map(tokenOfText)).toEqual([FencingToken.of(tooLarge - 1n, 32_767), undefined, undefined])
})

test('the tokens of one producer sort by epoch', () => {
  expect([1, 2, 3].map((epoch) => FencingToken.compare(FencingToken.of(7n, epoch), FencingToken.of(7n, 2)))).toEqual([
    -1, 0, 1,
  ])
})

test.each([
  ['mandate-incarnation', headers.incarnationHeader],
  ['mandate-term', headers.termHeader],
  ['mandate-began-at', headers.beganHeader],
  ['mandate-exited-term', headers.exitedHeader],
  ['mandate-role', headers.roleHeader],
  ['mandate-token', headers.tokenHeader],
])('a record whose only header is %s has that header', (stored, name) => {
  expect(headers.headerValue([[stored, utf8('7')]], name)).toEqual(utf8('7'))
})

test('a term ends at the largest int64', () => {
  expect([headers.encodeTerm(tooLarge - 1n), utf8(`${tooLarge}`)].map(headers.decodeTerm)).toEqual([
    tooLarge - 1n,
    undefined,
  ])
})

test("a term's start lies between 1970 and the last Date", () => {
  expect([undefined, -1n, 0n].map(headers.beganHeaders)).toEqual([[], [], [['mandate-began-at', utf8('0')]]])
  const values = ['-1', '0', '8640000000000000', '8640000000000001'].map(utf8)
  expect(values.map(headers.decodeBegan)).toEqual([undefined, 0n, 8_640_000_000_000_000n, undefined])
})

test('the last byte of the id orders incarnations that are otherwise the same', () => {
  const ending = (byte: number) => ({ id: new Uint8Array(16).fill(byte, 15), birth: 0n, registeredAt: 0n })
  expect([0, 1, 255].map((byte) => headers.compareIncarnations(ending(byte), ending(1)))).toEqual([-1, 0, 1])
})
