/** The published vectors as their files have them. What each field means stands in golden-vectors/README.md. */
import { readFileSync } from 'node:fs'
import { projectPath } from '../../support/project-root.js'

/** The text of a file of golden-vectors. */
export function readVectorsFile(...parts: readonly string[]): string {
  return readFileSync(projectPath('golden-vectors', ...parts), 'utf8')
}

/** The vectors of one file, as `T` says that they are. */
export function vectorsOf<T>(file: string): (T & { id: string })[] {
  return JSON.parse(readVectorsFile('v0', `${file}.json`))
}

/** Bytes of lower-case hex. */
export function unhex(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'hex'))
}

export function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}
