/** Decides which updates of a failed write get its error. The others had no effect, and can be repeated. Pure. */
import { isCoordinationError } from '../../base/errors.js'
import type { PreparedSend } from '../../client/internals.js'

export interface Part {
  /** `repeat`: its id was known. `read`: it changed nothing. */
  readonly kind: 'wrote' | 'repeat' | 'read' | 'threw'
  readonly sends: readonly PreparedSend[]
}

export interface Blame<P> {
  readonly blamed: readonly P[]
  /** How many updates may have sent the refused record, if it is unknown which did. None of them is blamed. */
  readonly suspects: number
}

const unknownTopicOrPartition = 3
const topicAuthorizationFailed = 29

export function blameFor<P extends Part>(error: unknown, parts: readonly P[]): Blame<P> {
  // A repeat may be that of an update in the same write.
  if (isCoordinationError(error, 'COMMIT_UNKNOWN')) {
    return { blamed: parts.filter(({ kind }) => kind === 'wrote' || kind === 'repeat'), suspects: 0 }
  }
  if (!isCoordinationError(error, 'REFUSED')) return { blamed: parts, suspects: 0 }
  const writers = parts.filter(({ kind }) => kind === 'wrote')
  const senders = writers.filter(({ sends }) => sends.some(({ topic }) => topic === error.topic))
  // The refused topic is that of the state.
  if (senders.length === 0) return { blamed: writers, suspects: 0 }
  if (error.kafkaCode === unknownTopicOrPartition) {
    const namesIt = ({ topic, partitionsNamed }: PreparedSend): boolean =>
      topic === error.topic && partitionsNamed > error.partition
    const naming = senders.filter(({ sends }) => sends.some(namesIt))
    return { blamed: naming.length > 0 ? naming : senders, suspects: 0 }
  }
  const isCertain = senders.length === 1 || error.kafkaCode === topicAuthorizationFailed
  return isCertain ? { blamed: senders, suspects: 0 } : { blamed: [], suspects: senders.length }
}
