/**
 * Builds of earlier releases, for suites in which two versions of this project meet.
 *
 * Git gives the sources of a release's commit. They are compiled once into `build/older/<commit>/`, and run on the
 * dependencies of the current tree.
 */
import { execFile } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { projectPath, projectRoot } from '../../support/project-root.js'

const run = promisify(execFile)

export interface Release {
  readonly version: string
  /** Not a tag, because a clone may lack tags. */
  readonly commit: string
  /** The commit's own program for `live-member.ts`, without its extension. */
  readonly memberProgram: string
}

/** The first release of the coordination format. */
export const firstRelease: Release = {
  version: '0.1.0',
  commit: '4b1b089465042f91116641b4440f7b165f8c1609',
  memberProgram: 'test/client/programs/member',
}

/** The first release of fleets, notes, jobs and the lease store. */
export const fleetRelease: Release = {
  version: '0.2.0',
  commit: '097cc3f134b17b1f86f8cefe9a32044fd4738398',
  memberProgram: 'test/support/programs/member',
}

/** The first release of entity state, remembered ids and positions. */
export const durableRelease: Release = {
  version: '0.3.0',
  commit: '7ee88bc80469636eb2f9a2369a8c26aad12ac392',
  memberProgram: 'test/support/programs/member',
}

/** The first release of state by partition, messages and timers. */
export const messagesRelease: Release = {
  version: '0.4.0',
  commit: 'fa4b72a01eb5d12c480399d85acfa9fe58815115',
  memberProgram: 'test/support/programs/member',
}

/** The first release of named timers, attempts, shapes, message watermarks and backups. */
export const timersRelease: Release = {
  version: '0.5.0',
  commit: '8396a8a58a77cfca03847e691c680ba6d1aaa1af',
  memberProgram: 'test/support/programs/member',
}

/** The first release of methods, calls and retry policies. */
export const callsRelease: Release = {
  version: '0.6.0',
  commit: '7a3f222cf8c31de33b619196b2484ae3146c489c',
  memberProgram: 'test/support/programs/member',
}

/** The first release of batches of calls, postponements and feeds' offsets in backups. */
export const batchesRelease: Release = {
  version: '0.7.0',
  commit: '31f30828190d35876d87117d7219b679a82e8bfb',
  memberProgram: 'test/support/programs/member',
}

/** The first release that stores why a message failed, and which topics have fed a fleet. */
export const reasonsRelease: Release = {
  version: '0.8.0',
  commit: '8a074a9c856130580015f0335b165843132faa3d',
  memberProgram: 'test/support/programs/member',
}

/** The first release that stores the start of a term in its renewals. */
export const termStartRelease: Release = {
  version: '0.9.0',
  commit: '7349f7ec1b656db460dc1cc5314c3e987bcfb2a4',
  memberProgram: 'test/support/programs/member',
}

/** The first stable release, and the first that stores exit notices. */
export const exitNoticeRelease: Release = {
  version: '1.0.0',
  commit: '29ef60baab26ec5635a6fe9b1fd8f9e634e63e36',
  memberProgram: 'test/support/programs/member',
}

export const lastRelease: Release = {
  version: '1.1.0',
  commit: 'b900c8ee123ae289c5ac88733857b055be7332f0',
  memberProgram: 'test/support/programs/member',
}

const releases = [
  firstRelease,
  fleetRelease,
  durableRelease,
  messagesRelease,
  timersRelease,
  callsRelease,
  batchesRelease,
  reasonsRelease,
  termStartRelease,
  exitNoticeRelease,
  lastRelease,
]

/** This release and all later ones. Only the guard of programs takes them all. */
export function releasesSince(release: Release): readonly Release[] {
  return releases.slice(releases.indexOf(release))
}

/**
 * The releases that a suite runs beside: the first one of each of its formats, 1.0.0 and the newest. A new release
 * replaces the newest, so the suite's time does not grow.
 */
