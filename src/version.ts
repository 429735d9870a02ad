/** The version of this package, and the versions of Node.js that it runs on. */
import { coordinationError } from './base/errors.js'

/**
 * `npm version` copies it from `package.json`. It is not read from there, because finding the file takes `import.meta`,
 * which Jest cannot compile to CommonJS.
 */
export const packageVersion: string = '3.1.0-dev.0'

/** @throws `UNSUPPORTED` on a Node.js that lacks what every call needs. */
export function checkNode(version: string = process.versions.node): void {
  if (Number.parseInt(version, 10) >= 20) return
  const wanted = 'Node.js 20.19 or newer'
  throw coordinationError('UNSUPPORTED', `mandate needs ${wanted}, and this is Node.js ${version}`, { wanted })
}
