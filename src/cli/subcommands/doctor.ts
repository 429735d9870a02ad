/**
 * `mandate doctor`: checks the settings of the cluster, and prints for each finding why it matters and how to fix it.
 */
import { bytesText } from '../../client/internals.js'
import type { VerifyFinding, VerifySeverity } from '../../index.js'
import { type ExitStatus, exitCodes, usageError } from '../exit-codes.js'
import { printable, printableCommand } from '../output/printable.js'
import { withProgress } from '../output/progress.js'
import { openOutput, tableText } from '../output/results.js'
import { inShellWords } from '../output/shell-words.js'
import { type ResultFlags, withSession } from '../session.js'
import { runProofs } from './prove.js'

export interface DoctorFlags extends ResultFlags {
  readonly prove?: boolean
  readonly scratchPrefix?: string
  readonly scratchTopic?: string
}

const exitCodeOfSeverity: { readonly [Severity in VerifySeverity]: number } = {
  error: exitCodes.errors,
  warning: exitCodes.warnings,
  info: exitCodes.ok,
}

/** Ends with the exit code of the worst finding, or with `--prove` of the worst verdict. */
export async function doctor(flags: DoctorFlags): Promise<ExitStatus> {
  const output = openOutput(flags.output, 'json')
  const options = { client: { createTopic: false }, takesAnyTopic: true }
  if (flags.prove) return await withSession(flags, options, (session) => runProofs(session, flags, output))
  if ((flags.scratchPrefix ?? flags.scratchTopic) !== undefined) {
    throw usageError('--scratch-prefix and --scratch-topic need --prove')
  }
  return await withSession(flags, options, async ({ client }) => {
    const verified = await withProgress('checking the cluster', () => client.verify({ timeoutMs: flags.timeoutMs }))
    const findings = verified.map((finding) => ({
      ...finding,
      found: inShellWords(finding.found),
      wanted: inShellWords(finding.wanted),
      remedy: inShellWords(finding.remedy),
    }))
    output.print({ document: { findings }, lines: findings, text: reportText(findings) })
    const [worst] = findings
    return worst === undefined ? exitCodes.ok : exitCodeOfSeverity[worst.severity]
  })
}

function reportText(findings: readonly VerifyFinding[]): string {
  const problems = findings.filter(({ size }) => size === undefined).map(findingText)
  const rows = findings.flatMap(({ topic = '', size }) => {
    if (size === undefined) return []
    const { accuracy, largestPartition: largest } = size
    const cells = [size, largest].flatMap(({ bytes, markerBytes }) => [
      bytesText(bytes, accuracy),
      bytesText(markerBytes),
    ])
    return [[topic, ...cells]]
  })
  const columns = ['TOPIC', 'SIZE', 'MARKERS', 'LARGEST PARTITION', 'ITS MARKERS']
  const sizes = `Topic sizes (a starting process reads only the partitions it needs, which can be all of a state topic):\n${tableText({ columns, rows })}`
  const ways = findings
    .filter(({ ownedBy }) => ownedBy === 'partition')
    .map(({ topic, why }) => `'${topic}' is owned by partition: ${why}.`)
  const parts = [...(problems.length === 0 ? ['No findings.'] : problems), ...(rows.length === 0 ? [] : [sizes])]
  return [...parts, ...ways].join('\n\n')
}

function findingText({ severity, code, found, why, wanted, remedy, command, ...place }: VerifyFinding): string {
  const places = Object.entries(place).map(([name, value]) => `${name} ${printable(String(value))}`)
  return [
    `${severity.toUpperCase()} ${[code, ...places].join(', ')}`,
    `  found   ${printable(found)}`,
    `  why     ${why}`,
    `  wanted  ${printable(wanted)}`,
    `  fix     ${printableCommand(remedy)}`,
    ...(command === undefined ? [] : [`          ${printableCommand(command)}`]),
  ].join('\n')
}
