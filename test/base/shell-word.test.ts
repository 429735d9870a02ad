/** Real shells read each quoted text as that one word. */
import { execFileSync } from 'node:child_process'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { shellWord } from '../../src/base/shell-word.js'

const unit = fc.constantFrom(...'a7 \'"`$()\\!%*-~é\n\t\u001b\u200b')
const texts = fc.sample(fc.string({ unit }), { seed: 1, numRuns: 200 })

test.each(['sh', 'bash'])('%s reads each text unchanged', (shell) => {
  const printed = execFileSync(shell, ['-c', `printf '%s\\0' ${texts.map(shellWord).join(' ')}`], { encoding: 'utf8' })
  expect(printed.split('\0').slice(0, -1)).toEqual(texts)
})

test('a quoted text has no character that a terminal acts on, except newlines at its end', () => {
  for (const text of texts) expect(shellWord(text.replace(/\n+$/, ''))).not.toMatch(/[\p{Cc}\p{Cf}]/u)
})

test("the console's page quotes each text in the same way", async () => {
  const { commandLine, setClusterWords } = await import(
    new URL('../../src/cli/console/page/commands.js', import.meta.url).href
  )
  setClusterWords([])
  for (const text of texts.map((one) => `a${one}`))
    expect(commandLine('ls', [text])).toBe(`mandate ls ${shellWord(text)}`)
})
