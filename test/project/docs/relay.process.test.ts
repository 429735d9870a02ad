/** The test in the guide "Relay a feed" passes with the example. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { freePort } from '../../support/free-ports.js'
import { projectPath } from '../../support/project-root.js'
import { recipeOf } from './recipe-trial.js'

test("the guide's test of the relay passes", async () => {
  const port = await freePort()
  // `fork` would pass this process's flags on to the relay.
  const code = `process.execArgv = []\n${recipeOf('relay.md', '## Test it').replaceAll('8081', String(port))}`
  const flags = ['--input-type=module', '--eval', code]
  const { stdout } = await promisify(execFile)(process.execPath, flags, { cwd: projectPath('examples') })
  expect(stdout).toContain('resumes after 3')
  expect(stdout).toContain('pass 1')
})
