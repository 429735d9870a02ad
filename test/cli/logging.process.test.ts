/** Not a quick test, because those share their modules, and this one replaces a module. */
import { expect, test, vi } from 'vitest'
import { openLogger } from '../../src/cli/logging.js'
import { writeError } from '../../src/cli/output/standard-error.js'

vi.mock('../../src/cli/output/standard-error.js')

test("the JSON log keeps an error's own fields, and shows its cause without a URL's password", () => {
  const cause = new Error('https://app:pw@proxy refused')
  openLogger('warn').warn({ err: Object.assign(new TypeError('failed', { cause }), { errno: -111 }) }, 'oops')
  const [line = ''] = vi.mocked(writeError).mock.lastCall ?? []
  const message = 'failed (https://app:***@proxy refused)'
  expect(JSON.parse(line).err).toMatchObject({ type: 'TypeError', errno: -111, message })
  expect(line).not.toContain(':pw@')
})
