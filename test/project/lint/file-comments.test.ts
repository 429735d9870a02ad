/** A reader learns the job of a source file from its first lines. */
import { expect, test } from 'vitest'
import { filesBelow, textOf } from '../docs/pages.js'

/** Their names say all: each holds the codec of one request. */
const codecs = /^src\/(kafka\/wire\/protocol|testing\/dev-broker\/codecs)\//
const installedOrBuilt = /\/(node_modules|build)\//

test('each source file begins with a comment that states its job', () => {
  const paths = ['src', 'tools']
    .flatMap(filesBelow)
    .filter((path) => /\.(ts|mjs)$/.test(path) && !codecs.test(path) && !installedOrBuilt.test(path))
  expect(paths.filter((path) => !/^(?:#!.*\n)?\/\*\*[\s*]*[^\s*/]/.test(textOf(path)))).toEqual([])
})
