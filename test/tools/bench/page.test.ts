import { expect, test } from 'vitest'
import { measures } from '../../../tools/bench/measures.js'
import { readOptions } from '../../../tools/bench/options.js'
import { figuresOf, pageNames, pathOfPage, runsOf, withTable } from '../../../tools/bench/page.js'
import type { Result } from '../../../tools/bench/result.js'
import { filesBelow, textOf } from '../../project/docs/pages.js'

const result = (name: string, median: number): Result => ({
  name,
  title: `The ${name}`,
  unit: 'ms',
  better: 'lower',
  rows: [{ subject: 'mandate', min: 1, median, p99: null, max: 1234.5, runs: 9, ratio: 1 }],
})

test('a run replaces its own table and commit, and leaves the others and the text', () => {
  const empty = '<!-- bench --measure a,b -->\n\nText.\n\n<!-- bench --measure c -->\n'
  expect(runsOf(empty)).toEqual([
    ['--measure', 'a,b'],
    ['--measure', 'c'],
  ])
  const half = withTable(empty, ['--measure', 'a,b'], [result('a', 7)], 'commit `old`.')
  const old = withTable(half, ['--measure', 'c'], [result('c', 4)], 'commit `old`.')
  const page = withTable(old, ['--measure', 'a,b'], [result('a', 2), result('b', 3)], 'commit `new`.')
  expect(figuresOf(page).map(({ where }) => where)).toEqual(['commit `new`.', 'commit `new`.', 'commit `old`.'])
  expect(figuresOf(page)[0]?.rows).toEqual([{ subject: 'mandate', min: 1, median: 2, p99: null, max: 1230, runs: 9 }])
  expect(page).toBe(`<!-- bench --measure a,b -->

|subject|min|median|p99|max|runs|ratio|
|-|-:|-:|-:|-:|-:|-:|
|**The a** (\`a\`, ms)|
|mandate|1|2|-|1,230|9|1|
|**The b** (\`b\`, ms)|
|mandate|1|3|-|1,230|9|1|

Measured at commit \`new\`.

Text.

<!-- bench --measure c -->

|subject|min|median|p99|max|runs|ratio|
|-|-:|-:|-:|-:|-:|-:|
|**The c** (\`c\`, ms)|
|mandate|1|4|-|1,230|9|1|

Measured at commit \`old\`.
`)
})

const paths = pageNames.map(pathOfPage)

test('--page can renew each page of results that asks for a run', () => {
  const asking = filesBelow('tools/bench/results').filter((path) => runsOf(textOf(path)).length > 0)
  expect(asking.toSorted()).toEqual(paths.toSorted())
})

test.each(paths)('each table of %s has figures for all measures that it asks for', (path) => {
  const page = textOf(path)
  const asked = runsOf(page).flatMap((args) => {
    const options = readOptions(args, measures)
    return options === 'help' ? [] : options.measures.map(({ name }) => name)
  })
  expect(asked).not.toEqual([])
  expect(figuresOf(page).map(({ name }) => name)).toEqual(asked)
  expect(page.match(/\|\n\nMeasured at /g), 'a line "Measured at" below each table').toHaveLength(runsOf(page).length)
  expect(page.match(/^\| ?subject ?\|/gm)).toHaveLength(runsOf(page).length)
  expect(page).not.toMatch(/\|(failed|-)\|-\|/)
})
