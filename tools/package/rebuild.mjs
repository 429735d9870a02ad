/**
 * npm's `prepare` and `prepack`: builds `dist` from nothing, so that no file of an earlier build is shipped.
 *
 * Without the development packages there is no compiler, and `dist` stays as it is. The package ships this file, because
 * `npm pack` of an installed copy runs it too.
 */
import { execSync } from 'node:child_process'
import { existsSync, rmSync } from 'node:fs'

if (existsSync('node_modules/typescript')) {
  rmSync('dist', { recursive: true, force: true })
  execSync('npm run build', { stdio: 'inherit' })
}
