/** Asks the cluster how many partitions a guarded topic has. `records.ts` chooses the partition of a message by that. */

import { type CoordinationError, coordinationError } from '../base/errors.js'
import type { Runtime } from '../base/runtime.js'
import { RequestFailure } from './connection.js'
import { type Bound, backoffMs, isPast, pause } from './deadline.js'
import { dispositionOf, isTopicForbidden, kafkaErrorName, refusalError } from './error-table.js'
import { throwIfPermanent } from './failures.js'
import type { Metadata } from './metadata.js'

/**
 * The partition count of a topic. The cluster is asked if the count is not known or is below `atLeast`, and again after a failure until the bound
 * ends.
 *
 * @throws `REFUSED` if the topic does not exist or this principal may not describe it; `TRANSPORT` if no broker has answered in time.
 */
export async function partitionCountOf(
  { metadata, runtime }: { readonly metadata: Metadata; readonly runtime: Runtime },
  topic: string,
  atLeast: number,
  bound: Bound,
  operation: 'Read' | 'Write' = 'Write',
): Promise<number> {
  for (let attempt = 0; ; attempt++) {
    let problem: string
    let cause: unknown
    try {
      const count = await metadata.partitionCountOf(topic, atLeast, { deadline: bound.deadline })
      if (typeof count === 'number') return count
      if (count.kind === 'absent') {
        problem = 'it does not exist'
        if (count.isCertain) throw refusedTopic(topic, `Topic '${topic}' does not exist; make it, or mend its name`, 3)
      } else {
        problem = `Metadata answered ${kafkaErrorName(count.errorCode)}`
        if (isTopicForbidden(count.errorCode)) {
          const missing = refusalError('Metadata', count.errorCode, {
            operation,
            resource: `topic '${topic}'`,
          })
          throw refusedTopic(topic, missing.message, count.errorCode, missing)
        }
        if (dispositionOf('Metadata', count.errorCode) === 'permanent') {
          throw refusedTopic(topic, `The broker refused to tell of topic '${topic}': ${problem}`, count.errorCode)
        }
      }
    } catch (error) {
      if (!(error instanceof RequestFailure)) throw error
      throwIfPermanent(error, { operation: 'Describe', resource: `topic '${topic}'` })
      problem = error.message
      cause = error
    }
    await pause(runtime, backoffMs(runtime, attempt), bound)
    if (isPast(runtime, bound)) {
      const message = `The partitions of topic '${topic}' could not be asked for: ${problem}`
      throw coordinationError('TRANSPORT', message, { retriable: true }, { cause })
    }
  }
}

function refusedTopic(topic: string, message: string, kafkaCode: number, cause?: Error): CoordinationError {
  return coordinationError('REFUSED', message, { topic, partition: -1, kafkaCode }, { cause })
}
