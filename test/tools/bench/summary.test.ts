import { describe, expect, test } from 'vitest'
import { headlines } from '../../../tools/bench/headlines.js'
import { measures } from '../../../tools/bench/measures.js'
import { figuresOf } from '../../../tools/bench/page.js'
import { summarised } from '../../../tools/bench/summary.js'
import { filesBelow, textOf } from '../../project/docs/pages.js'
import { projectPath } from '../../support/project-root.js'

const page = `<!-- summary -->
Old.
<!-- /summary -->

<!-- bench --measure a -->

|**The a** (\`a\`, ms)|
|mandate|1|1,000|-|9,000|9|1|
|large|1|2,000|-|9,000|9|2|
|near|1|1,100|-|9,000|9|1.1|
|small|1|500|-|9,000|9|0.5|
|absent|-|-|-|-|-|-|
`
const rows = [['mandate'], ['large'], ['near'], ['small', 'S&L'], ['absent']] as const

test.each([
  ['lower', 'Ahead of large. Level with near. Behind S&L.', [79, 158, 173.8, 316]],
  ['higher', 'Ahead of S&L. Level with near. Behind large.', [316, 173.8, 158, 79]],
] as const)('names wins and losses, and draws bars in proportion, if %s is better', (better, verdict, lengths) => {
  const files = summarised('docs/page.md', page, [{ measure: 'a', title: 'A', better, rows }])
  expect(files.get('docs/page.md')).toContain(`- **A:** 1,000 ms. ${verdict}\n`)
  expect(files.get('docs/page.md')).not.toContain('Old.')
  const chart = files.get('docs/charts/a.svg') ?? ''
  expect([...chart.matchAll(/width="([\d.]+)" height="10"/g)].map(([, length]) => Number(length))).toEqual(lengths)
  expect(chart).toContain('>S&amp;L<')
})

describe.each(Object.entries(headlines))('%s', (path, wanted) => {
  test('has the summary and the charts of its tables; --update draws them again', async () => {
    expect(textOf(path)).toContain('<!-- /summary -->')
    for (const [file, text] of summarised(path, textOf(path), wanted)) {
      await expect(text).toMatchFileSnapshot(projectPath(file))
    }
  })

  test.each(wanted)('has each row of the chart of $measure, and the benchmark still measures it', (headline) => {
    const subjects = expect.arrayContaining(
      headline.rows.map(([subject]) => expect.toSatisfy((name: string) => name.startsWith(subject))),
    )
    const figures = figuresOf(textOf(path)).find(({ name }) => name === headline.measure)
    const measure = measures.find(({ name }) => name === headline.measure)
    expect([...(figures?.medians.keys() ?? [])]).toEqual(subjects)
    expect(measure?.subjects.map(({ name }) => name)).toEqual(subjects)
    expect(measure?.better).toBe(headline.better)
  })
})

test('no chart is left over', () => {
  const drawn = Object.entries(headlines).flatMap(([path, wanted]) => [
    ...summarised(path, textOf(path), wanted).keys(),
  ])
  expect(drawn).toEqual(expect.arrayContaining([...filesBelow('docs/reference/charts')]))
})
