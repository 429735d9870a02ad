/** Lets Porcupine judge the history of each wallet. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { projectPath } from '../../../support/project-root.js'
import { initialWallet } from '../wallets/workload.js'
import { linearizable, type Violation } from './rules.js'
import type { Operation } from './wallet-history.js'

/** `timeoutMs` is for each wallet. A search that runs out of time is a violation. Rejects if Go is missing. */
export async function porcupineViolations(
  wallets: Readonly<Record<string, readonly Operation[]>>,
  timeoutMs = 60_000,
): Promise<readonly Violation[]> {
  const judging = promisify(execFile)('go', ['run', '-buildvcs=false', '.'], {
    cwd: projectPath('test/system/chaos/porcupine'),
  })
  // If Go fails, its exit tells why.
  judging.child.stdin?.on('error', () => {}).end(JSON.stringify({ initial: initialWallet, timeoutMs, wallets }))
  const { stdout } = await judging.catch((cause: unknown) => {
    throw new Error(`Cannot run Porcupine, which needs go on the PATH: ${cause}`, { cause })
  })
  const results: Record<string, string> = JSON.parse(stdout)
  return Object.entries(wallets).flatMap(([wallet, { length }]) =>
    results[wallet] === 'Ok'
      ? []
      : { rule: linearizable, message: `${wallet}: Porcupine says ${results[wallet]} of ${length} operations` },
  )
}
