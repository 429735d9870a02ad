/** Finds the calls of a transaction whose records or offsets the broker has refused, and words their error. Pure. */
import { isUtf8 } from 'node:buffer'
import { coordinationError, isCoordinationError } from '../base/errors.js'
import { missingPermissionOf, type Refusal } from '../kafka/requests/transaction.js'
import type { MessagePlace } from './accumulator.js'
import type { Call } from './call.js'

export interface CallFault {
  readonly refusal: Refusal
  /** False where the broker did not say which of what was written to the partition it refuses. */
  readonly isCertain: boolean
}

const maxKeyLength = 200

/** What a call is at fault for; a certain fault if there is one. */
export function faultOf(
  call: Call,
  places: readonly MessagePlace[],
  refusals: readonly Refusal[],
): CallFault | undefined {
  const faults = refusals
    .filter((refusal) =>
      refusal.consumerGroupId === undefined ? isRecordOf(places, refusal) : isOffsetOf(call, refusal),
    )
    .map((refusal) => withRecord(refusal, call, places))
    .map((refusal) => ({ refusal, isCertain: refusal.isPartitionRefused || refusal.recordIndexes.length > 0 }))
  return faults.find(({ isCertain }) => isCertain) ?? faults[0]
}

/** Adds the first of the call's messages that the broker has named, if there is one. */
export function withRecord(refusal: Refusal, call: Call, places: readonly MessagePlace[]): Refusal {
  if (refusal.recordIndexes.length === 0) return refusal
  const index = places.findIndex((place) => isRecordOf([place], refusal))
  if (index < 0 || index >= call.messageCount) return refusal
  const key = call.keep().sends.flatMap(({ messages }) => messages)[index]?.key
  // An internal call joins the sends of many turns, so its index means nothing to any of them.
  return { ...refusal, record: { ...(!call.isInternal && { index }), ...(key != null && { key: keyText(key) }) } }
}

function keyText(key: Uint8Array | string): string {
  const bytes = Buffer.from(key)
  const text = isUtf8(bytes) ? bytes.toString() : `0x${bytes.toString('hex', 0, maxKeyLength)}`
  // By code points, so that the cut splits no character.
  return [...text.slice(0, 2 * maxKeyLength)].slice(0, maxKeyLength).join('')
}

/** Whether a call wrote a record that was refused, or wrote to the partition where no record was named. */
function isRecordOf(places: readonly MessagePlace[], refusal: Refusal): boolean {
  const { recordIndexes } = refusal
  return places.some(({ topic, partition, index }) => {
    const isThere = topic === refusal.topic && partition === refusal.partition
    return isThere && (recordIndexes.length === 0 || recordIndexes.includes(index))
  })
}

function isOffsetOf({ offsets }: Call, refusal: Refusal): boolean {
  return (
    offsets?.consumerGroupId === refusal.consumerGroupId &&
    offsets?.topics.some(
      ({ topic, partitions }) =>
        topic === refusal.topic && partitions.some(({ partition }) => partition === refusal.partition),
    ) === true
  )
}

/** The key is only a field, because `health` and dead letters repeat the message. */
export function refusedError(refusal: Refusal): Error {
  const { topic, partition, consumerGroupId, kafkaCode, error, record } = refusal
  const details = { topic, partition, kafkaCode, ...record }
  if (isCoordinationError(error, 'TRANSACTION_ABORTED') && isCoordinationError(error.cause, 'REFUSED')) {
    const cause = coordinationError('REFUSED', error.cause.message, details)
    return coordinationError(error.code, error.message, { ...error }, { cause })
  }
  if (error !== undefined) return error
  const place = record?.index === undefined ? '' : ` (index ${record.index} of its send)`
  const what = consumerGroupId === undefined ? 'a record for' : `what group '${consumerGroupId}' was to commit for`
  const cause = missingPermissionOf(refusal)
  const reason = (cause ?? refusal).message
  const advice = reason.includes('; ') ? '' : '; check that the topic exists and that its settings allow this write'
  const message = `The broker refused ${what} ${topic}-${partition}${place}: ${reason}${consumerGroupId === undefined ? advice : ''}`
  return coordinationError('REFUSED', message, details, { cause })
}
