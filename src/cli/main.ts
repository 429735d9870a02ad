#!/usr/bin/env node
/** The entry point of `mandate`: runs the subcommand, prints its error, and exits with its code. */
import { isCoordinationError } from '../base/errors.js'
import { thrownStack } from '../base/thrown.js'
import { packageVersion } from '../version.js'
import { CommandError, exitCodeOf, exitCodes } from './exit-codes.js'
import { printMessage } from './output/print-message.js'
import { muteError } from './output/standard-error.js'
import { outputWritten } from './output/standard-output.js'
import { endProcess } from './process-end.js'
import { callSubcommand } from './program.js'
import { withoutSecrets } from './typed-secrets.js'

const words = process.argv.slice(2)
const status = await callSubcommand(words, packageVersion).catch((error: unknown) => {
  const code = exitCodeOf(error)
  // `--log-level silent` does not hide what is wrong with flags and settings.
  if (code === exitCodes.usage) muteError(false)
  printMessage(withoutSecrets(messageOf(error), words))
  return code
})
const outputProblem = await outputWritten()
if (outputProblem !== undefined) printMessage(`Standard output cannot be written: ${outputProblem}`)
// An abandoned connection attempt leaves a timer that would keep Node alive.
await endProcess(outputProblem === undefined ? status : exitCodes.failed)

/** The message of an error of this project. Any other error is a fault of the program, so its stack is printed. */
function messageOf(error: unknown): string {
  return error instanceof CommandError || isCoordinationError(error) ? error.message : thrownStack(error)
}
