/** The packages that an installation brings, by the lock file: their licences and their scripts. */
import { expect, test } from 'vitest'
import { entries, optionalPackages, requiredPackages } from '../../support/entries.js'
import { tableOf, textOf, unquoted } from '../docs/pages.js'

interface Locked {
  readonly license?: string
  readonly dev?: boolean
  readonly hasInstallScript?: boolean
}

const lock: { packages: Record<string, Locked> } = JSON.parse(textOf('package-lock.json'))
// The lock file counts a peer among the development packages.
const brought = Object.entries(lock.packages)
  .map(([path, locked]) => ({ ...locked, name: path.replace(/.*node_modules\//, ''), path }))
  .filter(({ path, dev }) => path !== '' && (!dev || requiredPackages.some((name) => path === `node_modules/${name}`)))

test('the reference lists every package with its licence, and all are permissive', () => {
  const listed = tableOf('docs/reference/library.md', '## Dependencies and licences').flatMap(([names, licence]) =>
    unquoted(names)
      .split(', ')
      .map((name) => `${name} ${licence}`),
  )
  expect(new Set(listed)).toEqual(new Set(brought.map(({ name, license }) => `${name} ${license}`)))
  for (const { name, license } of brought) expect(['Apache-2.0', 'ISC', 'MIT'], name).toContain(license)
})

test('the reference lists every entry and every optional package', () => {
  const rows = tableOf('docs/reference/library.md', '## Entries')
  expect(new Set(rows.map(([name]) => unquoted(name)))).toEqual(new Set(entries.map(({ name }) => name)))
  for (const name of optionalPackages) expect(rows.join()).toContain(`\`${name}\``)
})

// `npm pack` removes the script while it packs. If it fails meanwhile, `npm run postpack` puts the script back.
test('the clone has the `prepare` script, which builds the package from a git URL', () => {
  const { scripts } = JSON.parse(textOf('package.json'))
  expect(scripts.prepare).toBe('node tools/package/rebuild.mjs')
  expect(scripts.postpack).toContain(`"scripts.prepare=${scripts.prepare}"`)
})

test('the packages that compute bytes or times are pinned, because all members must agree', () => {
  const { dependencies } = JSON.parse(textOf('package.json'))
  const ranged = Object.keys(dependencies).filter((name) => !/^\d+\.\d+\.\d+$/.test(dependencies[name]))
  expect(ranged).toEqual(['commander', 'kafkajs', 'pino'])
})

test('an installation runs no script', () => {
  const { scripts } = JSON.parse(textOf('package.json'))
  expect(['preinstall', 'install', 'postinstall'].filter((name) => name in scripts)).toEqual([])
  expect(brought.filter(({ hasInstallScript }) => hasInstallScript)).toEqual([])
})
