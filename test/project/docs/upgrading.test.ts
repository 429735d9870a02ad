/** Users search the page on upgrading for the words of their error, so those words must be the source's. */
import { expect, test } from 'vitest'
import { filesBelow, sectionOf, textOf } from './pages.js'

const sources = filesBelow('src').map(textOf)

/** The words that begin a table's row in code font, and that no source file has. */
function misquotedIn(text: string): readonly string[] {
  const quoted = [...text.matchAll(/^\| `([^`]+)`/gm)].map(([, words = '']) => words)
  return quoted.filter((words) => !sources.some((source) => source.includes(words)))
}

test('each new error is quoted in the words of the source, and a wrong quote would be found', () => {
  const wrong = '| `words of no error` (`CONFIG`) | A cause. | A change. |'
  const section = sectionOf('docs/operations/upgrading.md', '## New errors')
  expect(misquotedIn(`${section}\n${wrong}`)).toEqual(['words of no error'])
})
