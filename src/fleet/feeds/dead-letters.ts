/** Decides which errors of a feed's function make a dead letter, and builds that record. Pure. */
import { isCoordinationError, thrownMessage } from '../../base/errors.js'
import { errorTextOf } from '../../format/fleet/attempts.js'
import type { GuardedRecord } from '../../index.js'
import type { FedRecord } from './options.js'

const networkCode = /^(ECONN|EHOST|ENET|ETIMEDOUT$|EPIPE$|ENOTFOUND$|EAI_AGAIN$|UND_ERR_(SOCKET|\w+_TIMEOUT)$)/
/** Causes may form a cycle. */
const maxCauses = 8
/** With our headers, a record of this size still fits Kafka's default limit. */
const maxCopiedBytes = 1_000_000

/** False if the error or one of its causes tells of an outage, or of a reader that cannot handle a valid record. */
export function isFaultOfRecord(error: unknown, depth = 0): boolean {
  if (typeof error !== 'object' || error === null || depth > maxCauses) return true
  if (isCoordinationError(error, 'SCHEMA')) return error.incompatible !== true
  // `message` throws `CONFIG` for a bad name or delay.
  if (isCoordinationError(error)) return error.code === 'CONFIG' || error.code === 'FORMAT'
  const { retriable, name, code, cause } = error as Readonly<Record<string, unknown>>
  const isOutage = retriable === true || name === 'TimeoutError' || (typeof code === 'string' && networkCode.test(code))
  return !isOutage && isFaultOfRecord(cause, depth + 1)
}

export function deadLetterOf(topic: string, record: FedRecord, error: unknown): GuardedRecord {
  const { key, value, headers } = record
  const origin = {
    'mandate-origin-topic': record.topic,
    'mandate-origin-partition': String(record.partition),
    'mandate-origin-offset': record.offset,
    'mandate-error': errorTextOf(thrownMessage(error)),
  }
  const bytes = [key, value, ...Object.entries(headers).flat(2)].reduce((sum, part) => sum + (part?.length ?? 0), 0)
  const letter =
    bytes > maxCopiedBytes
      ? { value: '', headers: { ...origin, 'mandate-omitted-bytes': String(bytes) } }
      : { key, value, headers: { ...headers, ...origin } }
  return { topic, messages: [letter] }
}
