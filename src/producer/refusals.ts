/** Finds the calls of a transaction whose records or offsets the broker has refused, and words their error. Pure. */
import { coordinationError } from '../base/errors.js'
import { missingPermissionOf, type Refusal } from '../kafka/requests/transaction.js'
import type { MessagePlace } from './accumulator.js'
import type { Call } from './call.js'

export interface CallFault {
  readonly refusal: Refusal
  /** False where the broker did not say which of what was written to the partition it refuses. */
  readonly isCertain: boolean
}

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
    .map((refusal) => ({ refusal, isCertain: refusal.isPartitionRefused || refusal.recordIndexes.length > 0 }))
  return faults.find(({ isCertain }) => isCertain) ?? faults[0]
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

export function refusedError(refusal: Refusal): Error {
  const { topic, partition, consumerGroupId, kafkaCode, error } = refusal
  if (error !== undefined) return error
  const what = consumerGroupId === undefined ? 'a record for' : `what group '${consumerGroupId}' was to commit for`
  const cause = missingPermissionOf(refusal)
  const reason = (cause ?? refusal).message
  const advice = reason.includes('; ') ? '' : '; check that the topic exists and that its settings allow this write'
  const message = `The broker refused ${what} ${topic}-${partition}: ${reason}${consumerGroupId === undefined ? advice : ''}`
  return coordinationError('REFUSED', message, { topic, partition, kafkaCode }, { cause })
}
