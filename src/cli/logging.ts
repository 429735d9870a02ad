/**
 * The program's log: pino's JSON lines on standard error, so that standard output is for results alone.
 *
 * Messages for people go through `print-message.ts`. Never log settings: redaction of passwords only catches mistakes.
 */
import { type Logger as PinoLogger, pino } from 'pino'
import { isCoordinationError } from '../base/errors.js'
import { thrownStack, thrownText } from '../base/thrown.js'
import { usageError } from './exit-codes.js'
import { printableJson } from './output/printable.js'
import { inShellWords } from './output/shell-words.js'
import { writeError } from './output/standard-error.js'

const logLevels = ['debug', 'info', 'warn', 'error', 'silent'] as const

/** A logger that writes the entries of `level` and of the levels above it. */
export function openLogger(level: string): PinoLogger {
  if (!logLevels.some((known) => known === level)) {
    throw usageError(`--log-level is ${JSON.stringify(level)}, expected one of ${logLevels.join(', ')}`)
  }
  const secrets = ['sasl', 'ssl', 'password', 'passphrase', 'key'].flatMap((name) => [name, `*.${name}`])
  // Names of roles and members may hold control characters that JSON does not escape, and that would steer a terminal.
  const destination = { write: (line: string): void => writeError(printableJson(line)) }
  return pino(
    {
      level,
      redact: secrets,
      timestamp: pino.stdTimeFunctions.isoTime,
      serializers: { err: errorFields, error: errorFields },
    },
    destination,
  )
}

/** Errors of this project have their own JSON form. Any other error is logged with its stack. */
function errorFields(error: unknown): unknown {
  if (isCoordinationError(error)) return { ...error.toJSON(), message: inShellWords(error.message) }
  if (!(error instanceof Error)) return error
  return { ...pino.stdSerializers.err(error), message: thrownText(error), stack: thrownStack(error) }
}
