/** A user's project, with packages from the registry. */
import { execFile, execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { projectPath } from '../../support/project-root.js'

/** What a command printed, and its exit code. */
export async function runIn(
  cwd: string,
  command: string,
  words: readonly string[],
): Promise<Record<'code' | 'stdout' | 'stderr', unknown>> {
  try {
    return { code: 0, ...(await promisify(execFile)(command, words, { cwd })) }
  } catch (error) {
    if (error instanceof Error && 'stderr' in error && 'stdout' in error && 'code' in error) return error
    throw error
  }
}

/** Makes a project that has these packages and `service.mjs`. Like Yarn, it installs no peers. */
export function install(project: string, packages: readonly string[]): void {
  mkdirSync(project, { recursive: true })
  writeFileSync(join(project, 'package.json'), '{ "private": true }')
  cpSync(projectPath('test/project/install/service.mjs'), join(project, 'service.mjs'))
  execFileSync('npm', ['install', '--loglevel=error', '--no-audit', '--no-fund', '--legacy-peer-deps', ...packages], {
    cwd: project,
  })
}

export function filesIn(root: string): readonly string[] {
  const paths = readdirSync(root, { recursive: true, encoding: 'utf8' })
  // npm nests a dependency here if the project has another version of it.
  return paths.filter((path) => !path.startsWith('node_modules/') && statSync(join(root, path)).isFile()).sort()
}
