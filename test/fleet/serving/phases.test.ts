/** The table of a term's transitions. The other tests of fleets show that it allows all that happen. */
import { expect, test } from 'vitest'
import { checkedPhase } from '../../../src/fleet/serving/phases.js'

test.each([
  ['serving', 'starting'],
  ['ending', 'serving'],
  ['starting', 'over'],
  ['over', 'over'],
] as const)('a term cannot go from %s to %s', (from, to) => {
  expect(() => checkedPhase('acme', from, to)).toThrow(`The term of 'acme' cannot go from ${from} to ${to}`)
})
