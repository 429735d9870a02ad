/** Bundles `src` into `dist`, because Node.js spends more time on finding and linking a small module than on running it. */
import { cpSync, readFileSync } from 'node:fs'
import { isAbsolute } from 'node:path'
import { build } from 'rolldown'

const manifest = JSON.parse(readFileSync('package.json', 'utf8'))
const entries = [
  ...Object.values(manifest.exports).flatMap((target) => target.default ?? []),
  ...Object.values(manifest.bin),
  // The benchmark looks into the client of the build that it measures.
  './dist/client/internals.js',
].map((path) => path.slice('./dist/'.length, -'.js'.length))

await build({
  input: {
    ...Object.fromEntries(entries.map((name) => [name, `./src/${name}.ts`])),
    // `run` looks for this program beside its code.
    'chunks/watchdog-main': './src/cli/run/watchdog-main.ts',
  },
  platform: 'node',
  external: (id) => !id.startsWith('.') && !isAbsolute(id),
  tsconfig: 'src/tsconfig.json',
  transform: { target: 'es2022' },
  output: {
    dir: 'dist',
    chunkFileNames: 'chunks/[name].js',
    minifyInternalExports: false,
    sourcemap: true,
    // The package ships `src`.
    sourcemapExcludeSources: true,
    // Editors read the comments in the declarations. Those for users' bundlers, such as `webpackIgnore`, stay.
    comments: { jsdoc: false },
  },
})
// The console looks for its page beside its code.
cpSync('src/cli/console/page', 'dist/chunks/page', { recursive: true })
