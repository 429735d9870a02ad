/** Users search the page on upgrading for the words of their error, so those words must be the source's. */
import { expect, test } from 'vitest'
import { filesBelow, sectionOf, textOf } from './pages.js'

const sources = filesBelow('src').map(textOf)

/** The words that begin a table's row or a list's item in code font, and that no source file has. */
function misquotedIn(text: string): readonly string[] {
  const quoted = [...text.matchAll(/^[|-] `([^`]+)`/gm)].map(([, words = '']) => words)
  return quoted.filter((words) => !sources.some((source) => source.includes(words)))
}

test.each([
  ['## Upgrading from 3.0 to 3.1', '- `words of no error`: A change.'],
  ['### New errors', '| `words of no error` (`CONFIG`) | A cause. | A change. |'],
])('each error below "%s" is quoted in the words of the source, and a wrong quote would be found', (heading, wrong) => {
  const section = sectionOf('docs/operations/upgrading.md', heading)
  expect(misquotedIn(`${section}\n${wrong}`)).toEqual(['words of no error'])
})
