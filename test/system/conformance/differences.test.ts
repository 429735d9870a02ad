/** That docs/guides/testing.md lists the differences that the suite knows, each with its reason, and no other. */
import { expect, test } from 'vitest'
import { tableOf } from '../../project/docs/pages.js'
import { differences } from './differences.js'

test('the list of the documentation is the list of the suite', () => {
  const rows = tableOf('docs/guides/testing.md', '## Differences from Kafka')
  expect(rows.map(([name]) => name)).toEqual(differences.map(({ name }) => name))
  for (const [name, reason] of rows) expect([name, reason]).not.toContain('')
})
