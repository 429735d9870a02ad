import { expect, test } from 'vitest'
import { comparisonOf } from '../../../tools/bench/against.js'
import type { Measure } from '../../../tools/bench/measure.js'
import { changesOf } from '../../../tools/bench/table.js'

const writes: Measure = { name: 'writes', title: 'Writes', unit: 'ms', better: 'lower', rounds: 10, subjects: [] }

/** Ten rounds with one sample of each build, which differ by a factor, and by up to 4 % from round to round. */
function rounds(factor: number): Parameters<typeof comparisonOf>[1] {
  return Array.from({ length: 10 }, (_, round) => {
    const noise = 1 + ((round * 7) % 10) / 125 - 0.036
    return [
      { subject: 'old', samples: [10 + round] },
      { subject: 'new', samples: [(10 + round) * factor * noise] },
    ]
  })
}

test('a change that exceeds the noise is told in its direction', () => {
  const slower = comparisonOf(writes, rounds(1.2))
  const more = comparisonOf({ ...writes, name: 'rate', better: 'higher' }, rounds(1.2))
  expect([slower.verdict, more.verdict]).toEqual(['worse', 'better'])
  expect(comparisonOf(writes, rounds(0.8)).verdict).toBe('better')
  expect(slower.interval?.low).toBeGreaterThan(1.15)
  expect(slower.interval?.high).toBeLessThan(1.25)
  expect(changesOf([slower, more])).toMatch(
    /^Moved beyond the noise:\n {2}writes: worse, the median is 1\.1\d to 1\.2\d? times the old one\n {2}rate: better, /,
  )
})

test('a change within the noise is none', () => {
  const comparison = comparisonOf(writes, rounds(1.01))
  expect(comparison.verdict).toBe('unchanged')
  expect(changesOf([comparison])).toBe('Nothing moved beyond the noise.')
})

test('too few rounds, and a build that failed, leave the verdict open', () => {
  expect(comparisonOf(writes, rounds(2).slice(0, 7)).verdict).toBe('unknown')
  const failed = comparisonOf(writes, [
    ...rounds(2),
    [
      { subject: 'old', samples: [1] },
      { subject: 'new', failed: 'no such option' },
    ],
  ])
  expect(failed).toMatchObject({ verdict: 'unknown', interval: null })
  expect(failed.rows).toMatchObject([
    { subject: 'old', runs: 11 },
    { subject: 'new', failed: 'no such option' },
  ])
  expect(changesOf([failed])).toBe('Nothing moved beyond the noise.\nToo few figures to tell: writes')
})
