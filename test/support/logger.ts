/** The loggers of the tests. To listen to one level, replace it: `{ ...silentLogger, debug }`. */
import type { Logger } from '../../src/index.js'

const ignore = (): void => undefined

/** Without any logger, a client would print its alerts as warnings of the process. */
export const silentLogger: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }

/** Makes the text that is recorded for a line of the log. */
export type LineText = (fields: { readonly err?: Error }, message: string) => string

/** Adds the message of the line's error. */
export const withCause: LineText = ({ err }, message) => `${message} ${err?.message ?? ''}`

/** Records each warning and error, by default as its message alone. */
export function warningsTo(warnings: string[], textOf: LineText = (_, message) => message): Logger {
  const warn = (fields: object, message: string): void => void warnings.push(textOf(fields, message))
  return { ...silentLogger, warn, error: warn }
}
