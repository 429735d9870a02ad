/**
 * Every exit code of the command line, and the exit code of each error.
 *
 * docs/reference/command-line.md has the same table, and a test compares the two.
 */
import { constants } from 'node:os'
import { type ErrorCode, isCoordinationError } from '../base/errors.js'

export const exitCodes = {
  ok: 0,
  /** Anything without a code of its own, such as a fault of this program or a "no" to the question of `depose`. */
  failed: 1,
  usage: 2,
  notHeld: 3,
  timedOut: 4,
  lost: 5,
  unreachable: 6,
  refused: 7,
  unfit: 8,
  wedged: 9,
  warnings: 10,
  errors: 11,
  alreadyRun: 12,
  notDone: 13,
  notExecutable: 126,
  notFound: 127,
} as const

export type ExitStatus = number | NodeJS.Signals

/** The exit code by which shells report a process that a signal ended. */
export function signalExitCode(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal]
}

/** An error of the command line itself: what to print, and the code to end with. */
export class CommandError extends Error {
  override readonly name = 'CommandError'
  readonly exitCode: number

  constructor(exitCode: number, message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.exitCode = exitCode
  }
}

/** An error in a flag, a variable or a file that the user gave. */
export function usageError(message: string): CommandError {
  return new CommandError(exitCodes.usage, message)
}

const codeOfError: { readonly [Code in ErrorCode]: number } = {
  FENCED: exitCodes.lost,
  LEASE_EXPIRED: exitCodes.lost,
  SUPERSEDED: exitCodes.lost,
  TERM_ENDED: exitCodes.lost,
  RESIGNED: exitCodes.failed,
  CLOSED: exitCodes.failed,
  COMMIT_UNKNOWN: exitCodes.failed,
  TRANSACTION_ABORTED: exitCodes.failed,
  REFUSED: exitCodes.refused,
  DECOMMISSIONED: exitCodes.refused,
  NOT_OWNER: exitCodes.failed,
  SCHEMA: exitCodes.failed,
  REGISTRY: exitCodes.failed,
  FORMAT: exitCodes.failed,
  CONFIG: exitCodes.usage,
  TOPIC: exitCodes.unfit,
  UNAUTHORIZED: exitCodes.refused,
  WEDGED: exitCodes.wedged,
  UNSUPPORTED: exitCodes.unfit,
  TRANSPORT: exitCodes.unreachable,
}

export function exitCodeOf(error: unknown): number {
  if (error instanceof CommandError) return error.exitCode
  return isCoordinationError(error) ? codeOfError[error.code] : exitCodes.failed
}
