import { expect, test } from 'vitest'
import { seededRandom } from '../../../src/testing/seeded-random.js'
import { readArguments } from './arguments.js'
import { type Fault, faultsOf, lanes } from './schedule.js'

function firstDeck(seed: number): Fault[] {
  const faults = faultsOf('members', seededRandom(seed))
  return lanes.members.map(() => faults.next().value)
}

test('the seed decides the schedule', () => {
  expect(firstDeck(1)).toEqual(firstDeck(1))
  expect(firstDeck(1)).not.toEqual(firstDeck(2))
})

test('a lane makes every kind of fault before it repeats one', () => {
  expect(new Set(firstDeck(1).map(({ kind }) => kind))).toEqual(new Set(lanes.members))
})

test.each([
  ['--minutes', '0'],
  ['--minutes', 'ten'],
  ['--minutes', '121'],
  ['--seed', '1.5'],
  ['--seed', '4294967296'],
  ['--lease-ms', '999'],
  ['--lease-ms', '15001'],
  ['--lease-ms', '2s'],
  ['--transaction-version', '1'],
])('%s %s is refused', (flag, value) => {
  expect(() => readArguments([flag, value])).toThrow(new RegExp(`^${flag} takes .*"${value}"`))
})
