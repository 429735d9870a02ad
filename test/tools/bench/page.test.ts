import { expect, test } from 'vitest'
import { textOf } from '../../project/docs/pages.js'
import { measures } from './measures.js'
import { readOptions } from './options.js'
import { performancePage, runsOf, scalePage, withFigures } from './page.js'
import type { Result } from './result.js'

const result = (name: string, median: number): Result => ({
  name,
  title: `The ${name}`,
  unit: 'ms',
  better: 'lower',
  rows: [{ subject: 'mandate', min: 1, median, p99: null, max: 1234.5, runs: 9, ratio: 1 }],
})

test('a new run replaces all figures of the old one, and leaves the text', () => {
  const empty = '<!-- machine -->\n\nOld.\n\n<!-- bench --measure a,b -->\n\nText.\n\n<!-- bench --measure c -->\n'
  expect(runsOf(empty)).toEqual([
    ['--measure', 'a,b'],
    ['--measure', 'c'],
  ])
  const old = withFigures(empty, 'There,\nthen.', [[result('a', 7)], [result('c', 8)]])
  expect(withFigures(old, 'Here.', [[result('a', 2), result('b', 3)], [result('c', 4)]])).toBe(`<!-- machine -->

Here.

<!-- bench --measure a,b -->

|subject|min|median|p99|max|runs|ratio|
|-|-:|-:|-:|-:|-:|-:|
|**The a** (\`a\`, ms)|
|mandate|1|2|-|1,230|9|1|
|**The b** (\`b\`, ms)|
|mandate|1|3|-|1,230|9|1|

Text.

<!-- bench --measure c -->

|subject|min|median|p99|max|runs|ratio|
|-|-:|-:|-:|-:|-:|-:|
|**The c** (\`c\`, ms)|
|mandate|1|4|-|1,230|9|1|
`)
})

test.each([performancePage, scalePage])('each table of %s has figures for all measures that it asks for', (path) => {
  const page = textOf(path)
  const asked = runsOf(page).flatMap((args) => {
    const options = readOptions(args, measures)
    return options === 'help' ? [] : options.measures.map(({ name }) => name)
  })
  expect(asked).not.toEqual([])
  expect([...page.matchAll(/^\|\*\*.*\(`([\w-]+)`/gm)].map(([, name]) => name)).toEqual(asked)
  expect(page.match(/^\| ?-/gm)).toHaveLength(runsOf(page).length)
  expect(page).not.toMatch(/\|(failed|-)\|-\|/)
})
