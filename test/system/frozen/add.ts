/**
 * Adds the data of releases to `data/`: `node build/test/system/frozen/add.js VERSION=COMMIT ...`. It needs git, GNU tar
 * and `faketime`, and changes nothing unless all has been written.
 */
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { hostname, tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gunzipSync } from 'node:zlib'
import { projectRoot } from '../../support/project-root.js'
import { lastRelease, olderPackage } from '../interop/older-build.js'
import type { EraSetup } from './add-era.js'
import { backupFile, type Facts, frozenReleases, packedBroker, releasesFile } from './frozen-data.js'

function parseRelease(word: string): { readonly version: string; readonly commit: string } {
  const [, version, commit] = /^(\d+\.\d+\.\d+)=([0-9a-f]{40})$/.exec(word) ?? []
  if (version === undefined || commit === undefined)
    throw new Error(`'${word}' is not X.Y.Z=COMMIT, with all 40 digits`)
  if (frozenReleases().some((one) => one.version === version))
    throw new Error(`The data has release ${version} already`)
  return { version, commit }
}

function runEra(setup: EraSetup): readonly Facts[] {
  const program = [process.execPath, fileURLToPath(new URL('add-era.js', import.meta.url)), JSON.stringify(setup)]
  const offset = setup.era === 'past' ? '+0' : '+100y'
  // With the default of the first variable, the JVM's timed waits spin.
  const env = { ...process.env, FAKETIME_FORCE_MONOTONIC_FIX: '0', NO_FAKE_STAT: '1' }
  const words = ['-m', '--exclude-monotonic', '-f', offset, ...program]
  return JSON.parse(execFileSync('faketime', words, { env, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] }))
}

function refuseLocalNames(file: string): void {
  const bytes = file.endsWith('.gz') ? gunzipSync(readFileSync(file)) : readFileSync(file)
  // A short host name alone would match by chance. A default member id has a hyphen behind it.
  const found = [`${hostname()}-`, projectRoot, `${tmpdir()}/`].find((name) => bytes.includes(name))
  if (found !== undefined) throw new Error(`${basename(file)} holds '${found}', which is a name of this machine`)
}

const added = process.argv.slice(2).map(parseRelease)
if (added.length === 0) throw new Error('Name a release, as in: add.js 2.0.0=$(git rev-parse v2.0.0^{commit})')
const releases: EraSetup['releases'][number][] = []
for (const release of added) releases.push({ ...release, folder: await olderPackage({ ...lastRelease, ...release }) })

const draft = mkdtempSync(join(tmpdir(), 'mandate-frozen-'))
try {
  const archive = join(draft, basename(packedBroker))
  if (existsSync(packedBroker)) cpSync(packedBroker, archive)
  // The past comes last, so that the broker's own last records have real times.
  const future = runEra({ era: 'future', releases, archive })
  const past = runEra({ era: 'past', releases, archive })
  const files = readdirSync(draft).map((name) => join(draft, name))
  for (const file of files) refuseLocalNames(file)
  for (const file of files) cpSync(file, file === archive ? packedBroker : backupFile(basename(file, '.ndjson')))
  const entries = added.map((release, index) => ({ ...release, facts: { ...past[index], ...future[index] } }))
  writeFileSync(releasesFile, `${JSON.stringify([...frozenReleases(), ...entries], undefined, 2)}\n`)
} finally {
  rmSync(draft, { recursive: true })
}
