/**
 * Writes results to standard output.
 *
 * A reader that goes away, as `head` does, is no error and does not change the exit code: `check-token` must end with 3 for an old token even if
 * nobody reads its answer. `run` never writes here, because standard output belongs to its command.
 */

let isOpen = false
let problem: NodeJS.ErrnoException | undefined
const losses = new Set<() => void>()

export function writeOutput(text: string): void {
  // The callback of each write gets the same error. Without a listener Node would throw it.
  if (!isOpen) process.stdout.on('error', () => undefined)
  isOpen = true
  process.stdout.write(text, (error) => {
    if (error === null || error === undefined || problem !== undefined) return
    problem = error
    for (const lost of losses) lost()
  })
}

/** Calls `lost` when standard output can no longer be written. For subcommands that print until they are ended. */
export function whenOutputLost(lost: () => void): void {
  losses.add(lost)
}

/** Resolves when everything is written. Resolves with the reason if that failed, except where the reader went away. */
export async function outputWritten(): Promise<string | undefined> {
  if (!isOpen) return undefined
  await new Promise<void>((resolve) => process.stdout.write('', () => resolve()))
  return problem === undefined || problem.code === 'EPIPE' ? undefined : problem.message
}
