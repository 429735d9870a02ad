/**
 * Prints sentences for people on standard error, beside the log.
 *
 * It is separate from `logging.ts`, because loading the logger takes time that most subcommands can save.
 */
import { printableCommand, printableLines } from './printable.js'
import { inShellWords } from './shell-words.js'
import { writeError } from './standard-error.js'

export function printMessage(message: string): void {
  writeError(`mandate: ${printableLines(inShellWords(message))}\n`)
}

/** The command ends the line, and is not reworded, so that people can copy it. */
export function printCommand(sentence: string, command: string): void {
  writeError(`mandate: ${sentence}: ${printableCommand(command)}\n`)
}
