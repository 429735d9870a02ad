/** The package as npm packs it, loaded by another project in every way that its users have. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { entries, optionalPackages, requiredPackages } from '../../support/entries.js'
import { projectPath } from '../../support/project-root.js'
import { recipeOf } from '../docs/recipe-trial.js'
import { packed } from './packed.js'

const project = mkdtempSync(join(tmpdir(), 'mandate-package-'))
const modules = join(project, 'node_modules')
/** Outside the project, so that the program finds no package. */
const bundle = mkdtempSync(join(tmpdir(), 'mandate-bundle-'))

beforeAll(async () => {
  const { tarball } = await packed()
  mkdirSync(join(modules, 'mandate'), { recursive: true })
  execFileSync('tar', ['-xzf', tarball, '-C', join(modules, 'mandate'), '--strip-components=1'])
  for (const name of [...requiredPackages, ...optionalPackages]) {
    mkdirSync(dirname(join(modules, name)), { recursive: true })
    symlinkSync(projectPath('node_modules', name), join(modules, name))
  }
})
afterAll(() => {
  for (const folder of [project, bundle]) rmSync(folder, { recursive: true })
})

/** What a program of the other project prints. */
function run(file: string, code: string): string {
  writeFileSync(join(project, file), code)
  return execFileSync(process.execPath, [file], { cwd: project, encoding: 'utf8' })
}

const use = `
const cluster = new MemoryCluster()
const client = new CoordinationClient({ kafka: cluster })
client.acquire('orders').then(async ({ role }) => {
  console.log(role)
  await client.close()
})`

test.each([
  [
    'import',
    'import.mjs',
    `import { CoordinationClient } from 'mandate'; import { MemoryCluster } from 'mandate/testing'; ${use}`,
  ],
  [
    'require',
    'require.cjs',
    `const { CoordinationClient } = require('mandate'); const { MemoryCluster } = require('mandate/testing'); ${use}`,
  ],
  [
    'import()',
    'dynamic.cjs',
    `Promise.all([import('mandate'), import('mandate/testing')]).then(([{ CoordinationClient }, { MemoryCluster }]) => { ${use} })`,
  ],
])('is loaded by %s', (_, file, code) => {
  expect(run(file, code)).toBe('orders\n')
})

test.each(entries)('$name gives the same to import and require', ({ name }) => {
  const code = `import('${name}').then((entry) => console.log(Object.keys(entry).length > 0, entry === require('${name}')))`
  expect(run('entry.cjs', code)).toBe('true true\n')
})

test('the main entry loads a few files, with no other entry and no optional package', () => {
  const hooks = `import { writeSync } from 'node:fs'
    export function load(url, context, next) { writeSync(1, url + '\\n'); return next(url, context) }`
  writeFileSync(join(project, 'hooks.mjs'), hooks)
  const code = `import { register } from 'node:module'; register('./hooks.mjs', import.meta.url); await import('mandate')`
  const loaded = run('main.mjs', code)
  const files = loaded.split('\n').filter((url) => url.includes('/mandate/dist/'))
  expect(files.length).toBeLessThan(20)
  const maps = files.map((url) => new URL(`${url}.map`)).filter((url) => existsSync(url))
  const sources = maps.flatMap((url) => JSON.parse(readFileSync(url, 'utf8')).sources).join('\n')
  expect(sources).toContain('/src/client/client.ts')
  const optional = [
    ...[...optionalPackages, 'croner'].map((name) => `/node_modules/${name}/`),
    ...entries.map(({ source }) => `/src/${basename(dirname(source))}/`),
    '/src/cli/',
  ]
  expect(optional.filter((path) => `${loaded}${sources}`.includes(path))).toEqual([])
})

// On Node.js 24, an import of `node:http` runs the getters that load `fetch`.
test('the main entry loads neither `node:http` nor `fetch`', () => {
  const code = `await import('mandate'); console.log(process.moduleLoadList.join('\\n'))`
  const builtIn = run('built-in.mjs', code).split('\n')
  expect(builtIn).toContain('NativeModule zlib')
  expect(builtIn.filter((name) => /^NativeModule (https?|.*undici)$/.test(name))).toEqual([])
})

const jobTest = recipeOf('testing.md', '## Test a job')

test("passes the guide's test of a job in a new process", () => {
  expect(run('job.mjs', `${jobTest}console.log(runs.size)`)).toBe('1\n')
})

test('is loaded from a bundle, where a job runs on a ManualClock', () => {
  writeFileSync(join(project, 'entry.mjs'), `${jobTest}{${use}}`)
  const options = {
    configFile: false,
    logLevel: 'error',
    root: project,
    build: {
      ssr: 'entry.mjs',
      outDir: bundle,
      emptyOutDir: true,
      rollupOptions: { output: { entryFileNames: 'program.mjs' } },
    },
    ssr: { noExternal: true },
  }
  const vite = JSON.stringify(projectPath('node_modules', 'vite', 'dist', 'node', 'index.js'))
  run('bundle.mjs', `import { build } from ${vite}; await build(${JSON.stringify(options)})`)
  expect(execFileSync(process.execPath, ['program.mjs'], { cwd: bundle, encoding: 'utf8' })).toBe('orders\n')
})
