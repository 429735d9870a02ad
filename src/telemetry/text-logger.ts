/** Adapts a logger that takes one line of text, such as that of NestJS, to the library's `Logger`. */
import { inspect } from 'node:util'
import { isCoordinationError } from '../base/errors.js'
import { isError, thrownStack } from '../base/thrown.js'
import type { Logger } from './diagnostics.js'

/** A logger in the shape of NestJS: it has `log` and no `info`. It gets the message and its fields as one text. */
export interface TextLogger {
  /** Gets routine events, such as renewals and transactions. */
  debug(message: string): unknown
  /** Gets what `Logger.info` gets: the beginning of a term, resignations and runs of jobs. */
  log(message: string): unknown
  /** Gets lost terms, late renewals and failures. */
  warn(message: string): unknown
  /** Gets what `Logger.error` gets, as one text. */
  error(message: string): unknown
}

/** `console` has both `log` and `info`, and gets fields as pino does. */
export function isTextLogger(logger: unknown): logger is TextLogger {
  const has = (method: string): boolean => typeof Reflect.get(Object(logger), method) === 'function'
  return !has('info') && ['debug', 'log', 'warn', 'error'].every(has)
}

// Only one argument is passed, because NestJS takes a second text for the context, or for a stack.
export function asLogger(logger: TextLogger): Logger {
  return {
    debug: (fields, message) => logger.debug(textOf(fields, message)),
    info: (fields, message) => logger.log(textOf(fields, message)),
    warn: (fields, message) => logger.warn(textOf(fields, message)),
    error: (fields, message) => logger.error(textOf(fields, message)),
  }
}

/** The message and `name=value` pairs on one line. Below it each error, with its stack and reason. */
function textOf(fields: object, message: string): string {
  let line = message
  const errors = new Set<unknown>()
  for (const [name, value] of Object.entries(fields)) {
    if ((name === 'err' && value !== undefined) || isError(value)) errors.add(value)
    else if (value !== undefined) line += ` ${name}=${shown(value)}`
  }
  return [line, ...[...errors].map(errorLines)].join('\n')
}

function errorLines(error: unknown): string {
  return thrownStack(error) + (isCoordinationError(error) ? `\n  code: '${error.code}'` : '')
}

function shown(value: unknown): string {
  // Names come from callers, so a line break in one must not begin a line of the log.
  if (typeof value === 'string') return /^[\w./:@-]+$/.test(value) ? value : JSON.stringify(value)
  if (typeof value === 'number') return String(Number(value.toFixed(3)))
  if (typeof value !== 'object') return String(value)
  return inspect(value, { breakLength: Number.POSITIVE_INFINITY, compact: true })
}
