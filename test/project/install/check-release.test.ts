/** The check that stands between a tag and its publication. */
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { projectPath } from '../../support/project-root.js'

function check(words: readonly string[], changes: Record<string, string> = {}) {
  const cwd = mkdtempSync(join(tmpdir(), 'mandate-release-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  mkdirSync(join(cwd, 'docs'))
  const files = {
    'package.json': '{ "version": "1.2.3", "repository": { "url": "owner/name" } }',
    'README.md': 'npm install mandate',
    'docs/tutorial.md': 'npm install mandate',
    ...changes,
  }
  for (const [path, text] of Object.entries(files)) writeFileSync(join(cwd, path), text)
  const script = projectPath('tools/package/check-release.mjs')
  const { status, stderr } = spawnSync(process.execPath, [script, ...words], { cwd, encoding: 'utf8' })
  return { status, problems: stderr.split('\n').filter(Boolean) }
}

test('a package that is ready passes', () => {
  expect(check(['v1.2.3'])).toEqual({ status: 0, problems: [] })
})

test('a tag that differs from the version is refused', () => {
  expect(check(['v1.2.30'])).toEqual({
    status: 1,
    problems: [expect.stringContaining('The tag is v1.2.30, but package.json has version 1.2.3')],
  })
})

test('a missing repository and each page that calls the package unpublished are listed together', () => {
  const changes = {
    'package.json': '{ "version": "1.2.3" }',
    'README.md': 'The package is not on the npm registry yet.',
    'docs/tutorial.md': 'mandate is not on the\nnpm registry yet.',
  }
  expect(check(['v1.2.3'], changes)).toEqual({
    status: 1,
    problems: [
      expect.stringContaining('package.json has no repository'),
      expect.stringContaining('README.md says "not on the npm registry yet"'),
      expect.stringContaining('docs/tutorial.md says "not on the npm registry yet"'),
    ],
  })
})

test('a call without a tag gets the usage', () => {
  expect(check([])).toEqual({ status: 2, problems: [expect.stringContaining('Give one tag')] })
})
