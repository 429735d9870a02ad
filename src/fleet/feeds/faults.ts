/** Tells by an error of a feed's function whether the record is at fault. Pure. */
import { isCoordinationError, thrownMessage } from '../../base/errors.js'
import { fieldOf } from '../../base/thrown.js'
import type { FedRecord } from './options.js'

/** `unknown` stalls the partition as an outage does, because a good record must not become a dead letter. */
export type FeedFault = 'record' | 'outage' | 'unknown'

const networkCode = /^(ECONN|EHOST|ENET|ETIMEDOUT$|EPIPE$|ENOTFOUND$|EAI_AGAIN$|UND_ERR_(SOCKET|\w+_TIMEOUT)$)/
/** Causes may form a cycle. */
const maxCauses = 8

/** A reader that cannot handle a valid record counts as an outage. */
export function faultOf(error: unknown, record: Pick<FedRecord, 'value'>, depth = 0): FeedFault {
  if (typeof error !== 'object' || error === null || depth > maxCauses) return 'unknown'
  const [retriable, name, code, cause, status] = ['retriable', 'name', 'code', 'cause', 'status'].map((field) =>
    fieldOf(error, field),
  )
  // A registry that has lost its data, or a proxy before it, also gives 404.
  if (isOfRegistry(error)) return status === 404 ? 'unknown' : 'outage'
  if (isCoordinationError(error)) return isOfBadValue(error) ? 'record' : 'outage'
  if (retriable === true || name === 'TimeoutError' || (typeof code === 'string' && networkCode.test(code)))
    return 'outage'
  const ofCause = faultOf(cause, record, depth + 1)
  if (ofCause !== 'unknown') return ofCause
  return retriable === false || (name === 'SyntaxError' && isOfOwnJson(thrownMessage(error), record))
    ? 'record'
    : 'unknown'
}

/** Whether the library has refused a value, such as the name of an entity. */
export function isOfBadValue(error: unknown): boolean {
  if (isCoordinationError(error, 'SCHEMA')) return error.incompatible !== true
  return isCoordinationError(error, 'CONFIG') || isCoordinationError(error, 'FORMAT')
}

/** `@kafkajs/confluent-schema-registry` throws its `ResponseError` for a refused connection too. */
function isOfRegistry(error: object): boolean {
  return (
    isCoordinationError(error, 'REGISTRY') || (fieldOf(error, 'name') === 'ResponseError' && 'unauthorized' in error)
  )
}

/** `response.json()` also throws a `SyntaxError`, at the error page of a service that is down. */
function isOfOwnJson(message: string, { value }: Pick<FedRecord, 'value'>): boolean {
  try {
    JSON.parse(String(value))
    return false
  } catch (own) {
    return thrownMessage(own) === message
  }
}

/** The way out for a record that stalls its partition. A new error can be marked, whatever was thrown. */
export function retryAdvice(fault: FeedFault, hasLetters: boolean): string {
  if (fault === 'outage') return 'The record is tried again until the cause is gone'
  if (fault === 'record') return 'The record is tried again; correct the function, or set deadLetters'
  const marking = "throw Object.assign(new Error('Bad record', { cause: error }), { retriable: false })"
  return `The record is tried again, because it may be good. If it is bad, ${hasLetters ? '' : 'set deadLetters, and '}let the function ${marking}`
}
