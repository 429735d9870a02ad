/** The figures that users read, on the page of performance and in the README, are those of the pages of results. */
import { expect, test } from 'vitest'
import { type Headline, headlines } from '../../../tools/bench/headlines.js'
import { measures } from '../../../tools/bench/measures.js'
import { figuresOf, pathOfPage } from '../../../tools/bench/page.js'
import { noise, performancePage, standingOf, summarised } from '../../../tools/bench/summary.js'
import { readable } from '../../../tools/bench/table.js'
import { filesBelow, sectionOf, textOf } from '../../project/docs/pages.js'
import { projectPath } from '../../support/project-root.js'

const page = '<!-- summary one -->\nOld.\n<!-- /summary -->\n<!-- summary other -->\nKept.\n<!-- /summary -->\n'
const tableAt = (commit: string, load = 1): string => `<!-- bench --measure a -->

|**The a** (\`a\`, ms)|
|mandate|1|1,000|-|9,000|9|1|
|large|1|2,000|-|9,000|9|2|
|near|1|1,100|-|9,000|9|1.1|
|small|1|500|-|9,000|9|0.5|
|absent|-|-|-|-|-|-|

Measured at commit \`${commit}\`, on 2 cores. Load average at the start: ${load}.
`
const a: Headline = { measure: 'a', title: 'A', better: 'lower', rivals: [['large'], ['near'], ['small', 'S&L']] }

test.each([
  ['lower', 'large 2,000|near 1,100|S&L 500', [79, 158, 173.8, 316]],
  ['higher', 'S&L 500|near 1,100|large 2,000', [316, 173.8, 158, 79]],
] as const)('names wins and losses, and draws bars in proportion, if %s is better', (better, places, lengths) => {
  const files = summarised(page, 'one', tableAt('new'), [{ ...a, better }])
  expect(files.get(performancePage)).toContain(
    `|comparison|mandate|ahead of|level with|behind|\n|-|-|-|-|-|\n|A|**1,000 ms** (1–9,000 in 9 samples)|${places}|\n`,
  )
  expect(files.get(performancePage)).not.toContain('Old.')
  expect(files.get(performancePage)).toContain('Kept.')
  const chart = files.get('docs/reference/charts/a.svg') ?? ''
  expect([...chart.matchAll(/width="([\d.]+)" height="10"/g)].map(([, length]) => Number(length))).toEqual(lengths)
  expect(chart).toContain('>S&amp;L<')
})

test('gives the p99 and not the maximum, where there is one', () => {
  const results = tableAt('new').replace('|1,000|-|9,000|9|', '|1,000|4,000|9,000|100|')
  expect(summarised(page, 'one', results, [a]).get(performancePage)).toContain('|**1,000 ms** (p99 4,000)|')
})

test('gives the floor beside our figure, and refuses a floor without figures', () => {
  const summary = (floor: string): string | undefined =>
    summarised(page, 'one', tableAt('new'), [{ ...a, rivals: [['large']], floor }]).get(performancePage)
  expect(summary('small')).toContain('in 9 samples); bare requests 500|large 2,000|||')
  expect(() => summary('absent')).toThrow('no row "absent" for a')
})

test('names the one commit of all tables, and refuses tables of two', () => {
  expect(summarised(page, 'one', tableAt('new') + tableAt('new', 2), [a]).get(performancePage)).toContain(
    'Measured at commit `new`, on 2 cores.\n',
  )
  expect(() => summarised(page, 'one', tableAt('new') + tableAt('old'), [a])).toThrow(/`new`.*\n.*`old`/)
})

test('refuses a rival without figures, so that no loss is left out', () => {
  expect(() => summarised(page, 'one', tableAt('new'), [{ ...a, rivals: [['absent']] }])).toThrow(
    'no row "absent" for a',
  )
})

test('the page has each table and its charts; --update draws them again', async () => {
  // The tables share one page, and `--update` keeps only the last snapshot of a file.
  const files = new Map<string, string>()
  for (const [name, rows] of Object.entries(headlines)) {
    const before = files.get(performancePage) ?? textOf(performancePage)
    expect(before).toContain(`<!-- summary ${name} -->`)
    for (const [file, text] of summarised(before, name, textOf(pathOfPage(name)), rows)) files.set(file, text)
  }
  for (const [file, text] of files) await expect(text).toMatchFileSnapshot(projectPath(file))
})

test('the page shows each chart, and says what "level" means', () => {
  const text = textOf(performancePage)
  for (const file of filesBelow('docs/reference/charts')) expect(text).toContain(file.replace('docs/reference/', ''))
  expect(text).toContain(`"level" means within ${noise * 100} %`)
})

test.each(Object.values(headlines).flat())('the benchmark still measures each row of $measure', (headline) => {
  const measure = measures.find(({ name }) => name === headline.measure)
  for (const [start] of [[headline.variant?.subject ?? 'mandate'], [headline.floor ?? 'mandate'], ...headline.rivals]) {
    expect(
      measure?.subjects.filter(({ name }) => name.startsWith(start)),
      start,
    ).not.toEqual([])
  }
  expect(measure?.better).toBe(headline.better)
})

test("the README has the medians of an election and of Kafka's clients, and no other figures", () => {
  const medians = (page: string, measure: string, rivals: readonly string[]): readonly string[] => {
    const headline: Headline = { measure, title: '', better: 'lower', rivals: rivals.map((rival) => [rival]) }
    const { ours, others } = standingOf(headline, figuresOf(textOf(pathOfPage(page))))
    return [ours.median, ...others.map(({ value }) => value)].map(readable)
  }
  const stores = ['etcd', 'ZooKeeper', 'PostgreSQL']
  const table = [
    medians('roles', 'hand-over', stores),
    medians('crashes', 'crash', stores),
    medians('comparisons', 'kill', stores),
    medians('comparisons', 'write-one', stores),
  ]
  const throughput = medians('comparisons', 'write-512-200b', ['stock kafkajs', '@platformatic/kafka', 'Java client'])
  expect(sectionOf('README.md', '## Speed').match(/\d+(?:[,.]\d+)*/g)).toEqual([
    ...table.flat(),
    '6',
    '512',
    ...throughput,
  ])
})
