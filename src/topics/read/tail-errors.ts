/** The errors and warnings of a tailer. */
import { type CoordinationError, coordinationError, retriableError, withBrokerAdvice } from '../../base/errors.js'
import { retentionSetting, staleReplicaRunbook } from '../../base/retention.js'
import type { TopicPartition } from '../../kafka/requests/at-leader.js'
import type { TopicChange } from './topic-identity.js'

/** For a wait that has read far enough, and lacks only the marker of the transaction that begins at `offset`. */
export function missingMarkerError({ topic, partition }: TopicPartition, offset: bigint): CoordinationError {
  return retriableError(
    `Timed out waiting for the commit or abort marker of the transaction at offset ${offset} of ${topic}-${partition}. Try again; if it persists, see docs/operations/runbooks.md#hanging-transactions`,
  )
}

/** For a wait that has not read up to `end`, or has not even learnt its end offset. */
export function unreachedError(
  { topic, partition }: TopicPartition,
  end: bigint | undefined,
  position: bigint | undefined,
  lastError: string | undefined,
): CoordinationError {
  const name = `${topic}-${partition}`
  const why = lastError === undefined ? '; check that the brokers are up and reachable' : `; last error: ${lastError}`
  const message =
    end === undefined
      ? `Timed out fetching the end offset of ${name}${why}`
      : `Timed out reading ${name} to its end offset ${end} (position ${position ?? 'unknown'})${why}`
  return retriableError(withBrokerAdvice(message))
}

export function emptyMarkerWarning(place: TopicPartition, broker: number | undefined, offset: bigint): string {
  return `The replica of ${place.topic}-${place.partition} on broker ${broker ?? 'unknown'} is stale: it has missed the marker of the transaction at offset ${offset}. This process treats that transaction as aborted, but other aborted or deleted records may be back; see ${staleReplicaRunbook}`
}

export function slowReadWarning(place: TopicPartition, limitMs: number): string {
  return `${slowRead(place, limitMs)}; reading it again automatically`
}

export function slowReadsError(place: TopicPartition, limitMs: number, times: number): CoordinationError {
  return coordinationError(
    'TOPIC',
    `${slowRead(place, limitMs)}. That happened ${times} times in a row. Raise delete.retention.ms (without the DESCRIBE_CONFIGS permission, an hour is assumed), and restart this process; see docs/operations/cluster.md#growth`,
    { topic: place.topic, setting: retentionSetting, found: 'too short', wanted: 'four times as long as a read' },
  )
}

function slowRead({ topic, partition }: TopicPartition, limitMs: number): string {
  return `Reading ${topic}-${partition} from its start took longer than ${limitMs} ms, a quarter of the topic's delete.retention.ms, so compaction may have removed tombstones meanwhile`
}

export function topicChangedError(topic: string, { setting, found, wanted }: TopicChange): CoordinationError {
  const isGone = setting === 'existence'
  const change = isGone ? 'it was deleted' : `its ${setting} is ${found}, was ${wanted}`
  const orElse = isGone ? ', or the cluster was replaced (as when a dev broker restarts)' : ''
  return coordinationError(
    'TOPIC',
    `Topic '${topic}' changed while in use: ${change}${orElse}. Its offsets, and so the term numbers, may restart. Stop every process, fix the topic or choose a new one, and create new clients; see docs/operations/runbooks.md#a-deleted-topic`,
    { topic, setting, found, wanted },
  )
}
