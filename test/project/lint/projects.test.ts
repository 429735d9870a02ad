/** A wrong pattern in the settings of vitest would drop suites from CI, or let CI repeat a promise, without a failure. */
import { execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { relative } from 'node:path'
import { expect, test } from 'vitest'
import { projectPath, projectRoot } from '../../support/project-root.js'

test('each test file is in exactly one project besides `oldest`, and all promises are found', () => {
  const words = ['list', '--filesOnly', '--json', '--config', 'test/config/vitest.config.ts']
  const env = { ...process.env, MANDATE_TEST_TURN: 'all' }
  const output = execFileSync(projectPath('node_modules', '.bin', 'vitest'), words, { cwd: projectRoot, env })
  const listed: { file: string; projectName: string }[] = JSON.parse(String(output))
  const files = ['test', 'examples'].flatMap((folder) =>
    readdirSync(projectPath(folder), { recursive: true })
      .map((path) => `${folder}/${path}`)
      .filter((path) => /\.test\.(ts|mjs)$/.test(path) && !path.includes('node_modules')),
  )
  const once = listed.filter(({ projectName }) => projectName !== 'oldest')
  expect(once.map(({ file }) => relative(projectRoot, file)).toSorted()).toEqual(files.toSorted())
  expect(listed.filter(({ projectName }) => projectName === 'promises')).toHaveLength(8)
  expect(listed.filter(({ projectName }) => projectName === 'oldest')).toHaveLength(8)
})
