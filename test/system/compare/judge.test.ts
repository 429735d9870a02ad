/** The rules by which the comparison draws and judges. */
import { expect, test } from 'vitest'
import { drawOf, filterTextOf, parseFilter } from './draw.js'
import { brokenPromise, isBetween, type Measures, worseMeasures } from './judge.js'

const drawn = (filter: string) => drawOf(1, parseFilter(filter))
const [sound, unsound] = [drawn('feature=read,habit=throws'), drawn('feature=read,habit=logs')]
const usual: Measures = {
  ...{ lost: 0, doubled: 0, finishS: 100, delayS: 10, errors: 0 },
  ...{ unhealthyS: 0, largestShare: 0.2, requestsPerS: 10, storedBytes: 1_000 },
}

test('a filter changes only its own dimensions, and a printed draw is drawn again from any seed', () => {
  for (let seed = 1; seed <= 200; seed++) {
    const draw = drawOf(seed)
    expect(drawOf(seed, parseFilter('trouble=outage'))).toEqual({ ...draw, trouble: expect.stringMatching(/^outage:/) })
    expect(drawOf(0, parseFilter(filterTextOf(draw)))).toEqual({ ...draw, seed: 0 })
  }
})

test.each(Object.keys(usual) as (keyof Measures)[])(
  '%s is worse only beyond its tolerance and allowance',
  (measure) => {
    const worse = { ...usual, [measure]: 10 * usual[measure] + 20 }
    const allowing = (more: number) => [{ release: '', reason: '', allowance: () => ({ [measure]: more }) }]
    expect(worseMeasures(sound, usual, { ...usual, [measure]: 1.3 * usual[measure] }, [])).toEqual([])
    expect(worseMeasures(sound, usual, worse, allowing(1))).toEqual([measure])
    expect(worseMeasures(sound, usual, worse, allowing(worse[measure]))).toEqual([])
  },
)

test('a run that finishes sooner may make its requests sooner', () => {
  expect(worseMeasures(sound, usual, { ...usual, requestsPerS: 30, finishS: 30 }, [])).toEqual([])
})

test('only a program without a promise may stop, and only if it then loses less', () => {
  const [losing, stopped] = [
    { ...usual, lost: 3 },
    { ...usual, finishS: 900 },
  ]
  expect(worseMeasures(unsound, losing, stopped, [])).toEqual([])
  expect(worseMeasures(unsound, usual, stopped, [])).toEqual(['finishS'])
  expect(worseMeasures(sound, losing, stopped, [])).toEqual(['finishS'])
})

test.each([
  ['feature=read,habit=throws', true, true],
  ['feature=worker,habit=throws', true, false],
  ['feature=read,habit=logs', false, false],
])('%s: a loss breaks a promise: %s; a double: %s', (filter, ...expected) => {
  const broken = [{ lost: 1 }, { doubled: 1 }].map((more) => brokenPromise(drawn(filter), { ...usual, ...more }))
  expect(broken.map(Boolean)).toEqual(expected)
})

test.each([
  ['3.0.0', '2.0.0', '3.0.0', true],
  ['3.0.0', '3.0.0', '3.1.0-dev.0', false],
  ['3.1.0', '2.0.0', '3.0.0', false],
  ['3.1.0', '3.0.0', '3.1.0-dev.0', true],
  ['3.1.0', '3.1.0-dev.0', '3.1.0-dev.0', true],
  ['3.10.0', '3.9.0', '3.10.0', true],
])('a difference of %s counts between %s and %s: %s', (release, older, newer, expected) => {
  expect(isBetween(release, older, newer)).toBe(expected)
})
