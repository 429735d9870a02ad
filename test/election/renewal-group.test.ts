/** The rules of "Groups of renewals" in docs/internals/design-election.md. */
import { expect, it } from 'vitest'
import { leasePolicy } from '../../src/election/policy.js'
import { behindMs, groupToJoin, type RenewalGroup } from '../../src/election/renewal-group.js'

function group(at: number, size: number, intervalMs = 10_000): RenewalGroup {
  return { at, intervalMs, capacity: 32, clocks: new Set(Array.from({ length: size }, () => ({}))) }
}

it.each([
  [20_000, 0],
  [20_001, 1],
  [29_997, 9_997],
  [29_998, 0],
  [-3_000, 7_000],
])('%i ms lies %i ms behind a multiple of 10 s, with 2 ms for rounding', (ms, behind) => {
  expect(behindMs(ms, 10_000)).toBe(behind)
})

it.each([
  ['renews when the term is due', true, group(1_000, 1)],
  ['renews in the second half of the interval', true, group(6_001, 1)],
  ['renews in the first half', false, group(6_000, 1)],
  ['has 31 terms', true, group(1_000, 31)],
  ['has 32 terms', false, group(1_000, 32)],
  ['is kept small for other leases', false, { ...group(1_000, 1), capacity: 8 }],
  ['has another interval', false, group(1_000, 1, 5_000)],
])('a term joins a group that %s: %s', (_, joins, offered) => {
  expect(groupToJoin([offered], 51_000, leasePolicy({}), () => 0) === offered).toBe(joins)
})

it.each([
  [{ leaseMs: 2_000 }, 8],
  [{ leaseMs: 5_999 }, 8],
  [{ leaseMs: 6_000 }, 32],
  [{ leaseMs: 6_000, renewIntervalMs: 2_001 }, 8],
  [{ leaseMs: 30_000, renewIntervalMs: 500 }, 8],
])('with %o, a group takes %i terms', (options, capacity) => {
  expect(groupToJoin([], 51_000, leasePolicy(options), () => 0).capacity).toBe(capacity)
})

// The second half runs from 46 s to 51 s, and its golden section is 3,090 ms.
it.each([
  ['early by chance', [], 0.4, 46_090],
  ['late by chance', [], 0.3, 50_590],
  ['one golden section after the newest group', [group(48_000, 32), group(50_000, 32), group(47_000, 32)], 0.4, 50_090],
])('a new group renews in the second half of the interval, %s', (_, groups, random, at) => {
  const founded = groupToJoin(groups, 51_000, leasePolicy({}), () => random)
  expect({ ...founded, at: Math.round(founded.at) }).toEqual(group(at, 0))
})
