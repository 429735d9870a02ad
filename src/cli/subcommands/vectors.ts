/** `mandate vectors`: prints the golden vectors of a format, or compares those of another implementation with them. Needs no cluster. */
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { thrownMessage } from '../../base/errors.js'
import { CommandError, exitCodes, usageError } from '../exit-codes.js'
import { writeError } from '../output/standard-error.js'
import { writeOutput } from '../output/standard-output.js'
import { compareVectors, folderOf, summaryOf, type VectorsReport } from '../vectors/compare.js'

export interface VectorsFlags {
  readonly fleet?: boolean
  readonly notes?: boolean
}

export interface VerifyVectorsFlags {
  readonly partial?: boolean
}

export type CheckVectorsFlags = VerifyVectorsFlags & Pick<VectorsFlags, 'fleet'>

const longestOutputBytes = 2 ** 27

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
  return printReport(report)
}

/** Gives the vectors to the command of a port, or else to the bundled verifier, and compares what it prints. */
export function checkVectors(port: readonly string[], flags: CheckVectorsFlags & VectorsFlags): number {
  if (flags.notes)
    throw usageError('The vectors of --notes cannot be checked; print them with: mandate vectors --notes')
  const isBundled = port.length === 0
  const verifier = shipped('verify', flags.fleet ? 'fleet_vectors.py' : 'mandate_vectors.py')
  // -B keeps Python from writing its cache into the package.
  const [command = '', ...words] = isBundled ? ['python3', '-B', verifier, 'verify'] : port
  if (command === '') throw usageError('The command is empty; give the command of your port after --')
  const name = JSON.stringify(command)
  const input = published(flags.fleet ? 'fleet-v0' : 'v0')
  const { pid, error, status, signal, stdout, stderr } = spawnSync(command, words, {
    input,
    stdio: ['pipe', 'pipe', isBundled ? 'pipe' : 'inherit'],
    maxBuffer: longestOutputBytes,
  })
  const { code }: Partial<NodeJS.ErrnoException> = error ?? {}
  if (!pid) {
    const wayOut = isBundled
      ? 'install Python 3.8 or newer, or give the command of a port after --'
      : 'give an executable file or a command of PATH, with each argument as its own word'
    throw new CommandError(
      code === 'ENOENT' ? exitCodes.notFound : exitCodes.notExecutable,
      `${name} cannot be started (${code}); ${wayOut}`,
    )
  }
  if (code === 'ENOBUFS')
    throw new CommandError(exitCodes.failed, `${name} printed over ${longestOutputBytes} bytes; print each vector once`)
  // A broken pipe is no failure: a port may have its own copy of the inputs.
  const report = compareVectors(input, stdout, flags)
  const outcome = report.kind === 'compared' ? printReport(report) : exitCodes.failed
  if (status !== 0) {
    if (isBundled) writeError(String(stderr))
    throw new CommandError(exitCodes.failed, `${name} ended with ${signal ?? `the exit code ${status}`}`)
  }
  if (report.kind === 'unreadable') throw new CommandError(exitCodes.failed, `The output of ${name}: ${report.reason}`)
  return outcome
}

function printReport(report: VectorsReport): number {
  const lines = [...report.findings.map(({ text }) => text), summaryOf(report)]
  writeOutput(`${lines.join('\n')}\n`)
  return report.findings.length === 0 ? exitCodes.ok : exitCodes.failed
}

function published(folder: 'v0' | 'fleet-v0' | 'notes-v0', file = 'vectors.tsv'): string {
  return readFileSync(shipped(folder, file), 'utf8')
}

function shipped(folder: string, file: string): string {
  const manifest = createRequire(import.meta.url).resolve('mandate/package.json')
  return join(manifest, '..', 'golden-vectors', folder, file)
}
