/** Ends `npm run build:all`. The console looks for its page beside its code, and the compiler does not copy the page. */
import { cpSync } from 'node:fs'

cpSync('src/cli/console/page', 'build/src/cli/console/page', { recursive: true })
