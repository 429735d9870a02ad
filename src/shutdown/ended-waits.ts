/**
 * Keeps the calls that a shutdown rejects from crashing the process in the middle of that shutdown. The calls must
 * still reject, for the programs that catch the error, so only a rejection that no code handles is dropped here.
 */

import { isCoordinationError } from '../base/errors.js'
import { isError } from '../base/thrown.js'

/** Lasts until the process exits. Every other error gets the treatment that it would get without these listeners. */
export function tolerateEndedWaits(report: (error: unknown) => void): void {
  // A rejected top-level `await` arrives as an uncaught exception. A lasting listener for those would hide real ones.
  process.on('uncaughtExceptionMonitor', (error, origin) => {
    if (origin === 'unhandledRejection' && isFromShutdown(error)) process.once('uncaughtException', report)
  })
  // Bun shows other rejections to no monitor, and `--unhandled-rejections=strict` prints those that have no listener.
  process.prependListener('unhandledRejection', function onRejection(error) {
    if (isFromShutdown(error)) return report(error)
    process.off('unhandledRejection', onRejection)
    if (process.listenerCount('unhandledRejection') === 0) void Promise.reject(error)
  })
}

/** A shutdown closes the client, resigns its roles and gives its entities away. */
function isFromShutdown(thrown: unknown): boolean {
  // Node's own functions wrap the reason of a signal, such as `leadership.signal`.
  const error = isError(thrown) && thrown.name === 'AbortError' ? thrown.cause : thrown
  // `retriable: false` marks a bug of the program.
  if (isCoordinationError(error, 'CLOSED')) return error.retriable !== false
  return isCoordinationError(error, 'RESIGNED') || isCoordinationError(error, 'NOT_OWNER')
}
