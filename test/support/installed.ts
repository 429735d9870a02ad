/** The large installs of `test/config/installs`, which the root's `npm ci` leaves out. */
import { execFile } from 'node:child_process'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { projectPath } from './project-root.js'

/** Resolves with the folder, after installing its packages if they are missing or old. Use each from one test file only. */
export async function installed(name: string): Promise<string> {
  const folder = projectPath('test/config/installs', name)
  const changedAt = (path: string): number => statSync(join(folder, path), { throwIfNoEntry: false })?.mtimeMs ?? 0
  if (changedAt('node_modules/.package-lock.json') < changedAt('package-lock.json')) {
    await promisify(execFile)('npm', ['ci', '--no-audit', '--no-fund', '--prefix', folder], { timeout: 300_000 })
  }
  return folder
}
