/** The two tables of golden-vectors/README.md: the set of each vector, and the other answers that pass. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { demandOf, otherAnswerOf, vectorSets } from '../../src/cli/vectors/demands.js'
import { projectPath } from '../support/project-root.js'

const textOf = (...path: string[]): string => readFileSync(projectPath('golden-vectors', ...path), 'utf8')

test('each set has as many vectors as the README says, and each extra its effect', () => {
  const lines = textOf('v0', 'vectors.tsv').trimEnd().split('\n').slice(1)
  const demands = lines.map((line) => demandOf(line.split('\t').slice(0, -1)))
  expect(vectorSets.map((name) => demands.filter(({ set }) => set === name).length)).toEqual([390, 230, 52])
  const extras = demands.filter((demand) => demand.set === 'extras')
  const readme = textOf('README.md').split('\n')
  for (const { topic, effect } of new Set(extras)) {
    const count = extras.filter((one) => one.topic === topic).length
    expect(readme.find((line) => line.startsWith(`  ${topic}: `))).toMatch(
      new RegExp(` of ${count} right[^.]*\\. ${effect}$`),
    )
  }
})

const decision = (rule: string, answer: string) => `decisions/x ${rule} 61 - 61,1,7,100,900 roster 500 50 ${answer}`
const fold = (lease: string, roster: string) => `folds/x rule role records ${lease} ${roster}`
const malformed = (refusal: string, group = 'malformed') => `${group}/x key 00 ${refusal}`
const order = (token: string, answer: string) => `tokens/x order ${token} 30 ${answer}`
const noEpoch = Buffer.from('-1:-1').toString('hex')

test.each<[string, string, boolean]>([
  [malformed('key.role 2 short'), malformed('refused - -'), true],
  [malformed('key.role 2 short', 'fleet-malformed'), malformed('fleet-key.member_id 9 bad', 'fleet-malformed'), true],
  ...['accepted', 'ok', 'refused!', '!refused', 'key.', 'key.role.x'].map((part): [string, string, boolean] => [
    malformed('key.role 2 short'),
    malformed(`${part} - -`),
    false,
  ]),
  [malformed('key.role 2 short'), 'malformed/x key 01 refused - -', false],
  [decision('own-live-lease', 'challenge 500'), decision('own-live-lease', 'hold 900'), true],
  [decision('own-id-other-token', 'challenge 500'), decision('own-id-other-token', 'hold -'), true],
  [decision('own-live-lease', 'challenge 500'), decision('own-live-lease', 'challenge 500'), true],
  [decision('own-live-lease', 'challenge 500'), decision('own-live-lease', 'hold 500'), false],
  [decision('vacant-first', 'challenge 500'), decision('vacant-first', 'hold 900'), false],
  [decision('vacant-first', 'challenge 500'), decision('vacant-first', 'challenge -'), true],
  [decision('standby', 'wait 950'), decision('standby', 'wait -'), false],
  [fold('61,900,12', '61,1,-;62,2,0'), fold('61,900,-', '61,1,0;62,2,0'), true],
  [fold('61,900,12', '61,1,-;62,2,0'), fold('61,900,12', '61,1,-;62,2,0'), true],
  [fold('61,-1,12', '61,-1,-'), fold('61,-1,-', '61,-1,0'), true],
  [fold('61,900,12', '61,1,-;62,2,0'), fold('61,900,12', '61,1,0;62,2,-'), false],
  [fold('61,900,12', '61,1,-;62,2,0'), fold('61,900,12', '61,1,0'), false],
  [fold('61,900,12', '61,1,-'), 'folds/x', false],
  [order(noEpoch, '-1'), order(noEpoch, 'refused'), true],
  [order(noEpoch, '-1'), order(noEpoch, '-1'), true],
  [order('31', '1'), order('31', 'refused'), false],
  [`tokens/x text ${noEpoch} 30 1`, `tokens/x text ${noEpoch} 30 refused`, false],
  [`keys/x order ${noEpoch} 30 1`, `keys/x order ${noEpoch} 30 refused`, false],
])('for %s, the answer %s passes: %s', (published, printed, passes) => {
  const right = otherAnswerOf(published.split(' '), printed.split(' '))?.join(' ') ?? published
  expect(right === printed).toBe(passes)
})

test.each([
  ['malformed/x key 00 ok - -', 'malformed/x key 00 refused - -'],
  ['malformed/x key 00 accepted - -', undefined],
])('the report compares %s with %s', (printed, right) => {
  expect(otherAnswerOf(malformed('key.role 2 short').split(' '), printed.split(' '))?.join(' ')).toBe(right)
})
