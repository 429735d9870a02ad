/** The promises of the golden vectors: a digest of each. A release freezes them, and later ones may only add. */
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { projectPath } from '../../support/project-root.js'
import { given, type PromiseLine } from './promise-line.js'

type Vector = readonly [id: string, text: string]

export function promisesOfVectors(): readonly PromiseLine[] {
  const folders = readdirSync(projectPath('golden-vectors')).filter((folder) => /v\d+$/.test(folder))
  return folders.flatMap((folder) => {
    // A vector of the coordination format stands in two files.
    const texts = new Map<string, string>()
    for (const file of readdirSync(projectPath('golden-vectors', folder)).sort()) {
      for (const [id, text] of vectorsIn(file, readFileSync(projectPath('golden-vectors', folder, file), 'utf8'))) {
        texts.set(id, `${texts.get(id) ?? ''}${text}\n`)
      }
    }
    return [...texts].map(([id, text]) =>
      given(`vector ${folder}/${id}`, `'${createHash('sha256').update(text).digest('hex').slice(0, 12)}'`),
    )
  })
}

function vectorsIn(file: string, text: string): readonly Vector[] {
  if (file.endsWith('.tsv')) {
    // The first line counts the others, so it changes with each addition.
    const [, ...lines] = text.trimEnd().split('\n')
    return lines.map((line) => [line.slice(0, line.indexOf('\t')), line])
  }
  if (!file.endsWith('.json')) return []
  type List = readonly { readonly id?: string; readonly name?: string }[]
  const parsed: List | Readonly<Record<string, List>> = JSON.parse(text)
  const lists: Readonly<Record<string, List>> = Array.isArray(parsed)
    ? { [file.replace('.json', '')]: parsed }
    : Object(parsed)
  return Object.entries(lists).flatMap(([list, vectors]) =>
    vectors.map(
      (vector): Vector => [`${list}/${vector.id ?? vector.name?.replaceAll(' ', '-')}`, JSON.stringify(vector)],
    ),
  )
}