export function releasesToMeet(...firsts: readonly Release[]): readonly Release[] {
  const oldest = releases.find((release) => firsts.includes(release)) ?? lastRelease
  return releasesSince(oldest).filter((release) => [...firsts, exitNoticeRelease, lastRelease].includes(release))
}

/** A compiled file of the release, as the path below `build/` that `Child.start` takes. */
export function olderPath({ commit }: Release, path: string): string {
  return `older/${commit}/compiled/${path}`
}

/** Builds the release unless it is there. Rejects if the clone lacks its commit. */
export async function buildOlder(release: Release): Promise<void> {
  const program = `${release.memberProgram}.ts`
  await createOnce(release.commit, async (folder) => {
    await unpack(release, ['package.json', 'tsconfig.json', 'src', 'test/support', program], folder)
    await compile(release, folder, ['src', program], {
      outDir: 'compiled',
      declaration: false,
      isolatedDeclarations: false,
    })
  })
}

/** Resolves with a folder that holds the release as a package, with declarations. A file in it can import `mandate`. */
export function olderPackage(release: Release): Promise<string> {
  return createOnce(`${release.commit}-package`, async (folder) => {
    await unpack(release, ['package.json', 'tsconfig.json', 'src'], folder)
    await compile(release, folder, ['src'], { rootDir: 'src', outDir: 'dist', stripInternal: true })
    cpSync(join(folder, 'src/cli/console/page'), join(folder, 'dist/cli/console/page'), { recursive: true })
  })
}

/** Resolves with a folder that holds the release's pages, examples and tests, but not its `src`. */
export function olderSamples(release: Release): Promise<string> {
  const paths = ['package.json', 'README.md', 'docs', 'examples', 'test']
  return createOnce(`${release.commit}-samples`, (folder) => unpack(release, paths, folder))
}

/** Resolves with the text of one file of the release. */
export function olderText(release: Release, path: string): Promise<string> {
  return git(release, ['show', `${release.commit}:${path}`])
}

async function createOnce(name: string, fill: (folder: string) => Promise<void>): Promise<string> {
  const folder = projectPath('build', 'older', name)
  if (existsSync(folder)) return folder
  // Made aside and moved into place whole, so that another process never finds half of it.
  const draft = `${folder}.${process.pid}`
  mkdirSync(draft, { recursive: true })
  try {
    await fill(draft)
    renameSync(draft, folder)
  } catch (error) {
    // Another process may have been first.
    if (!existsSync(folder)) throw error
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
  return folder
}

async function unpack(release: Release, paths: readonly string[], folder: string): Promise<void> {
  const archive = join(folder, 'sources.tar')
  await git(release, ['archive', '-o', archive, release.commit, ...paths])
  await run('tar', ['-xf', archive, '-C', folder])
  rmSync(archive)
}

async function git({ version, commit }: Release, words: readonly string[]): Promise<string> {
  try {
    return (await run('git', ['-c', 'safe.directory=*', ...words], { cwd: projectRoot })).stdout
  } catch (cause) {
    const remedy = 'In a shallow clone, run: git fetch --unshallow'
    throw new Error(`This suite needs commit ${commit} (release ${version}), and git cannot give it. ${remedy}`, {
      cause,
    })
  }
}

async function compile(
  { version }: Release,
  folder: string,
  include: readonly string[],
  output: object,
): Promise<void> {
  // Without checks, so that newer types of a dependency cannot break a release.
  const config = { extends: './tsconfig.json', compilerOptions: { noEmit: false, noCheck: true, ...output }, include }
  writeFileSync(join(folder, 'tsconfig.older.json'), JSON.stringify(config))
  const tsc = projectPath('node_modules', '@typescript', 'native', 'bin', 'tsc')
  try {
    await run(process.execPath, [tsc, '-p', 'tsconfig.older.json'], { cwd: folder })
  } catch (error) {
    throw new Error(`Release ${version} does not compile: ${Object(error).stdout}`)
  }
}
