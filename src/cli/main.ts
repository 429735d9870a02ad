#!/usr/bin/env node
/**
 * The entry point of `mandate`: runs the subcommand, prints its error, and exits with its code.
 *
 * Subcommands load on demand, because most of the start-up time is loading. `--help` loads no Kafka client.
 */
import { isCoordinationError } from '../base/errors.js'
import { packageVersion } from '../version.js'
import { CommandError, exitCodeOf, exitCodes } from './exit-codes.js'
import { printMessage } from './output/print-message.js'
import { muteError } from './output/standard-error.js'
import { outputWritten } from './output/standard-output.js'
import { endProcess } from './process-end.js'
import { callSubcommand, type Subcommands } from './program.js'

const subcommands: Subcommands = {
  run: async (...typed) => (await import('./subcommands/run.js')).run(...typed),
  forget: async (...typed) => (await import('./subcommands/forget.js')).forget(...typed),
  describe: async (...typed) => (await import('./subcommands/describe.js')).describe(...typed),
  watch: async (...typed) => (await import('./subcommands/watch.js')).watch(...typed),
  read: async (...typed) => (await import('./subcommands/read.js')).read(...typed),
  checkToken: async (...typed) => (await import('./subcommands/check-token.js')).checkToken(...typed),
  depose: async (...typed) => (await import('./subcommands/depose.js')).depose(...typed),
  showFleet: async (...typed) => (await import('./subcommands/fleet.js')).showFleet(...typed),
  showState: async (...typed) => (await import('./subcommands/fleet-state.js')).showState(...typed),
  watchFleet: async (...typed) => (await import('./subcommands/fleet.js')).watchFleet(...typed),
  planFleet: async (...typed) => (await import('./subcommands/fleet.js')).planFleet(...typed),
  drainMember: async (...typed) => (await import('./subcommands/fleet-requests.js')).drainMember(...typed),
  moveEntity: async (...typed) => (await import('./subcommands/fleet-requests.js')).moveEntity(...typed),
  setWeight: async (...typed) => (await import('./subcommands/fleet-requests.js')).setWeight(...typed),
  showLeftovers: async (...typed) => (await import('./subcommands/fleet-leftovers.js')).showLeftovers(...typed),
  pruneFleet: async (...typed) => (await import('./subcommands/fleet-leftovers.js')).pruneFleet(...typed),
  init: async (...typed) => (await import('./subcommands/init.js')).init(...typed),
  doctor: async (...typed) => (await import('./subcommands/doctor.js')).doctor(...typed),
  openConsole: async (...typed) => (await import('./subcommands/console.js')).openConsole(...typed),
  openDevBroker: async (...typed) => (await import('./subcommands/dev-broker.js')).openDevBroker(...typed),
  printVectors: async (flags) => (await import('./subcommands/vectors.js')).printVectors(flags),
  verifyVectors: async (file) => (await import('./subcommands/vectors.js')).verifyVectors(file),
}

const status = await callSubcommand(process.argv.slice(2), packageVersion, subcommands).catch((error: unknown) => {
  const code = exitCodeOf(error)
  // `--log-level silent` does not hide what is wrong with flags and settings.
  if (code === exitCodes.usage) muteError(false)
  printMessage(messageOf(error))
  return code
})
const outputProblem = await outputWritten()
if (outputProblem !== undefined) printMessage(`Standard output cannot be written: ${outputProblem}`)
// An abandoned connection attempt leaves a timer that would keep Node alive.
await endProcess(outputProblem === undefined ? status : exitCodes.failed)

/** The message of an error of this project. Any other error is a fault of the program, so its stack is printed. */
function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  return error instanceof CommandError || isCoordinationError(error) ? error.message : (error.stack ?? error.message)
}
