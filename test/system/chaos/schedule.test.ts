import { expect, test } from 'vitest'
import { seededRandom } from '../../../src/testing/seeded-random.js'
import { readArguments } from './arguments.js'
import { type Fault, faultsOf, type Lane, lanesOf, movingWallets } from './schedule.js'

const lane: Lane = { kinds: movingWallets, meanGapMs: 1_000, minutes: 5 }

function firstDeck(seed: number, leaseMs = 15_000): Fault[] {
  const faults = faultsOf({ ...lane, leaseMs }, seededRandom(seed))
  return lane.kinds.map(() => faults.next().value)
}

test('the seed decides the schedule', () => {
  expect(firstDeck(1)).toEqual(firstDeck(1))
  expect(firstDeck(1)).not.toEqual(firstDeck(2))
})

test('a lane makes every kind of fault before it repeats one', () => {
  expect(new Set(firstDeck(1).map(({ kind }) => kind))).toEqual(new Set(lane.kinds))
})

test('the faults of a lane with a shorter lease are shorter', () => {
  expect(firstDeck(1, 5_000).map(({ forMs }) => forMs)).toEqual(firstDeck(1).map(({ forMs }) => Math.round(forMs / 3)))
})

test.each([true, false])(
  'operators move only wallets that are owned by partition (wallets alone: %s)',
  (hasOnlyWallets) => {
    const kindsOf = (placement: 'count' | 'partition') =>
      lanesOf({ placement, hasOnlyWallets, hasTransfers: false, leaseMs: 5_000 }).flatMap(({ kinds }) => kinds)
    expect(kindsOf('partition')).toEqual([...kindsOf('count'), 'move wallet', 'force wallet'])
    expect(kindsOf('count')).toEqual(expect.arrayContaining([...movingWallets]))
  },
)

test('the wallets alone get a short lease, unless one is given', () => {
  expect(readArguments([])).toMatchObject({ placement: 'count', hasOnlyWallets: false, leaseMs: 15_000 })
  expect(readArguments(['--wallets-only'])).toMatchObject({ hasOnlyWallets: true, leaseMs: 5_000 })
  expect(readArguments(['--wallets-only', '--lease-ms', '9000'])).toMatchObject({ leaseMs: 9_000 })
})

test('transfers run alone and by partition', () => {
  expect(readArguments([])).toMatchObject({ hasTransfers: false })
  expect(readArguments(['--transfers'])).toMatchObject({
    hasTransfers: true,
    hasOnlyWallets: true,
    placement: 'partition',
  })
  expect(() => readArguments(['--transfers', '--placement', 'count'])).toThrow(
    '--transfers needs --placement partition',
  )
})

test('calls run alone and by partition', () => {
  expect(readArguments(['--calls'])).toMatchObject({ hasCalls: true, hasOnlyWallets: true, placement: 'partition' })
  expect(() => readArguments(['--calls', '--placement', 'count'])).toThrow('--calls needs --placement partition')
  expect(() => readArguments(['--calls', '--transfers'])).toThrow('not both')
})

test('crashes need roles', () => {
  expect(readArguments(['--crashes'])).toMatchObject({ hasCrashes: true, hasOnlyWallets: false })
  expect(() => readArguments(['--crashes', '--calls'])).toThrow('--crashes needs roles')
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
  ['--placement', 'load'],
])('%s %s is refused', (flag, value) => {
  expect(() => readArguments([flag, value])).toThrow(new RegExp(`^${flag} takes .*"${value}"`))
})
