/**
 * Prints sentences for people on standard error, beside the log.
 *
 * It is separate from `logging.ts`, because loading the logger takes time that most subcommands can save.
 */
import { printableLines } from './printable.js'
import { inShellWords } from './shell-words.js'
import { writeError } from './standard-error.js'

export function printMessage(message: string): void {
  writeError(`mandate: ${printableLines(inShellWords(message))}\n`)
}
