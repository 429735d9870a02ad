/** Deletes the declarations in `dist` that no entry leads to, with their maps. The compiler writes one for each source file. */
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join, normalize } from 'node:path'
import ts from 'typescript'

const manifest = JSON.parse(readFileSync('package.json', 'utf8'))
const reachable = new Set(Object.values(manifest.exports).flatMap(({ types }) => (types ? normalize(types) : [])))

// The loop also visits the files that it adds.
for (const path of reachable) {
  for (const { fileName } of ts.preProcessFile(readFileSync(path, 'utf8')).importedFiles) {
    if (fileName.startsWith('.')) reachable.add(join(path, '..', fileName.replace(/\.js$/, '.d.ts')))
  }
}

for (const name of readdirSync('dist', { recursive: true })) {
  const path = join('dist', name)
  if (/\.d\.ts(\.map)?$/.test(path) && !reachable.has(path.replace(/\.map$/, ''))) rmSync(path)
}
