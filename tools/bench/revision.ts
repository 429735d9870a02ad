/** Which commit this checkout is, and a build of another one for `--against`. */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { projectPath, projectRoot } from '../../test/support/project-root.js'

/** A built commit. Disposing of it removes its work tree. */
export interface Revision extends AsyncDisposable {
  /** What `loadLibrary` takes. */
  readonly folder: string
  /** Its abbreviated name. */
  readonly commit: string
}

/**
 * The commit of a checkout, with `-dirty` behind it if files differ; null where there is no repository. Results and the manual
 * do not count, so that several pages can be measured at one commit.
 */
export async function currentCommit(folder: string = projectRoot): Promise<string | null> {
  const commit = await git('-C', folder, 'rev-parse', '--short', 'HEAD').catch(() => null)
  if (commit === null) return null
  const changed = await git('-C', folder, 'diff', '--name-only', 'HEAD', '--', ':!docs', ':!tools/bench/results')
  return changed === '' ? commit : `${commit}-dirty`
}

/**
 * Builds a revision, on the dependencies of this checkout. Rejects if there is no such commit, with the compiler's words if it does not build, and
 * with the signal's reason when it aborts. Then nothing is left of it.
 */
export async function buildRevision(revision: string, signal: AbortSignal): Promise<Revision> {
  const commit = await git('rev-parse', '--verify', '--short', '--end-of-options', `${revision}^{commit}`).catch(() => {
    throw new Error(`"${revision}" names no commit of this repository; git log --oneline lists them`)
  })
  const folder = mkdtempSync(join(tmpdir(), 'mandate-bench-'))
  const remove = async (): Promise<void> => {
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
    await git('worktree', 'prune')
  }
  try {
    await git('worktree', 'add', '--detach', folder, commit)
    symlinkSync(projectPath('node_modules'), join(folder, 'node_modules'))
    await run('npm', ['run', 'build'], folder, signal)
  } catch (error) {
    await remove()
    signal.throwIfAborted()
    throw new Error(`"${revision}" (${commit}) does not build:\n${wordsOf(error)}`, { cause: error })
  }
  return { folder, commit, [Symbol.asyncDispose]: remove }
}

/** Whoever runs the benchmark trusts this checkout, also where it belongs to another user, as in CI. */
function git(...args: readonly string[]): Promise<string> {
  return run('git', ['-c', 'safe.directory=*', ...args], projectRoot)
}

/** Resolves with what the program wrote. When the signal aborts, it ends the program, and rejects once that is gone. */
async function run(program: string, args: readonly string[], folder: string, signal?: AbortSignal): Promise<string> {
  signal?.throwIfAborted()
  const running = promisify(execFile)(program, args, { cwd: folder })
  const end = (): void => void running.child.kill()
  signal?.addEventListener('abort', end)
  try {
    return (await running).stdout.trim()
  } finally {
    signal?.removeEventListener('abort', end)
  }
}

/** What a program that failed wrote, compilers to one output and npm to the other. */
function wordsOf(error: unknown): string {
  if (!(error instanceof Error && 'stdout' in error && 'stderr' in error)) return String(error)
  return `${error.stdout}${error.stderr}`.trim()
}
