/**
 * `npm run vectors`: runs every verifier whose toolchain is here and compares what it prints with the published vectors.
 * `npm run vectors -- verify FILE`: compares what another port printed; FILE may be - for standard input.
 *
 * The exit code is 0 only if everything is right; 2 says that the arguments or the input could not be used.
 */
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { decodeText } from '../../../src/cli/text-file.js'
import { compareVectors, folderOf, type VectorsReport } from '../../../src/cli/vectors/compare.js'
import { reportLines, summaryOf } from '../../../src/cli/vectors/report.js'
import { projectPath } from '../../support/project-root.js'
import { fleetVerifier, type Verifier, verifiers } from './verifiers.js'

const usage = `Usage: npm run vectors                      runs the verifiers of golden-vectors/verify
       npm run vectors -- verify FILE|-    compares what another port printed with the published vectors`

/** So many findings of one verifier are enough to begin with. */
const maxShown = 20

function main(args: readonly string[]): number {
  const [command, file, ...more] = args
  if (command === undefined) return runVerifiers()
  if (command === 'verify' && file !== undefined && more.length === 0) return verifyFile(file)
  console.error(usage)
  return 2
}

function published(folder: 'v0' | 'fleet-v0'): Buffer {
  return readFileSync(projectPath('golden-vectors', folder, 'vectors.tsv'))
}

function runVerifiers(): number {
  let failed = false
  for (const verifier of [...verifiers, fleetVerifier]) {
    if (verifier.missing !== undefined) {
      console.log(`${verifier.language}: not here (${verifier.missing})`)
      // A toolchain may be missing on somebody's machine, not where changes are judged.
      failed ||= process.env.CI === 'true'
    } else if (!runVerifier(verifier, published(verifier === fleetVerifier ? 'fleet-v0' : 'v0'))) failed = true
  }
  return failed ? 1 : 0
}

function runVerifier(verifier: Verifier, vectors: Buffer): boolean {
  const { stdout, stderr, status } = verifier.prepare().run(vectors)
  const report = compareVectors(vectors.toString('utf8'), stdout.toString(), { strict: true })
  const isWhole = report.kind === 'compared' && report.outcomes.every(({ result }) => result === 'right')
  if (isWhole && report.findings.length === 0 && status === 0) {
    console.log(`${verifier.language}: ${report.outcomes.length} vectors, ok`)
    return true
  }
  console.log(`${verifier.language}: differs (exit code ${status})`)
  if (report.kind === 'compared') showFindings(report)
  else console.log(`  ${report.reason}`)
  if (stderr !== '') console.log(`  its own words:\n${indented(stderr.trimEnd().split('\n').slice(-maxShown))}`)
  return false
}

function verifyFile(file: string): number {
  let printed: string
  try {
    // npm runs scripts in the folder of package.json; the caller's own is in INIT_CWD.
    const path = file === '-' ? undefined : resolve(process.env.INIT_CWD ?? '.', file)
    printed = decodeText(readFileSync(path ?? 0), { name: 'the input', path })
  } catch (error) {
    console.error(`${file} cannot be read: ${error instanceof Error ? error.message : String(error)}`)
    return 2
  }
  const report = compareVectors(published(folderOf(printed)).toString('utf8'), printed)
  if (report.kind === 'unreadable') {
    console.error(`${file === '-' ? 'standard input' : file}: ${report.reason}`)
    return 2
  }
  console.log(reportLines(report).join('\n'))
  return report.findings.length === 0 ? 0 : 1
}

function showFindings(report: VectorsReport): void {
  const shown = report.findings.slice(0, maxShown).map(({ text }) => text)
  const more = report.findings.length - shown.length
  console.log(indented([...shown, ...(more > 0 ? [`and ${more} more`] : []), summaryOf(report)]))
}

function indented(lines: readonly string[]): string {
  return lines.map((line) => `  ${line}`).join('\n')
}

process.exitCode = main(process.argv.slice(2))
