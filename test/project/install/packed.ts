/** The package as npm packs it from a clean copy. All test files of a run share one archive. */
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { packageVersion } from '../../../src/version.js'
import { eventually } from '../../support/eventually.js'
import { projectPath, projectRoot } from '../../support/project-root.js'

export interface Packed {
  /** The folder that was packed. It is a git repository with all sources staged. */
  readonly copy: string
  readonly tarball: string
}

/** The first test file that asks does the packing, and the others wait for it. */
export async function packed(): Promise<Packed> {
  const scratch = process.env.MANDATE_TEST_SCRATCH
  if (scratch === undefined) throw new Error('MANDATE_TEST_SCRATCH is not set; name this test x.process.test.ts')
  const [copy, failure] = [join(scratch, 'copy'), join(scratch, 'packing-failure')]
  const name = `mandate-${packageVersion}.tgz`
  const tarball = join(scratch, name)
  const isFirst = mkdirSync(copy, { recursive: true }) !== undefined
  if (isFirst) {
    try {
      pack(copy)
      renameSync(join(copy, name), tarball)
    } catch (error) {
      writeFileSync(failure, `${error}\n${Object(error).stdout}`)
    }
  }
  await eventually(() => existsSync(tarball) || existsSync(failure))
  if (existsSync(failure)) throw new Error(readFileSync(failure, 'utf8'))
  return { copy, tarball }
}

function pack(copy: string): void {
  const isMade = /(?:^|\/)(?:\.git|node_modules|build|dist)$/
  cpSync(projectRoot, copy, { recursive: true, filter: (path) => !isMade.test(relative(projectRoot, path)) })
  git(copy, 'init', '--quiet', '--initial-branch=main')
  git(copy, 'add', '--all')
  // Python leaves this behind when one verifier imports another.
  cpSync(join(copy, 'LICENSE'), join(copy, 'golden-vectors/verify/__pycache__/mandate_vectors.pyc'))
  // An installation without development packages has nothing to build with, and must not fail.
  execFileSync('npm', ['run', '--silent', 'prepare'], { cwd: copy })
  symlinkSync(projectPath('node_modules'), join(copy, 'node_modules'))
  execFileSync('npm', ['pack', '--silent'], { cwd: copy })
}

export function git(cwd: string, ...words: readonly string[]): string {
  // Within a hook, git's own variables would point at the real repository.
  return execFileSync('git', words, { cwd, env: { PATH: process.env.PATH }, encoding: 'utf8' })
}
