/** The tutorial on a fresh dev broker. */
import { test } from 'vitest'
import { textOf } from './pages.js'
import { followTutorial } from './tutorial.js'

test('the tutorial works as printed, from an empty folder', () => followTutorial(textOf('docs/tutorial.md')))
