/** The loggers of the tests. To listen to one level, replace it: `{ ...silentLogger, debug }`. */
import type { Logger } from '../../src/index.js'

const ignore = (): void => undefined

/** Without any logger, a client would print its alerts as warnings of the process. */
export const silentLogger: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }

/** Records the message of each warning and error, followed by the message of its `err`. */
export function warningsTo(warnings: string[]): Logger {
  const warn = ({ err }: { err?: Error }, message: string): void =>
    void warnings.push(err?.message === undefined ? message : `${message} ${err.message}`)
  return { ...silentLogger, warn, error: warn }
}
