/**
 * Writes results to standard output.
 *
 * A reader that goes away, as `head` does, is no error and does not change the exit code: `check-token` must end with 3
 * for an old token even if nobody reads its output. `run` never writes here, because standard output belongs to its
 * command.
 */
import { fstatSync, writeFileSync } from 'node:fs'

let isOpen = false
let isFile = false
let problem: NodeJS.ErrnoException | undefined
const losses = new Set<() => void>()

export function writeOutput(text: string): void {
  if (!isOpen) {
    // The callback of each write gets the same error. Without a listener Node would throw it.
    process.stdout.on('error', () => undefined)
    isFile = fstatSync(1).isFile()
    isOpen = true
  }
  if (isFile) writeToFile(text)
  else process.stdout.write(text, afterWrite)
}

/** `process.stdout` reports success if a file that runs out of room takes only a part of the text. */
function writeToFile(text: string): void {
  try {
    writeFileSync(1, Buffer.from(text))
  } catch (error) {
    process.nextTick(afterWrite, error)
  }
}

function afterWrite(error: Error | null | undefined): void {
  if (error === null || error === undefined || problem !== undefined) return
  problem = error
  for (const lost of losses) lost()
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
