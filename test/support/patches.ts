/** Applies the patches that put known faults into a copy of the sources. A hunk needs no context, so changes beside it leave it valid. */
import { execFileSync } from 'node:child_process'
import { dirname } from 'node:path'

/** `folder` holds `src`. @throws git's message if the patch does not apply */
export function applyPatch(patch: string, folder: string): void {
  // Within a repository, git would take the paths for that repository's.
  const env = { ...process.env, GIT_DIR: '/dev/null', GIT_CEILING_DIRECTORIES: dirname(folder) }
  const options = { cwd: folder, env, stdio: 'pipe', timeout: 60_000 } as const
  execFileSync('git', ['apply', '--unidiff-zero', '--whitespace=nowarn', patch], options)
}
