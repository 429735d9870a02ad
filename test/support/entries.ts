/** The entries of the package and its dependencies, as `package.json` names them. */
import { readFileSync } from 'node:fs'
import { projectPath } from './project-root.js'

interface Manifest {
  readonly exports: Readonly<Record<string, string | { readonly default: string }>>
  readonly dependencies: object
  readonly peerDependencies: object
  readonly peerDependenciesMeta?: object
}

const manifest: Manifest = JSON.parse(readFileSync(projectPath('package.json'), 'utf8'))

/** Each entry by the name that users import, with the path of its source. */
export const entries: readonly { readonly name: string; readonly source: string }[] = Object.entries(
  manifest.exports,
).flatMap(([path, target]) => {
  if (typeof target === 'string') return []
  return [{ name: `mandate${path.slice(1)}`, source: projectPath(target.default.replace(/dist(.*)js$/, 'src$1ts')) }]
})

/** The packages that only the users of an optional entry install. */
export const optionalPackages: readonly string[] = Object.keys(manifest.peerDependenciesMeta ?? {})

/** The packages that every user has. */
export const requiredPackages: readonly string[] = Object.keys({
  ...manifest.dependencies,
  ...manifest.peerDependencies,
}).filter((name) => !optionalPackages.includes(name))
