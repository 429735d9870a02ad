import { expect, test } from 'vitest'
import { tableOf } from '../../../tools/bench/table.js'

test('a table has aligned columns, and says below it why a row has no figures', () => {
  const table = tableOf({
    name: 'write-one',
    title: 'One write at a time',
    unit: 'ms',
    better: 'lower',
    rows: [
      { subject: 'floor', min: 1.2345, median: 2, p99: 1234.5, max: 2000, runs: 100, ratio: 1 },
      { subject: 'Java', missing: 'no java on the PATH' },
      { subject: 'slow', failed: 'it gave up' },
      { subject: 'mandate', min: 0.000123, median: 2.5, p99: null, max: 3, runs: 99, ratio: 1.25 },
    ],
  })
  expect(table).toBe(`One write at a time (ms, lower is better)

| subject |      min | median |   p99 |   max | runs | median / baseline |
| ------- | -------: | -----: | ----: | ----: | ---: | ----------------: |
| floor   |     1.23 |      2 | 1,230 | 2,000 |  100 |                 1 |
| Java    |        - |      - |     - |     - |    - |                 - |
| slow    |   failed |      - |     - |     - |    - |                 - |
| mandate | 0.000123 |    2.5 |     - |     3 |   99 |              1.25 |

Java is left out: no java on the PATH

slow failed: it gave up`)
})
