/** Tells at once when a change of the sources has outdated a known fault. */
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { projectPath } from './project-root.js'

const patches = ['test/system/sim/mutants', 'test/system/model/mutations'].flatMap((folder) =>
  readdirSync(projectPath(folder)).map((file) => `${folder}/${file}`),
)

test.each(patches)('each hunk of %s fits exactly one place', (patch) => {
  const [, ...files] = readFileSync(projectPath(patch), 'utf8').split(/^--- a\//m)
  expect(files).not.toEqual([])
  for (const file of files) {
    const path = file.slice(0, file.search(/\s/))
    const source = `\n${readFileSync(projectPath(path), 'utf8')}`
    for (const hunk of file.split(/^@@.*\n/m).slice(1)) {
      const before = [...hunk.matchAll(/^(?:[ -](.*))?\n/gm)].map(([, line = '']) => line).join('\n')
      expect(source.split(`\n${before}\n`).length - 1, `places in ${path} with\n${before}\n`).toBe(1)
    }
  }
})
