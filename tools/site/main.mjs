/** `npm run docs` and `npm run docs:build`: installs the packages of the site if they are missing, and runs VitePress. */
import { execSync } from 'node:child_process'
import { statSync } from 'node:fs'

process.chdir(import.meta.dirname)

const changedAt = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0
if (changedAt('node_modules/.package-lock.json') < changedAt('package-lock.json')) {
  console.error('Installing the packages of the site ...')
  execSync('npm ci --no-audit --no-fund', { stdio: 'inherit' })
}

// VitePress takes its command and flags from the arguments of this process.
await import('vitepress/dist/node/cli.js')
