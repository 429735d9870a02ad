/** Users search the page on upgrading for the words of their error, so those words must be the source's. */
import { expect, test } from 'vitest'
import { filesBelow, sectionOf, textOf } from './pages.js'

const sources = filesBelow('src').map(textOf)
const rows = sectionOf('docs/operations/upgrading.md', '## New errors').matchAll(/^\| `([^`]+)`/gm)
const quoted = [...rows].map(([, words = '']) => words)

test('each new error is quoted in the words of the source', () => {
  expect(quoted).toContain('returned while this process led')
  expect(quoted.filter((words) => !sources.some((source) => source.includes(words)))).toEqual([])
})
