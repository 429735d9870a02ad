/** Asks the cluster how many partitions a user's topic has. */
import { type CoordinationError, coordinationError } from '../../base/errors.js'
import type { Runtime } from '../../base/runtime.js'
import type { Deadline } from './deadline.js'
import { dispositionOf, isTopicForbidden, kafkaErrorName, refusalError } from './error-table.js'
import { OperatingFailure } from './failures.js'
import type { Metadata } from './metadata.js'
import { retryRequest } from './retry.js'

/**
 * A topic's partition count. Asks the cluster if it is unknown or below `atLeast`, and retries until the deadline.
 *
 * @throws `REFUSED` if the topic does not exist or this principal may not describe it; `TRANSPORT` if no broker has
 * responded in time.
 */
export async function partitionCountOf(
  { metadata, runtime }: { readonly metadata: Metadata; readonly runtime: Runtime },
  topic: string,
  atLeast: number,
  deadline: Deadline,
  operation: 'Read' | 'Write' = 'Write',
): Promise<number> {
  return await retryRequest(runtime, { operation: 'Describe', resource: `topic '${topic}'` }, deadline, () =>
    askPartitionCount(metadata, topic, atLeast, deadline, operation),
  )
}

/**
 * One attempt of `partitionCountOf`.
 *
 * @throws `REFUSED`; a `RequestFailure` or an `OperatingFailure` where the response is not final.
 */
export async function askPartitionCount(
  metadata: Metadata,
  topic: string,
  atLeast: number,
  deadline: Deadline,
  operation: 'Read' | 'Write' = 'Write',
): Promise<number> {
  const count = await metadata.partitionCountOf(topic, atLeast, { expiresAt: deadline.expiresAt })
  if (typeof count === 'number') return count
  if (count.kind === 'absent') {
    if (count.isCertain) throw missingTopicError(topic)
    throw new OperatingFailure('it does not exist')
  }
  const resource = `topic '${topic}'`
  const { errorCode } = count
  if (isTopicForbidden(errorCode)) {
    const missing = refusalError('Metadata', errorCode, { operation, resource })
    throw refusedTopic(topic, missing.message, errorCode, missing)
  }
  const problem = `Metadata answered ${kafkaErrorName(errorCode)}`
  if (dispositionOf('Metadata', errorCode) !== 'permanent') throw new OperatingFailure(problem)
  throw refusedTopic(topic, `The broker refused to describe ${resource}: ${problem}; check its name`, errorCode)
}

export function missingTopicError(topic: string): CoordinationError {
  return refusedTopic(topic, `Topic '${topic}' does not exist; create it, or fix its name`, 3)
}

function refusedTopic(topic: string, message: string, kafkaCode: number, cause?: Error): CoordinationError {
  return coordinationError('REFUSED', message, { topic, partition: -1, kafkaCode }, { cause })
}
