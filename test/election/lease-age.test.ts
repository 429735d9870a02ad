/** The rules of "A lease's age for observers" in docs/internals/design-election.md. */
import { describe, expect, it } from 'vitest'
import {
  allows,
  type ClockBounds,
  guessOf,
  type LeaseEvidence,
  leaseEndOf,
  probeWaitMs,
  timesToConfirm,
  timesToSearch,
  unbounded,
} from '../../src/election/lease-age.js'

/** A lease of 30 s, written at the broker's 100 s and looked up at the own 1 s. It is new at an offset of 99 s, and over at 129 s. */
const lease: LeaseEvidence = { startedAt: 100_000, appendedAt: 100_000, respondedAt: 1_000, lengthMs: 30_000 }

function between(least: number, most: number): ClockBounds {
  return { least, most }
}

describe('the end of a lease', () => {
  it.each([
    ['at the start', 100_000, 20_000, 20_000, 20_000],
    ['at the end of a long transaction', 104_000, 24_000, 20_000, 24_000],
    ['before a write without a lease', 95_000, 15_000, 15_000, 20_000],
    ['at the latest time that the coordinator may have', 111_500, 31_500, 20_000, 31_500],
    ["in the coordinator's future", 111_501, 20_000, 20_000, 20_000],
  ])('appended %s', (_, appendedAt, expiresAt, heldUntil, expiredFrom) => {
    expect(leaseEndOf({ ...lease, appendedAt }, between(110_000, 110_500))).toEqual({
      expiresAt,
      heldUntil,
      expiredFrom,
    })
  })

  it.each([
    ['is known to 0.7 s', between(110_000, 110_700), 20_000],
    ['is known less well', between(110_000, 110_701), undefined],
    ['is bounded from below by the start', between(0, 99_700), 31_000],
    ['is at the start', between(0, 99_000), 31_000],
    ['was set back before the start', between(0, 98_999), undefined],
    ['is surely past the end', between(129_000, 500_000), 1_000],
    ['may be before the end', between(128_999, 500_000), undefined],
    ['has no upper bound, as before Kafka 3.8', between(129_000, unbounded.most), undefined],
  ])('when the clock %s', (_, bounds, expiresAt) => {
    expect(leaseEndOf(lease, bounds)?.expiresAt).toBe(expiresAt)
  })

  it.each(['startedAt', 'appendedAt'])('is unknown while the lease may be live by %s alone', (field) => {
    expect(leaseEndOf({ ...lease, [field]: 100_001 }, between(129_000, 500_000))).toBeUndefined()
  })
})

describe('probes', () => {
  it.each([
    [0, 900],
    [50, 1_400],
    [300, 3_900],
    [301, 3_900],
  ])('at a round trip of %i ms get %i ms', (roundTripMs, waitMs) => {
    expect(probeWaitMs(roundTripMs)).toBe(waitMs)
  })

  it.each([
    [undefined, between(4_900, 5_300)],
    [between(5_000, 5_600), between(4_900, 5_300)],
    [between(4_400, 5_000), between(4_900, 5_300)],
    [between(5_001, 5_600), between(5_001, 5_600)],
    [between(4_400, 4_999), between(4_400, 4_999)],
  ])('try the own clock first, unless the measurement %j contradicts it', (measured, guess) => {
    expect(guessOf(5_000, measured)).toEqual(guess)
  })

  it.each([
    [unbounded, true],
    [between(300, 300), true],
    [between(301, 900), false],
    [between(0, 299), false],
  ])('keep a guess if its middle lies in %o: %s', (bounds, isKept) => {
    expect(allows(bounds, between(100, 500))).toBe(isKept)
  })

  it('confirm a guess from both sides, and ask for an impossible time until the clock has an upper bound', () => {
    expect(timesToConfirm(between(100, 500), between(0, 900), 2_000)).toEqual([2_100, 2_500])
    expect(timesToConfirm(between(100, 500), unbounded, 2_000)).toEqual([2_100, 2_500, 2 ** 52])
  })

  const long = { ...lease, lengthMs: 63_000 }
  it.each([
    ['nothing once the clock is known', [lease], between(110_000, 110_700), []],
    ['nothing once the lease has expired', [lease], between(129_000, 500_000), []],
    ['the quarters of the bounds', [lease], between(110_000, 130_000), [117_000, 122_000, 127_000]],
    [
      'from the newest start to 1 s past the last end',
      [long, { ...lease, startedAt: 90_000 }],
      unbounded,
      [102_000, 105_000, 117_000, 165_000],
    ],
    [
      'the quarters once a probe past the last end has bounded the clock, with its rounding',
      [lease],
      between(110_000, 130_001.5),
      [117_000, 122_000, 127_000],
    ],
    ['for the lease that may be live', [lease, long], between(130_000, 134_000), [133_000, 134_000, 135_000]],
  ])('search %s', (_, leases, bounds, times) => {
    expect(timesToSearch(leases, bounds, 2_000)).toEqual(times)
  })
})
