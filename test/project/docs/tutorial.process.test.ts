/** The tutorials, each on a fresh dev broker. */
import { expect, test } from 'vitest'
import { sectionOf, textOf } from './pages.js'
import { followTutorial } from './tutorial.js'

test('the tutorial works as printed, from an empty folder', async () => {
  const terms = await followTutorial(textOf('docs/tutorial.md'))
  expect(terms).toHaveLength(3)
  expect(terms).toEqual([...new Set(terms)].sort((a, b) => a - b))
})

test("the first steps with entities work as printed, after the tutorial's install", async () => {
  await followTutorial(sectionOf('docs/tutorial.md', '## Install the package') + textOf('docs/tutorial-entities.md'))
})
