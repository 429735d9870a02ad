/**
 * The ways in which a request to a cluster can fail, and how each is reported to the caller.
 *
 * A cluster or network failure is retried or reported as `TRANSPORT`. A fault of this library is neither: it is thrown
 * as it is.
 */
import {
  type CoordinationError,
  coordinationError,
  isCoordinationError,
  thrownMessage,
  withBrokerAdvice,
} from '../../base/errors.js'
import type { ApiName } from './api-table.js'
import { RequestFailure } from './connection.js'
import { type Attempted, dispositionOf, kafkaErrorName, refusalError } from './error-table.js'

/** Base of the failures that the files of this folder throw to each other. */
export class OperatingFailure extends Error {}

/** The deadline of a retried request passed before a final response came. */
export class Unanswered extends OperatingFailure {
  override readonly name = 'Unanswered'
  /**
   * An attempt was written and got no response: a late copy of it may still arrive (I9, unknown outcome).
   * The name stays, because programs see this error as the `cause` of a `TRANSPORT`.
   */
  readonly answerLost: boolean
  /** Whether any sending of the request may have been applied. */
  readonly mayBeApplied: boolean
  /** The last error code that Kafka returned, if any. */
  readonly lastErrorCode: number | undefined

  constructor(
    message: string,
    sendings: { responseLost: boolean; mayBeApplied: boolean; lastErrorCode: number | undefined },
    cause: unknown,
  ) {
    super(message, cause === undefined ? undefined : { cause })
    this.answerLost = sendings.responseLost
    this.mayBeApplied = sendings.mayBeApplied
    this.lastErrorCode = sendings.lastErrorCode
  }
}

/** The message of an `Unanswered`: what timed out, then Kafka's last code and the last failure, if there were any. */
export function timeoutText(what: string, lastErrorCode: number | undefined, lastFailure: unknown): string {
  const code = lastErrorCode === undefined ? '' : `, last error ${kafkaErrorName(lastErrorCode)}`
  const reason = lastFailure === undefined ? '' : `: ${thrownMessage(lastFailure)}`
  return `${what}${code}${reason}${reason.includes('; check ') ? '' : '; check that the brokers are up and reachable'}`
}

/** Whether `error` came from the cluster or the network, and not from a fault in this library. */
export function isOperatingFailure(error: unknown): boolean {
  return error instanceof OperatingFailure || error instanceof RequestFailure || isCoordinationError(error)
}

/** Whether the broker does not support the request, or rejected it with a permanent error other than `UNAUTHORIZED`. */
export function isUnserved(error: unknown): error is CoordinationError {
  if (isCoordinationError(error, 'UNSUPPORTED')) return true
  return isCoordinationError(error, 'TRANSPORT') && !error.retriable && error.kafkaCode !== undefined
}

/** Throws the caller's error where no repetition of the request could succeed: `UNAUTHORIZED` or `UNSUPPORTED`. */
export function throwIfPermanent(failure: RequestFailure, attempted: Attempted): void {
  const error = permanentError(failure, attempted)
  if (error !== undefined) throw error
}

/** Throws unless another attempt may succeed. */
export function checkRetriable(error: unknown, attempted: Attempted): void {
  if (error instanceof RequestFailure) throwIfPermanent(error, attempted)
  else if (!(error instanceof OperatingFailure)) throw error
}

/** Throws the caller's error for a permanent code, and an `OperatingFailure` for any other code but 0. */
export function checkResponse(api: ApiName, errorCode: number, attempted: Attempted): void {
  const disposition = dispositionOf(api, errorCode)
  if (disposition === 'permanent') throw refusalError(api, errorCode, attempted)
  if (disposition !== 'ok') throw new OperatingFailure(`${api} answered ${kafkaErrorName(errorCode)}`)
}

/** The error that `throwIfPermanent` throws; undefined where a repetition may succeed. */
export function permanentError(failure: RequestFailure, attempted: Attempted): CoordinationError | undefined {
  if (isCoordinationError(failure.cause, 'CONFIG')) return failure.cause
  if (failure.kind === 'authentication') {
    const message = `Kafka refused the credentials: ${failure.message}; check the client's sasl and ssl settings`
    return coordinationError('UNAUTHORIZED', message, attempted, { cause: failure })
  }
  if (failure.kind === 'unsupported') {
    return coordinationError('UNSUPPORTED', failure.message, { wanted: attempted.operation }, { cause: failure })
  }
  return undefined
}

/** The `UNAUTHORIZED` of a response that refuses for want of a permission. Throws the error of any other refusal. */
export function unauthorizedError(api: ApiName, errorCode: number, attempted: Attempted): CoordinationError {
  const error = refusalError(api, errorCode, attempted)
  if (!isCoordinationError(error, 'UNAUTHORIZED')) throw error
  return error
}

/**
 * What a caller sees of `cause`: the library's own error as it is, `TRANSPORT` for another failure, a fault as it is.
 */
export function transportError(cause: unknown): unknown {
  if (isCoordinationError(cause) || !isOperatingFailure(cause)) return cause
  if (cause instanceof Unanswered && isCoordinationError(cause.cause)) return cause.cause
  const kafkaCode = cause instanceof Unanswered ? cause.lastErrorCode : undefined
  const details = kafkaCode === undefined ? { retriable: true } : { retriable: true, kafkaCode }
  return coordinationError('TRANSPORT', withBrokerAdvice(thrownMessage(cause)), details, { cause })
}
