/** `docs/internals/source-files.md` is made from the first comment of each source file. `npm run docs:files` writes it. */
import { readdirSync, readFileSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { expect, test } from 'vitest'
import { projectPath } from '../../support/project-root.js'

/** Their names say all: each holds the codec of one request. */
const codecs = /^(kafka\/wire\/protocol|testing\/dev-broker\/codecs)\//

const paths = readdirSync(projectPath('src'), { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.ts') && !codecs.test(path))
  .sort()

/** The first paragraph of the comment with which a file begins, on one line. */
function jobOf(path: string): string {
  const [, comment = ''] = /^(?:#!.*\n)?\/\*\*([\s\S]*?)\*\//.exec(readFileSync(projectPath('src', path), 'utf8')) ?? []
  const text = comment.replace(/^ \*/gm, '').trim()
  return (text.split(/\n\s*\n/)[0] ?? '').replace(/\s+/g, ' ')
}

test('each source file begins with a comment that states its job', () => {
  expect(paths.filter((path) => jobOf(path) === '')).toEqual([])
})

test('the list of source files is up to date; if not, run `npm run docs:files`', async () => {
  const sections = [...new Set(paths.map(dirname))].sort().map((folder) => {
    const lines = paths
      .filter((path) => dirname(path) === folder)
      .map((path) => `- \`${basename(path)}\`: ${jobOf(path)}`)
    return `## \`${folder === '.' ? 'src' : `src/${folder}`}/\`\n\n${lines.join('\n')}\n`
  })
  const head = `# Source files

The job of each file, to look up or search. [The source map](source-map.md) has the overview. \`npm run docs:files\` writes
this page from the first comment of each file. The codecs of single requests are left out.
`
  await expect([head, ...sections].join('\n')).toMatchFileSnapshot(projectPath('docs/internals/source-files.md'))
})
