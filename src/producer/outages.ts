/** Tells the errors of an outage from those that a later attempt would meet again. */
import { type CoordinationError, type ErrorCode, isCoordinationError } from '../base/errors.js'
import { errorsIn, fieldOf } from '../base/thrown.js'
import { isOfSlowCallback } from './guarded-transaction.js'

/** An error with one of these codes may pass, unless its field `retriable` denies that. */
const passingCodes: ReadonlySet<ErrorCode> = new Set([
  'TRANSPORT',
  'TRANSACTION_ABORTED',
  'COMMIT_UNKNOWN',
  'REGISTRY',
  'NOT_OWNER',
  'WEDGED',
  'TERM_ENDED',
  'LEASE_EXPIRED',
  'FENCED',
])

/**
 * Whether the error is the library's, or wraps some, and a later attempt may succeed. They all count, because a `read`
 * loop reports a refused record as the cause of `TRANSACTION_ABORTED`.
 */
export function isOfOutage(thrown: unknown): boolean {
  const own = [...errorsIn(thrown)].filter((error): error is CoordinationError => isCoordinationError(error))
  const passes = (error: CoordinationError): boolean =>
    passingCodes.has(error.code) && fieldOf(error, 'retriable') !== false && !isOfSlowCallback(error)
  return own.length > 0 && own.every(passes)
}
