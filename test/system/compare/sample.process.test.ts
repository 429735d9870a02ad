/** A fixed sample of users' programs is no worse off than on the last release. */
import { expect, test } from 'vitest'
import { compare } from './compare.js'

test('80 draws are no worse than on the last release', async () => {
  const { code, output } = await compare('--seed 1 --draws 80')
  expect(output).toMatch(/^Comparing .*\n\n80 passed, 0 failed\n$/)
  expect(code).toBe(0)
})
