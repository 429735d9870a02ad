/** Gives the test files of one run a common folder outside the project, in `MANDATE_TEST_SCRATCH`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export function setup(): () => void {
  // Each project of vitest calls this.
  if (process.env.MANDATE_TEST_SCRATCH !== undefined) return () => {}
  const folder = mkdtempSync(join(tmpdir(), 'mandate-run-'))
  process.env.MANDATE_TEST_SCRATCH = folder
  return () => rmSync(folder, { recursive: true, force: true })
}
