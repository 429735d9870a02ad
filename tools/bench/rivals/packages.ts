/** Installs the packages of the rivals, which the project itself does without. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { projectPath } from '../../../test/support/project-root.js'

const folder = projectPath('tools/bench/rivals')
export const requireRival: NodeJS.Require = createRequire(join(folder, 'package.json'))

let outcome: { readonly failure: string | undefined } | undefined

/** Installs the packages at the first call, unless they are there. Says why that failed; undefined if they are there now. */
export function missingPackages(): string | undefined {
  outcome ??= { failure: areInstalled() ? undefined : install() }
  return outcome.failure
}

function areInstalled(): boolean {
  const installed = join(folder, 'node_modules', '.package-lock.json')
  if (!existsSync(installed)) return false
  // npm leaves out the project itself, and the packages for other platforms.
  const { '': _project, ...wanted } = packagesOf(join(folder, 'package-lock.json'))
  const found = packagesOf(installed)
  return Object.entries(wanted).every(([name, one]) =>
    name in found ? isDeepStrictEqual(found[name], one) : Object(one).optional === true,
  )
}

function packagesOf(lockFile: string): Readonly<Record<string, unknown>> {
  return JSON.parse(readFileSync(lockFile, 'utf8')).packages
}

function install(): string | undefined {
  console.error(`Installing the packages of the rivals: npm ci in ${folder} ...`)
  try {
    // Restate's package would report its installation.
    execFileSync('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: folder, stdio: 'pipe' })
    return undefined
  } catch (error) {
    return error instanceof Error ? error.message.trim() : String(error)
  }
}
