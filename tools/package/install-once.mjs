/** Runs before `npm test` and `npm run demo`: installs the dependencies if they are missing, as in a fresh clone. */
import { execSync } from 'node:child_process'
import { existsSync } from 'node:fs'

if (!existsSync('node_modules/typescript')) execSync('npm ci --include=dev --loglevel=notice', { stdio: 'inherit' })
