/**
 * Copies the manual into the folder that VitePress reads.
 *
 * The site stands alone, so each other file or folder that a page links to becomes a page too.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, extname, join, posix } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = fileURLToPath(new URL('../../..', import.meta.url))
export const copies = fileURLToPath(new URL('../build', import.meta.url))
/** The files and folders that hold the pages. */
export const manual = ['README.md', 'CHANGELOG.md', 'docs', 'golden-vectors']

const languages = { '.mjs': 'js', '.ts': 'ts', '.json': 'json', '.yml': 'yaml', '.yaml': 'yaml', '.py': 'python' }
/** Colours make a file's page ten times as large. */
const mostColouredBytes = 30_000

const isFolder = (path) => statSync(join(root, path), { throwIfNoEntry: false })?.isDirectory() ?? false
const isImage = (path) => /\.(png|jpe?g|gif|svg)$/.test(path)
const textOf = (path) => readFileSync(join(root, path), 'utf8')

/** Where the copy of a file or folder is. Both paths start at the root. */
export function copyPathOf(path) {
  if (isFolder(path)) return posix.join(path, 'index.md')
  if (path.endsWith('.md') || isImage(path)) return path.replace(/(^|\/)README\.md$/, '$1index.md')
  return `${path}.md`
}

/** The path from the root that a link of a page leads to. Undefined for a URL, and for a link within the page. */
export function targetOf(page, href) {
  if (/^([a-z]+:|#)/.test(href)) return undefined
  return posix.join(page, '..', decodeURI(href.split('#')[0]))
}

/** Writes only the copies that differ, so that the server reloads no other page. */
export function copyPages() {
  const paths = new Set(manual.flatMap(pagesIn))
  // The loop also visits the paths that it adds.
  for (const path of paths) {
    const content = contentOf(path)
    const copy = join(copies, copyPathOf(path))
    mkdirSync(dirname(copy), { recursive: true })
    if (!existsSync(copy) || !readFileSync(copy).equals(Buffer.from(content))) writeFileSync(copy, content)
    if (!path.endsWith('.md') && !isFolder(path)) continue
    for (const [, href] of content.replace(/^```[\s\S]*?^```$/gm, '').matchAll(/\]\(([^)\s]+)\)/g)) {
      const target = targetOf(copyPathOf(path), href)
      // VitePress reports the other links as dead.
      if (target !== undefined && !target.startsWith('..') && existsSync(join(root, target))) paths.add(target)
    }
  }
}

export function removeCopies() {
  rmSync(copies, { recursive: true, force: true })
}

/** The `## Group` headings of the contents, each with the links that begin the items of its list. */
export function sidebar() {
  const contents = 'docs/README.md'
  const [, ...groups] = textOf(contents).split(/^## /m)
  return groups.map((group) => ({
    text: group.slice(0, group.indexOf('\n')),
    collapsed: !/^(Start|Leaders)\n/.test(group),
    items: [...group.matchAll(/^- \[(.+?)\]\((.+?)\)/gm)].map(([, title, href]) => ({
      text: title.replace(/`(.+?)`/g, '$1'),
      link: `/${copyPathOf(targetOf(contents, href)).replace(/(index)?\.md$/, '')}${href.replace(/^[^#]*/, '')}`,
    })),
  }))
}

function pagesIn(path) {
  if (isFolder(path)) return readdirSync(join(root, path)).flatMap((name) => pagesIn(`${path}/${name}`))
  return path.endsWith('.md') ? [path] : []
}

function contentOf(path) {
  if (isImage(path)) return readFileSync(join(root, path))
  // The site shows HTML as text, so it would show the comments that tools read.
  if (path.endsWith('.md')) return textOf(path).replace(/^<!--[\s\S]*?-->$/gm, '')
  const head = `---\nsearch: false\naside: false\nnext: false\n---\n\n# \`${path}\`\n\n`
  if (isFolder(path)) {
    const names = readdirSync(join(root, path)).filter((name) => !/^(\.|node_modules$|__pycache__$)/.test(name))
    if (names.includes('README.md')) return textOf(posix.join(path, 'README.md'))
    return head + names.map((name) => `- [\`${name}\`](${encodeURI(name)})\n`).join('')
  }
  const text = textOf(path)
  const language = (text.length <= mostColouredBytes && languages[extname(path)]) || 'text'
  const fence = '`'.repeat(10)
  return `${head}${fence}${language}\n${text.trimEnd()}\n${fence}\n`
}
