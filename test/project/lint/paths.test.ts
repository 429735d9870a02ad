/** The project works in a folder such as `My Projects/café`. */
import { expect, test } from 'vitest'
import { setLocaleForJava } from '../../support/java-locale.js'
import { filesBelow, textOf } from '../docs/pages.js'

/** A URL writes a blank as `%20`, so only `fileURLToPath` and `pathToFileURL` convert between the two. */
const byHand =
  /(?:import\.meta\.url|pathToFileURL\(.*|import\.meta\.resolve\(.*)\)*\.(?:pathname|slice|replace)\b|file:\/\/(?:\$\{|' \+)/

test('no file converts between a file URL and a path by hand', () => {
  const paths = ['src', 'test', 'tools', 'examples', '.ci']
    .flatMap(filesBelow)
    .filter((path) => /\.[cm]?[jt]s$/.test(path) && !path.includes('/node_modules/'))
  expect(paths).toContain('test/config/vitest.config.ts')
  expect(paths.filter((path) => byHand.test(textOf(path)))).toEqual([])
})

test.each([
  ['/My Projects/café', process.platform === 'linux' ? 'C.UTF-8' : 'C'],
  ['/My Projects/cafe', 'C'],
])('Java under %s gets the locale %s', (root, locale) => {
  const environment = { LC_ALL: 'C' }
  setLocaleForJava(root, environment)
  expect(environment.LC_ALL).toBe(locale)
})
