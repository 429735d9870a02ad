/** The tutorials, each on a fresh dev broker. */
import { expect, test } from 'vitest'
import { textOf } from './pages.js'
import { followTutorial } from './tutorial.js'

test('the tutorial works as printed, from an empty folder', async () => {
  const terms = await followTutorial(textOf('docs/tutorial.md'))
  expect(terms).toHaveLength(3)
  expect(terms).toEqual([...new Set(terms)].sort((a, b) => a - b))
})

test("the first steps with entities work as printed, after the tutorial's install", async () => {
  const [install] = textOf('docs/tutorial.md').split('## Start the dev broker')
  await followTutorial(install + textOf('docs/tutorial-entities.md'))
})
