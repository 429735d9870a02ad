/** Which rows of the notes topic a leader must write again. The leader has the producer id 1 and the epoch 5. */
import { expect, test } from 'vitest'
import type { SettledRecord } from '../../src/topics/read/markers.js'
import { emptyTrueRows, isUncontested, rowsAtRisk, takeAborted, takeCommitted } from '../../src/topics/true-rows.js'

const leader = { producerId: 1n, producerEpoch: 5 }
const bytes = (text: string | null) => (text === null ? null : Buffer.from(text))
const record = (offset: number, key: string | null, value: string | null, more = {}) =>
  ({ ...leader, offset: BigInt(offset), key: bytes(key), value: bytes(value), ...more }) as SettledRecord
const aborted = (...[offset, key, value, more]: Parameters<typeof record>) =>
  record(offset, key, value, { ...more, isAborted: true })
const [rival, earlier] = [{ producerId: 2n }, { producerEpoch: 4 }]

function fold(records: readonly SettledRecord[]) {
  const rows = emptyTrueRows()
  const repeats = records.map((one) => ('isAborted' in one ? takeAborted(rows, one) : takeCommitted(rows, one)))
  return { rows, repeats }
}

test.each<[string, SettledRecord[], string[], string[]?]>([
  ['a committed row', [record(0, 'k', 'a')], []],
  ['an aborted row behind it', [record(0, 'k', 'a'), aborted(1, 'k', 'b')], ['k=a at 0']],
  ['an aborted tombstone behind it', [record(0, 'k', 'a'), aborted(1, 'k', null)], ['k=a at 0']],
  ['an aborted row of a new key', [aborted(0, 'ké', 'b')], ['ké= at -1']],
  ['an aborted row of a deleted key', [record(0, 'k', 'a'), record(1, 'k', null), aborted(2, 'k', 'b')], ['k= at -1']],
  ['only aborted tombstones', [aborted(0, 'k', null), aborted(1, 'k', '')], []],
  ['an aborted row and its aborted tombstone', [aborted(0, 'k', 'b'), aborted(1, 'k', null)], ['k= at -1']],
  ['a commit behind the aborted row', [aborted(0, 'k', 'b'), record(1, 'k', 'a')], []],
  ['an abort that ends after a later commit', [record(1, 'k', 'a'), aborted(0, 'k', 'b')], []],
  ['a commit that ends after a later abort', [aborted(1, 'k', 'b'), record(0, 'k', 'a')], ['k=a at 0']],
  [
    'a commit that ends after a later one',
    [record(1, 'k', 'new'), record(0, 'k', 'old'), aborted(2, 'k', 'b')],
    ['k=new at 1'],
  ],
  ['an aborted row of another producer', [record(0, 'k', 'a'), aborted(1, 'k', 'b', rival)], []],
  ['records without a key', [record(0, null, 'a'), aborted(1, null, 'b')], []],
  [
    'rows of an earlier epoch',
    [record(0, 'k', 'a', earlier), record(1, 'l', 'a', { ...earlier, ...rival })],
    [],
    ['k=a at 0'],
  ],
])('the rows at risk, with all replicas and with one away: %s', (_, records, inSync, away = inSync) => {
  const { rows } = fold(records)
  const atRisk = (isAway: boolean) =>
    rowsAtRisk(rows, leader, isAway).map(
      ({ key, value, offset }) => `${Buffer.from(key)}=${Buffer.from(value)} at ${offset}`,
    )
  expect([atRisk(false), atRisk(true)]).toEqual([inSync, away])
})

test('a record repeats its key only with the same value, and a commit frees the aborted rows before it', () => {
  const { rows, repeats } = fold([
    aborted(0, 'k', 'a'),
    record(1, 'k', 'a'),
    record(3, 'k', 'a'),
    record(2, 'k', 'a'),
    record(4, 'k', 'b'),
    record(5, 'k', null),
    record(6, null, 'b'),
  ])
  expect(repeats.slice(1)).toEqual([false, true, false, false, false, false])
  expect([rows.committed.size, rows.aborted.size]).toEqual([0, 0])
})

test.each<[string, SettledRecord[], SettledRecord[], number, boolean]>([
  ['the newest row', [record(0, 'k', 'a')], [], 0, true],
  ['a key without a row', [], [], -1, true],
  ['a row that was replaced', [record(0, 'k', 'a'), record(1, 'k', 'b')], [], 0, false],
  ["a rival's open record", [record(0, 'k', 'a')], [record(1, 'l', 'b'), record(2, 'k', 'b', rival)], 0, false],
  [
    'other open records',
    [record(0, 'k', 'a')],
    [record(1, 'k', 'b'), record(2, 'l', 'b', rival), record(3, null, 'b', rival)],
    0,
    true,
  ],
])('only an uncontested row is written again: %s', (_, records, open, offset, isFree) => {
  const row = { key: Buffer.from('k'), value: Buffer.from('a'), offset: BigInt(offset) }
  expect(isUncontested(fold(records).rows, open, 1n, row)).toBe(isFree)
})
