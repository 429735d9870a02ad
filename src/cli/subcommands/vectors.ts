/** `mandate vectors`: prints the golden vectors of a format, or compares those of another implementation with them. Needs no cluster. */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { thrownMessage } from '../../base/errors.js'
import { exitCodes, usageError } from '../exit-codes.js'
import { writeOutput } from '../output/standard-output.js'
import { compareVectors, folderOf, summaryOf } from '../vectors/compare.js'

export interface VectorsFlags {
  readonly fleet?: boolean
  readonly notes?: boolean
}

export interface VerifyVectorsFlags {
  readonly partial?: boolean
}

/** Prints the file of the published vectors: those of the coordination format, of the fleet's, or of notes. */
export function printVectors({ fleet, notes }: VectorsFlags): number {
  if (fleet && notes) throw usageError('--fleet and --notes exclude each other; print one format at a time')
  writeOutput(notes ? published('notes-v0', 'vectors.json') : published(fleet ? 'fleet-v0' : 'v0'))
  return exitCodes.ok
}

/** Compares the vectors in `file` with the published ones; `-` is standard input. */
export function verifyVectors(file: string, flags: VerifyVectorsFlags): number {
  let printed: Buffer
  try {
    const standardInput = 0
    printed = readFileSync(file === '-' ? standardInput : file)
  } catch (error) {
    throw usageError(`${file} cannot be read: ${thrownMessage(error)}`)
  }
  const report = compareVectors(published(folderOf(printed)), printed, flags)
  if (report.kind === 'unreadable') throw usageError(`${file === '-' ? 'standard input' : file}: ${report.reason}`)
  const lines = [...report.findings.map(({ text }) => text), summaryOf(report)]
  writeOutput(`${lines.join('\n')}\n`)
  return report.findings.length === 0 ? exitCodes.ok : exitCodes.failed
}

function published(folder: 'v0' | 'fleet-v0' | 'notes-v0', file = 'vectors.tsv'): string {
  const manifest = createRequire(import.meta.url).resolve('mandate/package.json')
  return readFileSync(join(manifest, '..', 'golden-vectors', folder, file), 'utf8')
}
