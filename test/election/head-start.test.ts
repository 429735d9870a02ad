/** The former leader's head start after an outage: "Succession" in docs/internals/design-election.md. */
import { expect, it } from 'vitest'
import { headStartMs, holderHasReturned, mayOvertake, stallMs } from '../../src/election/head-start.js'
import { fold, lease, leaseTombstone, registration } from './support.js'

it.each([
  [500, 500, 1_000],
  [6_000, 2_000, 1_000],
  [30_000, 2_000, 5_000],
])('a lease of %i ms gives a head start of %i ms after a stall of %i ms', (leaseMs, headStart, stall) => {
  expect([headStartMs({ leaseMs }), stallMs({ leaseMs })]).toEqual([headStart, stall])
})

it.each([
  ['it registered after its lease', true, fold([lease(1), registration(2, 'node-1')])],
  ['it registered before its lease', false, fold([registration(0, 'node-1'), lease(1)])],
  ['another member registered', false, fold([lease(0), registration(2, 'node-2')])],
  ['it resigned', false, fold([leaseTombstone(1), registration(2, 'node-1')])],
  ['there is no lease', false, fold([registration(2, 'node-1')])],
  ['the log is being read again', false, undefined],
])('the holder has returned if %s: %s', (_, hasReturned, state) => {
  expect(holderHasReturned(state)).toBe(hasReturned)
})

it.each([
  ['Empty', 2, true],
  ['Empty', 3, false],
  ['CompleteAbort', 0, true],
  [undefined, 0, true],
  ['Ongoing', 0, false],
  ['CompleteCommit', 0, false],
])('a former leader overtakes a stranger in state %s after %i own bumps: %s', (state, ownBumps, may) => {
  expect(mayOvertake(state, ownBumps)).toBe(may)
})
