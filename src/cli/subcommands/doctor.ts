/** `mandate doctor`: checks the settings of the cluster, and prints for each finding why it matters and how to fix it. */
import type { VerifyFinding, VerifySeverity } from '../../index.js'
import { exitCodes } from '../exit-codes.js'
import { printable } from '../output/printable.js'
import { showProgress } from '../output/progress.js'
import { openOutput } from '../output/results.js'
import { type ClusterFlags, withSession } from '../session.js'

export interface DoctorFlags extends ClusterFlags {
  readonly output?: string
  readonly timeoutMs: number
}

const exitCodeOfSeverity: { readonly [Severity in VerifySeverity]: number } = {
  error: exitCodes.errors,
  warning: exitCodes.warnings,
  info: exitCodes.ok,
}

/** Ends with the exit code of the worst finding. */
export async function doctor(flags: DoctorFlags): Promise<number> {
  const output = openOutput(flags.output, 'json')
  return await withSession(flags, { client: { createTopic: false }, takesAnyTopic: true }, async ({ client }) => {
    const stop = showProgress(() => 'checking the cluster')
    const findings = await client.verify({ timeoutMs: flags.timeoutMs }).finally(stop)
    const text = findings.length === 0 ? 'No findings.' : findings.map(findingText).join('\n\n')
    output.print({ document: { findings }, lines: findings, text })
    const [worst] = findings
    return worst === undefined ? exitCodes.ok : exitCodeOfSeverity[worst.severity]
  })
}

function findingText({ severity, code, found, why, wanted, remedy, ...place }: VerifyFinding): string {
  const places = Object.entries(place).map(([name, value]) => `${name} ${printable(String(value))}`)
  return [
    `${severity.toUpperCase()} ${[code, ...places].join(', ')}`,
    `  found   ${printable(found)}`,
    `  why     ${why}`,
    `  wanted  ${printable(wanted)}`,
    `  fix    ${printable(remedy)}`,
  ].join('\n')
}
