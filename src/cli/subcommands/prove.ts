/** `mandate doctor --prove`: runs the proofs, and prints their verdicts and what could not be cleaned up. */
import { whenAborted } from '../../base/linked-signal.js'
import { internalsOf, type ProofReport, type ProveOptions, prove, scratchNames } from '../../client/internals.js'
import { type ExitStatus, exitCodes } from '../exit-codes.js'
import { printMessage } from '../output/print-message.js'
import { printable } from '../output/printable.js'
import { withProgress } from '../output/progress.js'
import type { Output } from '../output/results.js'
import { inShellWords } from '../output/shell-words.js'
import { EndedBySignal, Signals } from '../run/signals.js'
import type { Session } from '../session.js'

export async function runProofs({ client }: Session, options: ProveOptions, output: Output): Promise<ExitStatus> {
  const { services } = internalsOf(client)
  const scratch = scratchNames(services, options)
  const signal = Signals.take().endRequested
  // A second signal ends the process at once, so the names are told before the clean-up.
  whenAborted(signal, () => printMessage(`Cleaning up role '${scratch.role}' and topic '${scratch.topic}'`))
  const doing = `testing fencing on topic ${scratch.topic}`
  const proved = await withProgress(doing, () => prove(services, scratch, options, signal))
  const [proofs, leftovers] = [proved.proofs.map(reworded), proved.leftovers.map(reworded)]
  const report = { ...proved, proofs, leftovers }
  output.print({ document: report, lines: [...proofs, ...leftovers], text: reportText(report) })
  if (signal.reason instanceof EndedBySignal) return signal.reason.signal
  if (proofs.some(({ verdict }) => verdict === 'failed')) return exitCodes.errors
  const isComplete = leftovers.length === 0 && proofs.every(({ verdict }) => verdict === 'passed')
  return isComplete ? exitCodes.ok : exitCodes.warnings
}

function reworded<Row extends { readonly found: string }>(row: Row): Row {
  return { ...row, found: inShellWords(row.found) }
}

function reportText({ scratch, proofs, leftovers }: ProofReport): string {
  const lines = [
    `Scratch role '${scratch.role}', topic '${scratch.topic}'`,
    ...proofs.flatMap(({ verdict, code, claim, found }) => [
      `${verdict.toUpperCase().padEnd(8)} ${code}: ${claim}`,
      `         ${found}`,
    ]),
    ...leftovers.flatMap(({ leftover, name, found, remedy }) => [
      `LEFT     ${leftover} '${name}'`,
      `         ${found}`,
      `         remedy: ${remedy}`,
    ]),
  ]
  if (proofs.some(({ permission }) => permission !== undefined)) {
    lines.push('With prefixed ACLs use --scratch-prefix. Without the permission to create topics use --scratch-topic.')
  }
  return lines.map((line) => printable(line)).join('\n')
}
