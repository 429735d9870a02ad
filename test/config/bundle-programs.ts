/**
 * Bundles the programs that tests start most often, once for each run of vitest. A bundle starts in half the time of its
 * 400 modules. `test/project/install` tests the package as it is published.
 */
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { projectPath } from '../support/project-root.js'

const programs = [
  'test/support/programs/member.js',
  ...['consumer', 'fleet', 'jobs', 'leases', 'shutdown', 'system/chaos', 'system/terms'].map(
    (at) => `test/${at}/programs/*.js`,
  ),
]

export async function setup(): Promise<() => void> {
  // Each project of vitest calls this. Without a build, `compiledProgram` says what to do.
  if (process.env.MANDATE_TEST_BUNDLES !== undefined || !existsSync(projectPath('build', 'test'))) return () => {}
  const folder = mkdtempSync(projectPath('build', 'bundled-'))
  const outdir = join(folder, 'build')
  process.env.MANDATE_TEST_BUNDLES = outdir
  await build({
    entryPoints: programs.map((program) => projectPath('build', program)),
    outbase: projectPath('build'),
    outdir,
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    logLevel: 'error',
  })
  return () => rmSync(folder, { recursive: true, force: true })
}
