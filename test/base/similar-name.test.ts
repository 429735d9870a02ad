import { expect, test } from 'vitest'
import { similarName } from '../../src/base/similar-name.js'

test.each([
  ['tokn', ['timeoutMs', 'token'], 'token'],
  ['TIMEOUTMS', ['timeoutMs'], 'timeoutMs'],
  ['timeout', ['signal', 'timeoutMs'], 'timeoutMs'],
  ['nmae', ['name'], 'name'],
  ['partitons', ['partition', 'partitions'], 'partitions'],
  ['fromBeginning', ['from'], 'from'],
  ['host', ['port'], undefined],
  ['topic', ['to'], undefined],
  ['KEY', ['KEY_PASSWORD'], undefined],
  ['', ['id'], undefined],
  [`from${'x'.repeat(200)}`, ['from'], undefined],
])('%s among %j is taken for %s', (name, known, meant) => {
  expect(similarName(name, known)).toBe(meant)
})
