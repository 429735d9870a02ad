/** The file of `fleet state --set` warns when its encoding is a guess. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import * as standardError from '../../src/cli/output/standard-error.js'
import { readStateFile } from '../../src/cli/state-file.js'

async function read(bytes: Buffer): Promise<{ state: object; warnings: string[] }> {
  const folder = mkdtempSync(join(tmpdir(), 'mandate-state-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'state.json'), bytes)
  using writeError = vi.spyOn(standardError, 'writeError').mockReturnValue()
  return { state: await readStateFile(join(folder, 'state.json')), warnings: writeError.mock.calls.flat() }
}

test.each([
  ['Łódź in Windows-1250', '\xa3\xf3d\x9f', '£ódŸ', '"£ódŸ"'],
  ['Омск in Windows-1251', '\xce\xec\xf1\xea', 'Îìñê', '"Îìñê"'],
  ['a right word before a wrong one', 'K\xf6ln to \xa3\xf3d\x9f', 'Köln to £ódŸ', '"Köln", "£ódŸ"'],
])('%s is read as Windows-1252, and the warning shows how', async (_, bytes, city, words) => {
  expect(await read(Buffer.from(`{"city":"${bytes}"}`, 'latin1'))).toEqual({
    state: { city },
    warnings: [expect.stringContaining(`Windows-1252, which gives ${words}. If that is wrong, save it as UTF-8`)],
  })
})

test('the warning is short and has no control character, whatever the file holds', async () => {
  const { warnings } = await read(Buffer.from(JSON.stringify(['\x8d\x9d\xe9'.repeat(9_999)]), 'latin1'))
  expect(warnings).toEqual([expect.stringMatching(/^\P{Cc}{100,1500}\n$/u)])
})

test.each([
  ['', 'utf8'],
  ['\ufeff', 'utf8'],
  ['\ufeff', 'utf16le'],
] as const)('%j before %s gives no warning', async (mark, encoding) => {
  expect(await read(Buffer.from(`${mark}{"city":"Łódź"}`, encoding))).toEqual({ state: { city: 'Łódź' }, warnings: [] })
})

test('an integer whose digits would change is refused', async () => {
  await expect(read(Buffer.from('{"ids":[9007199254740993]}'))).rejects.toThrow('has the number 9007199254740993')
})
