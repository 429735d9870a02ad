import { execFileSync } from 'node:child_process'
import { appendFileSync, cpSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { loadLibrary } from '../../../tools/bench/measure.js'
import { buildRevision, currentCommit } from '../../../tools/bench/revision.js'
import { projectRoot } from '../../support/project-root.js'

let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'mandate-revision-test-'))
  vi.stubEnv('TMPDIR', folder)
})
afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(folder, { recursive: true })
})

const git = (...args: readonly string[]): string =>
  execFileSync('git', ['-c', 'safe.directory=*', ...args], { cwd: projectRoot, encoding: 'utf8' }).trim()

function expectNothingLeft(): void {
  expect(readdirSync(folder)).toEqual([])
  expect(git('worktree', 'list')).not.toContain(folder)
}

test('changed code makes a checkout dirty, and written results do not', async () => {
  expect(await currentCommit(folder)).toBeNull()
  git('-C', folder, 'init', '--quiet')
  const [code, ...results] = ['src/index.ts', 'tools/bench/results/crashes.md', 'docs/reference/performance.md']
  for (const file of [code, ...results]) cpSync(join(projectRoot, file), join(folder, file))
  git('-C', folder, 'add', '.')
  git('-C', folder, '-c', 'user.name=test', '-c', 'user.email=test@localhost', 'commit', '--message=Copy')
  const commit = git('-C', folder, 'log', '--format=%h')

  for (const file of results) appendFileSync(join(folder, file), '\n')
  expect(await currentCommit(folder)).toBe(commit)
  appendFileSync(join(folder, code), '\n')
  expect(await currentCommit(folder)).toBe(`${commit}-dirty`)
})

test('a commit is built in a work tree that goes with it', async () => {
  {
    await using revision = await buildRevision('HEAD', new AbortController().signal)
    expect(git('rev-parse', 'HEAD')).toMatch(new RegExp(`^${revision.commit}`))
    expect(await loadLibrary(revision.folder)).toHaveProperty('CoordinationClient')
  }
  expectNothingLeft()
})

test('an abort during the build leaves nothing', async () => {
  const interrupted = new AbortController()
  const building = buildRevision('HEAD', interrupted.signal)
  const outcome = expect(building).rejects.toThrow('enough')
  const isBuilding = (): boolean => readdirSync(folder).some((name) => existsSync(join(folder, name, 'node_modules')))
  while (!isBuilding()) await delay(5)
  interrupted.abort(new Error('enough'))
  await outcome
  expectNothingLeft()
})

test('a name without a commit, and a commit that does not build, are told', async () => {
  const { signal } = new AbortController()
  await expect(buildRevision('no-such-branch', signal)).rejects.toThrow('"no-such-branch" names no commit')
  await expect(buildRevision('--all', signal)).rejects.toThrow('"--all" names no commit')
  const empty = git('hash-object', '-t', 'tree', '-w', '/dev/null')
  for (const who of ['AUTHOR', 'COMMITTER']) {
    vi.stubEnv(`GIT_${who}_NAME`, 'test')
    vi.stubEnv(`GIT_${who}_EMAIL`, 'test@localhost')
    vi.stubEnv(`GIT_${who}_DATE`, '2000-01-01T00:00:00Z')
  }
  const commit = git('commit-tree', '-m', 'Hold nothing', empty)
  await expect(buildRevision(commit, signal)).rejects.toThrow(/does not build:\n[\s\S]*package\.json/)
  expectNothingLeft()
})
