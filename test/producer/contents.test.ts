/** How the messages of a write are counted, and which of them count as the same. */
import { expect, test } from 'vitest'
import { CoordinationError } from '../../src/base/errors.js'
import { stateTopicPrefix } from '../../src/format/fleet/state.js'
import { maxChecksums } from '../../src/producer/answers.js'
import { checksumsOf, contentsOf, isLoneBadRecord, salvagedContents } from '../../src/producer/contents.js'
import type { PreparedSend } from '../../src/producer/records.js'

type Field = string | Uint8Array | null
const send = (topic: string, key: Field, value: Field, count = 1) =>
  ({ topic, messages: Array(count).fill({ key, value }) }) as unknown as PreparedSend
const stateTopic = `${stateTopicPrefix('__coordination')}accounts`

test('a message weighs its key, its value and 256 bytes', () => {
  const contents = contentsOf([send('t', null, null)], contentsOf([send('t', 'key', 'value', 2)]))
  expect(contents).toMatchObject({ messages: 3, malformed: 0, bytes: 3 * 256 + 2 * 8, checksums: [] })
})

test('only a transact of over 4 MiB lets go of its records before it ends', () => {
  const large = send('t', null, Buffer.alloc(4 * 2 ** 20 - 256))
  const transact = contentsOf([large], contentsOf([]))
  expect([transact.sends.length, contentsOf([large, large]).sends.length]).toEqual([1, 2])
  expect(contentsOf([send('t', null, null)], transact).sends).toEqual([])
  expect(checksumsOf(transact)).toHaveLength(2)
})

test.each<[string, PreparedSend, PreparedSend, boolean]>([
  ['text and its bytes', send('t', 'ké', 'v'), send('t', Buffer.from('ké'), Buffer.from('v')), true],
  ['other topics', send('t', 'k', 'v'), send('u', 'k', 'v'), false],
  ['other keys', send('t', 'k', 'v'), send('t', 'l', 'v'), false],
  ['other values', send('t', 'k', 'v'), send('t', 'k', 'w'), false],
  ['a swapped key and value', send('t', 'k', 'v'), send('t', 'v', 'k'), false],
  ['null and an empty value', send('t', 'k', null), send('t', 'k', ''), false],
  ['two ids of a message to an entity', ...pair(stateTopic, '/m/0/one/ann', '/m/0/two/ann'), true],
  ['messages to two entities', ...pair(stateTopic, '/m/0/one/ann', '/m/0/one/bob'), false],
  ['such keys in a topic of the user', ...pair('t', '/m/0/one/ann', '/m/0/two/ann'), false],
  ['no key in a state topic', send(stateTopic, null, 'v'), send(stateTopic, null, 'v'), true],
])('the checksums of %s', (_, one, other, areEqual) => {
  const checksums = checksumsOf(contentsOf([one, other]))
  expect([checksums.length, checksums[0] === checksums[1]]).toEqual([2, areEqual])
})

function pair(topic: string, one: string, other: string): [PreparedSend, PreparedSend] {
  return [send(topic, Buffer.from(one), 'v'), send(topic, Buffer.from(other), 'v')]
}

test('the checksums end one past the limit, so that the excess shows', () => {
  const sends = [send('t', null, null, 10), send('t', null, null, maxChecksums)]
  expect(checksumsOf(contentsOf(sends)).length).toBe(maxChecksums + 1)
})

test.each<[unknown, number, number]>([
  [{ topic: 't', messages: ['good', 7, 'good'] }, 3, 1],
  [[{ topic: 't', messages: ['good'] }, null, { topic: 't' }], 3, 2],
  [{ topic: 't', messages: 'good' }, 1, 1],
  [{ messages: ['good', 'good'] }, 2, 2],
])('the refused call %j has %i messages, and %i are malformed', (records, messages, malformed) => {
  const prepare = ({ topic, messages: [value] }: { topic: string; messages: string[] }) => {
    if (topic === undefined || typeof value !== 'string') throw new Error('malformed')
    return [send(topic, null, value)]
  }
  const contents = salvagedContents(records as never, prepare as never)
  expect(contents).toMatchObject({ messages, malformed })
  expect(checksumsOf(contents)).toHaveLength(messages - malformed)
})

const refused = (kafkaCode?: number) => CoordinationError.of('REFUSED', 'refused', { kafkaCode }, {})

test.each<[string, number, number, unknown, boolean]>([
  ['a malformed message', 1, 1, new Error(), true],
  ['a malformed message beside a good one', 2, 1, new Error(), false],
  ['MESSAGE_TOO_LARGE', 1, 0, refused(10), true],
  ['RECORD_LIST_TOO_LARGE', 1, 0, refused(18), true],
  ['INVALID_RECORD', 1, 0, refused(87), true],
  [
    'a refusal that has aborted a transaction',
    1,
    0,
    CoordinationError.of('TRANSACTION_ABORTED', '', {}, { cause: refused(10) }),
    true,
  ],
  ['a refusal of two messages', 2, 0, refused(10), false],
  ['a refusal of the topic', 1, 0, refused(17), false],
  ['an error of the program', 1, 0, Object.assign(new Error('', { cause: refused(10) }), { kafkaCode: 10 }), false],
])('a lone bad record is told from others: %s', (_, messages, malformed, error, isLone) => {
  expect(isLoneBadRecord({ ...contentsOf([]), messages, malformed }, error)).toBe(isLone)
})
