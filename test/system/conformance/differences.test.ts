/** docs/guides/testing.md lists exactly the differences of the suite, and gives a reason for each. */
import { expect, test } from 'vitest'
import { tableOf } from '../../project/docs/pages.js'
import { differences } from './differences.js'

test('the list of the documentation is the list of the suite', () => {
  const rows = tableOf('docs/guides/testing.md', '## Differences from Kafka')
  expect(rows.map(([name]) => name)).toEqual(differences.map(({ name }) => name))
  for (const [name, reason] of rows) expect([name, reason]).not.toContain('')
})
