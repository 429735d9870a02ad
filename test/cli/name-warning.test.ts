/** Names that look like another one are warned of; all others are not. */
import { expect, test } from 'vitest'
import { nameWarning } from '../../src/cli/settings/name-warning.js'

test.each(['orders', 'größe 角色', 'a\\b', '-'])('%j is plain', (name) => {
  expect(nameWarning('role', name)).toBeUndefined()
})

test.each([
  ['orders ', 'The role "orders " is not the same as "orders"'],
  ['\torders', 'The role "\\u{9}orders" is not the same as "orders"'],
  ['orders\r', 'Scripts that are saved with CR LF'],
])('%j is not', (name, warning) => {
  expect(nameWarning('role', name)).toContain(warning)
})
