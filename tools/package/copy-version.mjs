/** `npm version` runs this after it has changed `package.json`: copies the new version to `src/version.ts`. */
import { readFileSync, writeFileSync } from 'node:fs'

const { version } = JSON.parse(readFileSync('package.json', 'utf8'))
const path = 'src/version.ts'
writeFileSync(path, readFileSync(path, 'utf8').replace(/(?<=packageVersion: string = ')[^']+/, version))
