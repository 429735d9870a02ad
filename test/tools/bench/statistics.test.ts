import { describe, expect, test } from 'vitest'
import { centreInterval, summarise } from '../../../tools/bench/statistics.js'

const upTo = (count: number): readonly number[] => Array.from({ length: count }, (_, index) => index + 1)

describe('a summary', () => {
  test('gives the nearest ranks of the samples, whatever their order', () => {
    expect(summarise(upTo(100).toReversed())).toEqual({ min: 1, median: 50, p99: 99, max: 100, runs: 100 })
    expect(summarise([7])).toEqual({ min: 7, median: 7, p99: null, max: 7, runs: 1 })
  })

  test('of fewer than 100 samples has no 99th percentile', () => {
    expect(summarise(upTo(99))).toMatchObject({ p99: null, max: 99 })
  })

  test('of nothing is refused', () => {
    expect(() => summarise([])).toThrow('no samples')
  })
})

describe('the interval of the centre', () => {
  // The largest statistic that is significant at 0.01, two-sided, by the published tables of the test.
  test.each([
    [8, 0],
    [9, 1],
    [10, 3],
    [15, 15],
    [20, 37],
  ])('of %i samples agrees with the tables: %i', (count, critical) => {
    // All ranks are positive but those that sum up to the statistic, so the interval of the first is just above 0.
    const withStatistic = (statistic: number): readonly number[] => negated(upTo(count), statistic)
    expect(centreInterval(withStatistic(critical), 0.99)?.low).toBeGreaterThan(0)
    expect(centreInterval(withStatistic(critical + 1), 0.99)?.low).toBeLessThanOrEqual(0)
  })

  test('lies around the samples of an unchanged measure', () => {
    expect(centreInterval([-3, 2, -1, 1, -2, 3, 0, 0, -4, 4], 0.99)).toEqual({ low: -3, high: 3 })
  })

  test('needs eight samples for 99 %', () => {
    expect(centreInterval(upTo(7), 0.99)).toBeUndefined()
    expect(centreInterval([], 0.99)).toBeUndefined()
  })
})

/** The ranks, of which those with the given sum are negative. */
function negated(ranks: readonly number[], sum: number): readonly number[] {
  let left = sum
  return ranks.toReversed().map((rank) => {
    if (rank > left) return rank
    left -= rank
    return -rank
  })
}
